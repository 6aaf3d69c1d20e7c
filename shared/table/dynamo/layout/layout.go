// Package layout defines how table/dynamo stores an item: its attributes in DynamoDB. It imports
// nothing of AWS, so that costs can be computed without an AWS client.
//
// An item has the attributes pk and sk (its key, strings), ttl if it expires (Unix seconds, a
// number), and its own attributes under their own names. A name that could be confused with a
// reserved one gets an escape prefix. That costs the usual item 4 bytes, and 9 more if it expires.
package layout

import "strings"

// The reserved attribute names.
const (
	Partition = "pk"
	Sort      = "sk"
	Expires   = "ttl"
	// Marker is an empty string without a meaning. An update that only removes attributes
	// sets it, so that it creates an absent item; DynamoDB does not document that such
	// an update would do so by itself.
	Marker = escape
)

// escape is prepended to names that are reserved, or that themselves begin with escape.
const escape = "="

// Name returns the name under which an attribute is stored.
func Name(attr string) string {
	if attr == Partition || attr == Sort || attr == Expires || strings.HasPrefix(attr, escape) {
		return escape + attr
	}
	return attr
}

// Attr returns the attribute that is stored under a name; ok is false if the name is reserved.
func Attr(name string) (attr string, ok bool) {
	switch name {
	case Partition, Sort, Expires, Marker:
		return "", false
	}
	return strings.TrimPrefix(name, escape), true
}
