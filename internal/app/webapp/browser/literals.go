package browser

import (
	"regexp"
	"strings"
)

var (
	// oneLineToken matches a string in quotes or a comment that ends on its line.
	oneLineToken = regexp.MustCompile(`^(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|/\*.*?\*/|//.*)`)
	// regexpLiteral matches a regular expression without its flags.
	regexpLiteral = regexp.MustCompile(`^/(?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\\[])+/`)
	// beforeOperand matches code after which a slash begins a regular expression instead of a division.
	beforeOperand = regexp.MustCompile(`(?:^|[(\[{,;:=?&|!>]|\breturn)\s*$`)
)

// spansLines reports whether a string, a template or a comment is still open at the end of a line of JavaScript.
// The linker works line by line, so it would treat its continuation as code.
func spansLines(line string) bool {
	if !strings.Contains(line, "`") && !strings.Contains(line, "/*") && !strings.HasSuffix(line, "\\\n") {
		return false
	}
	var open []byte // the backticks of the open templates, and the open braces within them
	for i := 0; i < len(line); i++ {
		c := line[i]
		inTemplate := len(open) > 0
		inText := inTemplate && open[len(open)-1] == '`'
		switch {
		case inText && c == '\\':
			i++
		case inText && c == '`':
			open = open[:len(open)-1]
		case inText && strings.HasPrefix(line[i:], "${"):
			open = append(open, '{')
			i++
		case inText:
			// Quotes, slashes and braces have no meaning in a template's text.
		case c == '`', inTemplate && c == '{':
			open = append(open, c)
		case inTemplate && c == '}':
			open = open[:len(open)-1]
		case c == '"', c == '\'', c == '/':
			length := tokenLength(line[:i], line[i:])
			if length == 0 {
				return true
			}
			i += length - 1
		}
	}
	return len(open) > 0
}

// tokenLength returns the length of the string, comment, regular expression or division sign with which rest begins,
// or 0 if it does not end on this line.
func tokenLength(before, rest string) int {
	isComment := strings.HasPrefix(rest, "//") || strings.HasPrefix(rest, "/*")
	switch {
	case rest[0] != '/' || isComment:
		return len(oneLineToken.FindString(rest))
	case beforeOperand.MatchString(before):
		return len(regexpLiteral.FindString(rest))
	default:
		return 1
	}
}
