package terminal

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/cli/escape"
)

// maxShown bounds what is shown of one message, in runes.
const maxShown = 4000

// Sanitize is [escape.Lines] for a message of a peer, of which only the beginning is shown if it is very long.
func Sanitize(text string) string {
	if utf8.RuneCountInString(strings.TrimRight(text, "\r\n")) > maxShown {
		return fmt.Sprintf("%s… (%d characters in all)", escape.Lines(fmt.Sprintf("%.*s", maxShown, text)), utf8.RuneCountInString(text))
	}
	return escape.Lines(text)
}

// SanitizeLine is Sanitize for text that has to stay on one line.
func SanitizeLine(text string) string {
	return strings.Join(strings.Fields(Sanitize(text)), " ")
}

// Capital makes the first letter a capital.
func Capital(s string) string {
	r, size := utf8.DecodeRuneInString(s)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(r)) + s[size:]
}

// Plural is a number with its noun, such as "1 client" or "2 clients".
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Commas prints a whole number with commas.
func Commas(v float64) string {
	s := strconv.FormatFloat(v, 'f', 0, 64)
	sign := ""
	if strings.HasPrefix(s, "-") {
		sign = "-"
		s = s[1:]
	}
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return sign + s
}

// Enumerate joins words as in "a, b and c".
func Enumerate(words []string, conjunction string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}
