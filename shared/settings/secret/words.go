package secret

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"blindpost/internal/util/textfile"
)

// splitValues returns the words of a text without its comments. A comment begins with a # that stands by itself.
// A word such as #OLD is refused, because it may be meant either as a comment or as a secret.
func splitValues(text string) ([]string, error) {
	var values []string
	for line := range strings.Lines(text) {
		for word := range strings.FieldsSeq(line) {
			if strings.Trim(word, "#") == "" {
				break
			}
			if strings.HasPrefix(word, "#") {
				return nil, fmt.Errorf("value %d of a secret must not begin with #: to comment it out, put a space after the #", len(values)+1)
			}
			values = append(values, word)
		}
	}
	return values, nil
}

// assignment matches a line of a .env file. commaList matches tokens that are separated or followed
// by commas.
var (
	assignment = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Z][A-Z0-9_]+=[^=]`) })
	commaList  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w+/=-]{16,},[\w+/=,-]*$`) })
)

// likelyMistake describes how a value may have been written by mistake, or returns "". Such a value is
// still accepted, because the other side may have read the same file.
func likelyMistake(value string) string {
	switch {
	case textfile.Unquote(value) != value || strings.ContainsFunc(value, unicode.IsControl):
		return "the quotes or invisible characters around it are a part of it"
	case assignment().MatchString(value):
		return "the NAME= in front is a part of it; the file must hold the value alone"
	case commaList().MatchString(value):
		return "its comma is a part of it; separate values by white space"
	}
	return ""
}
