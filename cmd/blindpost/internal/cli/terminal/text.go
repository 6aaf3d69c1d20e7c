package terminal

import (
	"fmt"
	"regexp"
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

// fold breaks the lines of a text that are longer than width, and keeps their
// indentation. A command on its own line stays whole, so that it can be pasted.
func fold(text string, width int) string {
	var folded []string
	for _, l := range strings.Split(text, "\n") {
		if utf8.RuneCountInString(l) <= width || isCommandLine(l) {
			folded = append(folded, l)
			continue
		}
		indent := l[:len(l)-len(strings.TrimLeft(l, " "))]
		for _, part := range Wrap(l, width-len(indent)) {
			folded = append(folded, indent+part)
		}
	}
	return strings.Join(folded, "\n")
}

// unbreakable matches a word, which may have spaces between backticks.
var unbreakable = regexp.MustCompile("(?:`[^`]*`|[^ ])+")

// Wrap breaks a text into lines of at most width characters, between words. A
// longer word gets a line of its own. A command in backticks counts as one word, so that it can be copied.
func Wrap(text string, width int) []string {
	var lines []string
	var current strings.Builder
	length := 0
	for _, word := range unbreakable.FindAllString(strings.Join(strings.Fields(text), " "), -1) {
		n := utf8.RuneCountInString(word)
		if length > 0 && length+1+n > width {
			lines = append(lines, current.String())
			current.Reset()
			length = 0
		}
		if length > 0 {
			current.WriteByte(' ')
			length++
		}
		current.WriteString(word)
		length += n
	}
	return append(lines, current.String())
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
