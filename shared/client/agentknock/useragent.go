package agentknock

import (
	"regexp"
	"slices"
	"strings"
)

// UserAgent is the User-Agent of a program that sets none in [Relay.Header].
const UserAgent = "blindpost-peer/1.0.0 " + libraryProduct

const (
	libraryProduct = "agentknock/1.0.0"
	productPart    = "[-!#$%&'*+.^_`|~0-9A-Za-z]+" // HTTP's token
)

// httpProduct matches a name with an optional version (RFC 9110, section 10.1.5).
var httpProduct = regexp.MustCompile("^" + productPart + "(/" + productPart + ")?$")

// userAgent returns the User-Agent of a program that has set the given one, which may already name the library.
func userAgent(given string) string {
	if given == "" {
		return UserAgent
	}
	products := slices.DeleteFunc(strings.Fields(given), func(p string) bool { return p == libraryProduct })
	if len(products) != 1 || !httpProduct.MatchString(products[0]) {
		return libraryProduct
	}
	return products[0] + " " + libraryProduct
}
