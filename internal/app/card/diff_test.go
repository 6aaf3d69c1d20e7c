package card

import (
	"runtime"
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
		{"\tgo on\n", "  go on\n", "-[\t]go on|+[  ]go on|@\\ Ends with a line break|"},
		{"end", "end ", "-end|+end[ ]|"},
		{"one", "another", "-one|+another|"},
		{"", "x\ny", "+x|+y|"},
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
		t.Errorf("Detail of a diff = %q, want a diff block marked as %q", marked(b), want)
	}
	for _, text := range []string{"", "- milk\n+ eggs", "see\n@@ -1 +1 @@\n-a\n+b"} {
		if b := Detail(text); b.Type != Code || b.Content() != text {
			t.Errorf("Detail(%q) = %+v, want a code block with that text", text, b)
		}
	}
}

func TestDifferentEditsGetDifferentDiffs(t *testing.T) {
	texts := []string{""}
	for i := 0; len(texts[i]) < 4; i++ {
		texts = append(texts, texts[i]+"a", texts[i]+"b", texts[i]+"\n")
	}
	for name, compare := range map[string]func(label, before, after string) Block{"passages": Compare, "files": CompareFiles} {
		seen := map[string][2]string{}
		for _, before := range texts {
			for _, after := range texts {
				shown := compare("", before, after).Content()
				if other, ok := seen[shown]; ok {
					t.Fatalf("%s: the edits %q and %q are both shown as %q", name, other, [2]string{before, after}, shown)
				}
				seen[shown] = [2]string{before, after}
			}
		}
	}
}

func TestADegenerateDiffTakesLittleMemory(t *testing.T) {
	const header = "--- a\n+++ b\n@@ -1,9999999 +1,9999999 @@\n"
	for name, body := range map[string]string{
		"empty lines":  strings.Repeat("\n", 4<<20),
		"replacements": strings.Repeat("-\n+\n", 1<<20),
		"two lines":    "-" + strings.Repeat("(", 2<<20) + "\n+" + strings.Repeat(")", 2<<20),
	} {
		text := header + body
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		block := Detail(text)
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 40 {
			t.Errorf("%s: %d MiB were allocated, want at most 40", name, allocated)
		}
		if block.Type != Diff || block.Content() != text || Patch("", text).Content() != text {
			t.Errorf("%s: the block does not hold the text", name)
		}
	}
}
