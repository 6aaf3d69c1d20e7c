package textfile

import (
	"fmt"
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
func WithoutBlanks(value string) string {
	var word strings.Builder
	for part := range strings.FieldsFuncSeq(value, IsBlank) {
		word.WriteString(part)
	}
	return word.String()
}

// Invisible describes the first character of a pasted id that cannot be seen, or that only looks like a space. It
// returns "" if there is none. A joiner behind a letter of another script belongs to the word.
func Invisible(id string) string {
	var previous rune
	position := 0
	for _, r := range id {
		position++
		joins := unicode.Is(unicode.Join_Control, r) && previous > unicode.MaxLatin1
		if r > unicode.MaxASCII && IsBlank(r) && !joins {
			return fmt.Sprintf("character %d is the invisible %U", position, r)
		}
		previous = r
	}
	return ""
}
