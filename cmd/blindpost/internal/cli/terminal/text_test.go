package terminal

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
)

func TestForeignTextCannotTouchTheScreen(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"hello", "hello"},
		{"Grüße, 世界 👋", "Grüße, 世界 👋"},
		{"a\tb", "a b"},
		{"one\ntwo\n", "one\n    two"},
		{"\x1b[2Jgone", "\uFFFD[2Jgone"},
		{"back\rforth\x08", "back\uFFFDforth\uFFFD"},
		{"\u009b31m", "\uFFFD31m"},
		{"abc\u202Ecba", "abc\uFFFDcba"},
		{"line\u2028separator", "line\uFFFDseparator"},
		{"broken \xff\xfe", "broken \uFFFD"},
		{"", ""},
	} {
		if got := Sanitize(c.text); got != c.want {
			t.Errorf("Sanitize(%q) = %q, want %q", c.text, got, c.want)
		}
	}
	long := Sanitize(strings.Repeat("x", maxShown+500))
	if !strings.HasPrefix(long, strings.Repeat("x", maxShown)+"…") || !strings.Contains(long, fmt.Sprint(maxShown+500)) {
		t.Errorf("Sanitize of a long text ends with %q, want an ellipsis and the full length", long[maxShown-10:])
	}
}

func FuzzForeign(f *testing.F) {
	f.Add("plain")
	f.Add("\x1b]0;title\x07\u202e\n\xc3")
	f.Fuzz(func(t *testing.T, text string) {
		for i, l := range strings.Split(Sanitize(text), "\n") {
			if i > 0 && !strings.HasPrefix(l, "    ") {
				t.Errorf("line %d of %q is not indented", i, text)
			}
			if strings.ContainsFunc(l, unicode.IsControl) {
				t.Errorf("%q keeps a control character", text)
			}
		}
	})
}
