package bridge

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// beforeWrongDigit captures a text up to the first character of a \u escape that is no hexadecimal digit.
var beforeWrongDigit = regexp.MustCompile(`^((?:[^\\]|\\.)*?\\u[[:xdigit:]]{0,3})[^[:xdigit:]]`)

// checkJSON refuses malformed JSON with the place of its first error. It lets a text without any brace pass, which is
// not meant as JSON. The parser's own message is not passed on, because it quotes the text.
func checkJSON(body string) *refusal {
	if !strings.Contains(body, "{") || json.Valid([]byte(strings.TrimSpace(body))) {
		return nil
	}
	// A NUL is wrong in any place, so the error of a text that ends too early is there.
	ended := body + "\x00"
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(ended), new(struct{})))
	if !ok {
		return refuse(codeJSON, "the JSON is not valid")
	}
	// The offset counts all bytes of a wrong character, such as a curly quote.
	_, size := utf8.DecodeLastRuneInString(ended[:syntax.Offset])
	offset := int(syntax.Offset) - size
	// For a wrong escape, as in "C:\users", it is the end of the four characters, and not the first wrong digit.
	if match := beforeWrongDigit.FindStringSubmatch(body[:offset]); match != nil {
		offset = len(match[1])
	}
	before := strings.TrimRight(body[:offset], " \t\r\n")
	cause := "this character is not allowed here"
	switch {
	case offset == len(body):
		cause = "it ends before all quotes and brackets are closed"
	case strings.HasSuffix(before, ",") && strings.IndexByte("}]", body[offset]) >= 0:
		offset = len(before) - 1
		cause = "a comma must not come before a closing bracket"
	case body[offset] < ' ':
		cause = `a line break or another control character in a string must be escaped, as in \n`
	case strings.HasSuffix(before, `\`):
		cause = `a backslash must be written as \\`
	}
	line := 1 + strings.Count(body[:offset], "\n")
	column := 1 + utf8.RuneCountInString(body[strings.LastIndexByte(body[:offset], '\n')+1:offset])
	return refuse(codeJSON, fmt.Sprintf("the JSON is not valid at line %d, column %d: %s", line, column, cause))
}
