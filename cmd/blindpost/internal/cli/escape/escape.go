// Package escape makes untrusted text safe to print: labels, names of organisations and devices, and the error texts of
// other programs. Such text cannot move the cursor, reorder a line or pass for a line of its own. Text in any script, and
// emoji, stay as they are.
package escape

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// unsafe reports whether a character acts on a terminal. Joiners and variation selectors do not: Persian, Indic scripts
// and emoji need them.
func unsafe(r rune) bool {
	return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || r == '\u2028' || r == '\u2029'
}

// Line makes text safe for one line or one cell of a table. A tab becomes a space. Other control characters, line
// breaks, bidirectional controls and invalid UTF-8 become U+FFFD.
func Line(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\t':
			return ' '
		case unsafe(r):
			return utf8.RuneError
		}
		return r
	}, strings.ToValidUTF8(text, "\uFFFD"))
}

// Lines is [Line] for text that may have several lines, such as joined errors. Those after the first are indented, so
// that none looks like the next message.
func Lines(text string) string {
	lines := strings.Split(strings.TrimRight(text, "\r\n"), "\n")
	for i, l := range lines {
		lines[i] = Line(strings.TrimSuffix(l, "\r"))
	}
	return strings.Join(lines, "\n    ")
}

// PrintJSON prints v as indented JSON, through [JSON].
func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(JSON(w))
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// JSON returns a writer for encoded JSON. It writes as \uXXXX the unsafe characters that encoders leave raw, so a parser
// reads exactly the same values. A Write must not end within a character.
func JSON(w io.Writer) io.Writer { return jsonWriter{w} }

type jsonWriter struct{ w io.Writer }

func (j jsonWriter) Write(doc []byte) (int, error) {
	// Below U+0020 an encoder escapes by itself; what is left there is the white space between values.
	raw := func(r rune) bool { return r >= 0x7f && unsafe(r) }
	var out []byte
	rest := doc
	for i := bytes.IndexFunc(rest, raw); i >= 0; i = bytes.IndexFunc(rest, raw) {
		r, size := utf8.DecodeRune(rest[i:])
		out = fmt.Appendf(append(out, rest[:i]...), `\u%04x`, r)
		rest = rest[i+size:]
	}
	if out == nil {
		return j.w.Write(doc)
	}
	if _, err := j.w.Write(append(out, rest...)); err != nil {
		return 0, err
	}
	return len(doc), nil
}
