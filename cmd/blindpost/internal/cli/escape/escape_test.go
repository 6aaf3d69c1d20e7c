package escape

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestOrdinaryTextStays(t *testing.T) {
	for _, text := range []string{
		"", "Ana's boat", `C:\data`, "Grüße", "家族", "משפחה", "می\u200cخواهم", "e\u0301", "a\u00a0b",
		"👨\u200d👩\u200d👧", "❤\ufe0f", "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f",
	} {
		if got := Line(text); got != text {
			t.Errorf("Line(%q) = %q, want it unchanged", text, got)
		}
	}
}

func TestUnsafeTextIsReplaced(t *testing.T) {
	for _, c := range []struct{ text, line, lines string }{
		{"\x1b[2J", "?[2J", "?[2J"},
		{"\u009b2J\x7f\x00", "?2J??", "?2J??"},
		{"a\tb", "a b", "a b"},
		{"a\nb\n", "a?b?", "a\n    b"},
		{"a\r\nb\rc", "a??b?c", "a\n    b?c"},
		{"a\u202eb\u2066c\u2028d\u0085", "a?b?c?d?", "a?b?c?d?"},
		{"a\x9b\xff", "a?", "a?"},
	} {
		shown := strings.NewReplacer("\uFFFD", "?").Replace
		if line, lines := shown(Line(c.text)), shown(Lines(c.text)); line != c.line || lines != c.lines {
			t.Errorf("%q became %q and %q, want %q and %q", c.text, line, lines, c.line, c.lines)
		}
	}
}

func FuzzJSONIsExactAndSafe(f *testing.F) {
	f.Add("plain 家族 👋")
	f.Add("\u009b\x1b]0;title\x07\u202e\\\u2066\n\x7f")
	f.Fuzz(func(t *testing.T, text string) {
		var out bytes.Buffer
		var back []string
		if err := PrintJSON(&out, []string{text}); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(out.Bytes(), &back); err != nil || (utf8.ValidString(text) && back[0] != text) {
			t.Errorf("the JSON of %q decodes to %q, %v, want the same text", text, back, err)
		}
		if doc := strings.ReplaceAll(out.String(), "\n", ""); Line(doc) != doc {
			t.Errorf("%q is not safe to print", doc)
		}
	})
}
