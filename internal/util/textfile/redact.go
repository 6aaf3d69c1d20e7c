package textfile

import (
	"regexp"
	"sync"
)

// content matches what belongs in a file and is no name of one: PEM, PEM in base64, the
// body of a PEM block, and a JSON object such as a service account or a pairing code.
var content = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|^M[A-Za-z0-9+/]{63}|^\{\s*"`)
})

// urlUser and urlQuery match the parts of a URL that may hold credentials.
var (
	urlUser  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`://[^/\s]*@`) })
	urlQuery = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(://[^?#\s]*[?#])\S+`) })
)

// Redact returns a file's name or a setting's value as an error may quote it: without a key
// that was given in its place, and without the credentials in a URL. It cannot tell a random
// token from a name.
func Redact(value string) string {
	if content().MatchString(Unquote(value)) {
		return "[the content of a file, not shown]"
	}
	return urlQuery().ReplaceAllString(urlUser().ReplaceAllString(value, "://...@"), "$1...")
}
