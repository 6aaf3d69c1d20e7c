package card

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// marked writes a diff with its changed parts in brackets.
func marked(b Block) string {
	var s strings.Builder
	for _, l := range b.Lines {
		s.WriteString(l.Op)
		for i, part := range l.Parts {
			if i%2 == 1 {
				part = "[" + part + "]"
			}
			s.WriteString(part)
		}
		s.WriteString("|")
	}
	return s.String()
}

func TestCompareMarksWhatChanged(t *testing.T) {
	for _, c := range [][3]string{
		{"a\n\twait(5)\nb", "a\n\twait(50)\nb", " a|-\twait([5])|+\twait([50])| b|"},
		{"\tgo on\n", "  go on\n", "-[\t]go on|+[  ]go on|"},
		{"end", "end ", "-end|+end[ ]|"},
		{"one", "another", "-one|+another|"},
		{"", "x\ny\n", "+x|+y|"},
		{"x\n", "x", " x|-|"},
	} {
		if got := marked(Compare("", c[0], c[1])); got != c[2] {
			t.Errorf("%q to %q is %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestCompareHoldsBothVersions(t *testing.T) {
	text := rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "é", " ", "\t", "\n", "\n", "(", "\r"}), 0, 600), func(s []string) string { return strings.Join(s, "") + "." })
	rapid.Check(t, func(t *rapid.T) {
		before, after := text.Draw(t, "before"), text.Draw(t, "after")
		block := Compare("", before, after)
		for without, want := range map[string]string{"+": before, "-": after} {
			var lines []string
			for _, l := range block.Lines {
				if l.Op != without {
					lines = append(lines, strings.Join(l.Parts, ""))
				}
			}
			if got := strings.Join(lines, "\n"); got != want {
				t.Fatalf("without %s the diff is %q, want %q", without, got, want)
			}
		}
	})
}

func TestDetail(t *testing.T) {
	diff := "commit 1\n\n    - a list\n--- a/q.sql\n+++ b/q.sql\n@@ -1,3 +1,2 @@\n--- note\n\n-limit 1\n+limit 2\n--- a/r\n+++ b/r\n@@ -0,0 +1 @@\n+x\n\\ No newline at end of file\n"
	want := "@commit 1|@|@    - a list|@--- a/q.sql|@+++ b/q.sql|@@@ -1,3 +1,2 @@|--- note|@|-limit [1]|+limit [2]|@--- a/r|@+++ b/r|@@@ -0,0 +1 @@|+x|@\\ No newline at end of file|@|"
	if b := Detail(diff); b.Type != Diff || b.Computed || b.Content() != diff || marked(b) != want {
		t.Errorf("the block is %q", marked(b))
	}
	for _, text := range []string{"", "- milk\n+ eggs", "see\n@@ -1 +1 @@\n-a\n+b"} {
		if b := Detail(text); b.Type != Code || b.Content() != text {
			t.Errorf("%q is %+v", text, b)
		}
	}
}
