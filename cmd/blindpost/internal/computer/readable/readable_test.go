package readable

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"pgregory.net/rapid"

	"blindpost/internal/app/inbox"
)

func littleEndian(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

func TestDecode(t *testing.T) {
	for _, tt := range []struct{ in, want, doubt string }{
		{"grüß \ufffd", "grüß \ufffd", ""},
		{"\ufeffdone", "done", ""},
		{littleEndian("\ufeffготово\r\n"), "готово\r\n", ""},
		{littleEndian("no"), "n\x00o\x00", "without a byte order mark"},
		{"caf\xe9 \x80 5, thé", "caf\ufffd \ufffd 5, thé", "not UTF-8"},
		{"echo \x81|sh \xe2\x82;x", "echo \ufffd|sh \ufffd;x", "not UTF-8"},
		{"first line\n" + littleEndian("ok"), "first line\no\x00k\x00", "NUL"},
		{littleEndian("\ufeffa\n") + "appended by echo\n", "\ufffd\ufffda\x00\n\x00appended by echo\n", "mixed"},
		{"\xff\xfe;rm -r data;", "\ufffd\ufffd;rm -r data;", "mixed"},
		{"o\x00\x00\x00k\x00\x00\x00!\x00\x00\x00", "o\x00\x00\x00k\x00\x00\x00!\x00\x00\x00", "NUL"},
		{"\x1b$B40N;\x1b(B", "\x1b$B40N;\x1b(B", "ISO-2022"},
	} {
		got, doubt := Decode([]byte(tt.in))
		if got != tt.want || !strings.Contains(doubt, tt.doubt) || (doubt == "") != (tt.doubt == "") {
			t.Errorf("%q is %q (%s), want %q (%s)", tt.in, got, doubt, tt.want, tt.doubt)
		}
	}
}

func TestScreenAndVerbatim(t *testing.T) {
	const same = "="
	for _, tt := range []struct{ in, screen, verbatim string }{
		{"a\tb\u00a0c\u202fd می\u200cخواهم", same, same},
		{"\x1b[1;38;5;196mred\x1b(B\x1b[m \x1b[01;31m\x1b[Kmatch\x1b[m\x1b[K", "red match", same},
		{"\x1b[8mconcealed\x1b[0m", "concealed", "concealed"},
		{"one\r\ntwo\r\n", "one\ntwo\n", "one\ntwo" + CRLFNote},
		{"one\r\n", "one\n", "one"},
		{"echo a \\\r\nrm b\r\n", "echo a \\\nrm b\n", "echo a \\\r\nrm b\r"},
		{"echo dry \x1b[0;m=1 mv a b", "echo dry =1 mv a b", same},
		{"\x1b[0;mv a b", "v a b", same},
		{"\x1b[1m# note; rm a\x1b[0m", "# note; rm a", same},
		{"\x1b[1mcd /tmp\x1b[0m\nrm a", "cd /tmp\nrm a", same},
		{"\x1b[1;31mGo on?\x1b(B\x1b[m", "Go on?", "Go on?"},
		{"-line\n+line\r\n", "-line\n+line\n", "-line\n+line\r"},
		{"sync 1 of 300\rsync 300\rdone\r\r\nerror\nend", "done\nerror\nend", same},
		{"rm -rf ~\rls\nend", "ls\nend", same},
		{"one\rtwo\rthree\r", "one\ntwo\nthree\n", same},
		{"rm -rf ~\x1b[2K\x1b[1Gls", "ls", same},
		{"wait |\b/\b-\bok", "wait ok", same},
		{"N\bNA\bA _\bx", "NA x", same},
		{"10 %\x1b[4D\x1b[K9", "9", same},
		{"a: wait\nb: wait\n\x1b[2A\x1b[2Ka: done\r\x1b[2B\x1b[1A\x1b[2Kb: done\nend", "a: done\nb: done\nend", same},
		{"error\n\x1b[2J\x1b[H\x1b[?25lnext\a", "error\nnext", same},
		{"\x1b]8;;https://example.org\x1b\\link\x1b]8;;\x1b\\ \x1b]0;title\atext", "link text", same},
		{"\x1b]never closed\nerror\x1b", same, same},
		{"\b\x1b[99A\x1b[99999999999999999999Bx", "x", same},
	} {
		for name, pair := range map[string][2]string{"Screen": {Screen(tt.in), tt.screen}, "Verbatim": {Verbatim(tt.in), tt.verbatim}} {
			if got, want := pair[0], pair[1]; (want == same && got != tt.in) || (want != same && got != want) {
				t.Errorf("%s(%q) = %q, want %q", name, tt.in, got, want)
			}
		}
	}
}

var pieces = rapid.SliceOf(rapid.SampledFrom([]string{
	"w", "é", "\n", "\r", "\b", "\x1b", "[", "]", "2", ";", "A", "B", "D", "G", "K", "m", "\a", "\x00", `"`, "<", "\u2028", "\xff", "\x1b[", "😀",
}))

func TestAnApprovalHidesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text, _ := Decode([]byte(strings.Join(pieces.Draw(t, "text"), "")))
		for _, kept := range []string{"w", "é", "\b", "A", "<"} {
			if got := strings.TrimSuffix(Verbatim(text), CRLFNote); strings.Count(got, kept) != strings.Count(text, kept) {
				t.Fatalf("%q has lost a %q", got, kept)
			}
		}
		if got := Screen(text); !utf8.ValidString(got) || len(got) > len(text) {
			t.Fatalf("Screen = %q, want valid UTF-8 that is no longer than the input", got)
		}
	})
}

func TestARequestShowsEachASCIIByte(t *testing.T) {
	onlyASCII := func(text string) []byte {
		return slices.DeleteFunc([]byte(text), func(b byte) bool { return b >= utf8.RuneSelf })
	}
	rapid.Check(t, func(t *rapid.T) {
		data := "#" + string(rapid.SliceOf(rapid.Byte()).Draw(t, "data"))
		text, doubt := Decode([]byte(data))
		if !utf8.ValidString(text) || !bytes.Equal(onlyASCII(text), onlyASCII(data)) || (text != data && doubt == "") {
			t.Fatalf("Decode(%q) = %q, %q, want UTF-8 with each ASCII byte, and a warning of any change", data, text, doubt)
		}
	})
}

func TestWhatFitReturnsFits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		long := func(name string) string {
			piece := withMarks([]byte("." + strings.Join(pieces.Draw(t, name), "")))
			return "<" + strings.Repeat(piece, rapid.IntRange(0, 100_000).Draw(t, "size")/len(piece)) + ">"
		}
		in := inbox.Notification{Title: long("title"), Body: long("body"), Source: "source", Priority: "high", URL: "https://example.org", Replace: "key"}
		n, cut := Fit(in)
		var encoded bytes.Buffer
		e := json.NewEncoder(&encoded)
		e.SetEscapeHTML(false)
		if err := e.Encode(n); err != nil || encoded.Len() > inbox.MaxNotification || cut != (n != in) {
			t.Fatalf("the fitted notification has %d bytes, cut %v (%v), want it within the limit, and cut only if it changed", encoded.Len(), cut, err)
		}
		if !utf8.ValidString(n.Body) || n.Body[0] != '<' || !strings.HasSuffix(n.Body, ">") || (n.Body != in.Body && !strings.Contains(n.Body, CutMark)) {
			t.Fatalf("the body is %.100q, want valid UTF-8 with both ends, and a mark if it was cut", n.Body)
		}
	})
}

func TestCutKeepsLinesAndCharactersWhole(t *testing.T) {
	for _, unit := range []string{"e\u0301", "👩🏽\u200d🚒", "a line\n"} {
		for size := 100; size < 130; size++ {
			got := Cut(strings.Repeat(unit, 200), size, "\n|")
			if rest := strings.Trim(strings.ReplaceAll(got, unit, ""), "\n"); rest != "|" || len(got) > size || len(got) < size/2 {
				t.Fatalf("cutting to %d bytes gives %q, want whole units that fill at least half of that", size, got)
			}
		}
	}
}

func TestStreamKeepsBothEnds(t *testing.T) {
	for name, encode := range map[string]func(string) string{"UTF-8": func(s string) string { return s }, "UTF-16": littleEndian} {
		var s Stream
		_, _ = io.WriteString(&s, encode("\ufefffirst\n"))
		for i := range 500 {
			_, _ = io.WriteString(&s, encode(fmt.Sprintln(i, strings.Repeat("語", 5000))))
		}
		_, _ = io.WriteString(&s, encode("\x1b[31mlast"))
		text, doubt, cut := s.Text()
		if !strings.HasPrefix(text, "first\n0 語") || !strings.HasSuffix(text, "語\nlast") || !strings.Contains(text, CutMark) || doubt != "" || !cut {
			t.Errorf("%s: %.20q, cut %v: %s, want both ends, a cut mark and no warning", name, text, cut, doubt)
		}
		if kept := len(s.head) + len(s.tail); kept > 3*keptBytes {
			t.Errorf("%s: the stream keeps %d bytes, want at most %d", name, kept, 3*keptBytes)
		}
	}
}
