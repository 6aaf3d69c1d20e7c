package settings

import (
	"strings"
	"unicode"

	"blindpost/internal/util/textfile"
)

// listOf returns a kind for entries separated by commas or line breaks. An entry that is invalid as
// a whole is split at spaces and semicolons, and accepted if each part is valid. read must
// therefore reject an entry that contains a second one.
func listOf[T any](unit, want string, read func(string) (T, bool)) kind[[]T] {
	parse := func(text string) (list []T, bad string) {
		for entry := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
			entry = strings.TrimSpace(entry)
			if entry == "" {
				continue
			}
			values, ok := readEntry(entry, read)
			if !ok {
				return nil, entry
			}
			list = append(list, values...)
		}
		return list, ""
	}
	return kind[[]T]{
		unit: unit, want: want,
		read:     func(text string) ([]T, bool) { list, bad := parse(text); return list, bad == "" },
		badEntry: func(text string) string { _, bad := parse(text); return bad },
	}
}

func readEntry[T any](entry string, read func(string) (T, bool)) (values []T, _ bool) {
	// A dash is left over from a YAML list that was indented wrongly, or pasted into a variable.
	entry = textfile.Unquote(strings.TrimRight(strings.TrimPrefix(entry, "- "), ";"))
	if v, ok := read(entry); ok {
		return []T{v}, true
	}
	for word := range strings.FieldsFuncSeq(entry, func(r rune) bool { return unicode.IsSpace(r) || r == ';' || r == '|' }) {
		if word == "-" {
			continue
		}
		v, ok := read(textfile.Unquote(word))
		if !ok {
			return nil, false
		}
		values = append(values, v)
	}
	return values, len(values) > 0
}
