package skald

import (
	"strings"

	"blindpost/internal/util/textfile"
)

// pastedCode extracts a pairing code or link from pasted text. It removes what a terminal, mail or
// chat program may have added: quotes, line breaks, a leading label and trailing punctuation. White
// space is not significant in a code or a link.
func pastedCode(text string) string {
	var joined strings.Builder
	for line := range strings.Lines(text) {
		joined.WriteString(textfile.WithoutBlanks(strings.TrimLeft(line, "> "))) // a quoted mail
	}
	text = joined.String()
	open, fragment := strings.Index(text, "{"), strings.Index(text, "#pair=")
	if open < 0 || (fragment >= 0 && fragment < open) {
		// Link escapes all of this punctuation in a name except for the full stop.
		return strings.ReplaceAll(strings.TrimRight(text, ".,;:!?\"'`”“’»)]>*…。"), "&amp;", "&")
	}
	text = text[open:]
	if end := strings.LastIndex(text, "}"); end >= 0 {
		text = text[:end+1]
	}
	switch {
	case strings.HasPrefix(text, `{"`):
		return text
	case strings.HasPrefix(text, `{\"`): // copied out of a JSON string
		return strings.ReplaceAll(text, `\"`, `"`)
	}
	return strings.NewReplacer("“", `"`, "”", `"`, "„", `"`).Replace(text)
}
