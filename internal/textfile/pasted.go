package textfile

import (
	"strings"
	"unicode"
)

var quotes = [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"„", "“"}, {"‘", "’"}, {"«", "»"}, {"<", ">"}}

// Unquote returns a pasted value without the white space, the invisible characters and the
// one pair of quotes or angle brackets around it.
func Unquote(value string) string {
	value = strings.TrimFunc(value, IsBlank)
	for _, q := range quotes {
		rest, opened := strings.CutPrefix(value, q[0])
		if inner, after, closed := strings.Cut(rest, q[1]); opened && closed && after == "" {
			return strings.TrimFunc(inner, IsBlank)
		}
	}
	return value
}

// IsBlank reports whether r is white space or invisible, like a zero-width space, a soft
// hyphen or a direction mark. Web pages and chat programs put these into copied text.
func IsBlank(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// WithoutBlanks returns a value that was wrapped or grouped as one word.
func WithoutBlanks(value string) string { return strings.Join(strings.FieldsFunc(value, IsBlank), "") }
