package metrics

import "blindpost/internal/version"

var _ version.Source = (*Table)(nil)

// Stamp returns the wrapped table's version stamp for an item, so that the relay can cache the item
// until it is written. If asked is not t itself, Stamp returns the zero stamp.
func (t *Table) Stamp(asked any, partition, sort string) version.Stamp {
	if asked != t {
		return version.Stamp{}
	}
	return version.Of(t.under, partition, sort)
}
