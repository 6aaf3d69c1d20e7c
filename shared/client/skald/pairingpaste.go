package skald

import (
	"strings"

	"blindpost/internal/textfile"
)

// pastedCode cuts a pairing code or link out of what a terminal, a mail or a chat program
// has made of it: quotes, line breaks, a label before it, punctuation behind it. Neither
// form has white space that means anything.
func pastedCode(text string) string {
	var joined strings.Builder
	for line := range strings.Lines(text) {
		joined.WriteString(textfile.WithoutBlanks(strings.TrimLeft(line, "> "))) // a quoted mail
	}
	text = joined.String()
	open, fragment := strings.Index(text, "{"), strings.Index(text, "#pair=")
	if open < 0 || fragment >= 0 && fragment < open {
		// Link escapes all of this punctuation in a name but the full stop.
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
