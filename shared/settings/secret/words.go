package secret

import (
	"strings"

	"blindpost/internal/textfile"
)

// splitValues returns the words of a text without its comments. A comment begins with a #
// that stands by itself, because a generated secret may begin with one too.
func splitValues(text string) ([]string, error) {
	var values []string
	for line := range strings.Lines(text) {
		for word := range strings.FieldsSeq(line) {
			if strings.Trim(word, "#") == "" {
				break
			}
			values = append(values, word)
		}
	}
	return values, nil
}

// doubt says how a value may have been meant otherwise than it is taken; "" if it is plain.
// Such a value is still taken, as the other side may have read the same file.
func doubt(value string) string {
	switch {
	case strings.HasPrefix(value, "#"):
		return "it begins with #; to comment it out, put a space behind the #"
	case textfile.Unquote(value) != value:
		return "the quotes or invisible characters around it are a part of it"
	}
	return ""
}
