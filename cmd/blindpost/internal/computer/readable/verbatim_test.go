package readable

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The diffs are as `git diff --color` and `diff -u --color=always` write them, with ^ for ESC.
func TestADiffLosesOnlyItsOwnColours(t *testing.T) {
	const (
		header = "^[1m--- a/x^[m\n^[1m+++ b/x^[m\n^[36m@@ -1,2 +1,2 @@^[m ^[mmain() {^[m\n"
		plain  = "--- a/x\n+++ b/x\n@@ -1,2 +1,2 @@ main() {\n"
	)
	for coloured, want := range map[string]string{
		header + " same^[m\n^[31m-old^[m\n^[32m+^[m^[32mnew^[m\n^[32m+^[m\n": plain + " same\n-old\n+new\n+",
		header + "^[32m+^[m\t^[32mindented^[m^[41m  ^[m\n":                   plain + "+\tindented  ",
		header + "^[32m+^[m^[41m  ^[m\n":                                     plain + "+  ",
		header + "^[31m-dos^[m\r\n^[32m+^[m^[32mDOS^[m^[41m\r^[m\n":          plain + "-dos\r\n+DOS\r",
		"^[36m@@ -1 +1 @@^[0m\n^[31m-old^[0m\n^[32m+new^[0m\n":               "@@ -1 +1 @@\n-old\n+new",
		header + "^[32m+^[m^[32mecho dry ^[0;m=1 mv a b^[m\n":                plain + "+echo dry ^[0;m=1 mv a b",
		header + "^[32m+^[m^[32m^[m# x; rm a \\^[m^[m\n":                     plain + "+^[m# x; rm a \\^[m",
		plain + "+^[m# x; rm a \\^[m\n":                                      plain + "+^[m# x; rm a \\^[m",
	} {
		got := Verbatim(strings.ReplaceAll(coloured, "^", "\x1b"))
		got = strings.ReplaceAll(got, "\x1b", "^")
		if got != want {
			t.Errorf("%q\n gives %q\n  want %q", coloured, got, want)
		}
	}
}

// The original script must be recoverable from the text that Verbatim returns. Otherwise two different scripts could
// look the same to the person who approves one.
func TestTheCardOfAScriptDeterminesTheScript(t *testing.T) {
	lines := rapid.SliceOfN(rapid.SampledFrom([]string{"mv a b", " ", "#", ";", "\\", "\r", "\x1b[0m", "\x1b[0;m", "\x1b[1;31m"}), 1, 5)
	rapid.Check(t, func(t *rapid.T) {
		ending := rapid.SampledFrom([]string{"\n", "\r\n"}).Draw(t, "ending")
		script := strings.Join(lines.Draw(t, "first"), "") + ending + "ls" + strings.Join(lines.Draw(t, "second"), "") + ending
		read, isCRLF := strings.CutSuffix(Verbatim(script), CRLFNote)
		read += "\n"
		if isCRLF {
			read = strings.ReplaceAll(read, "\n", "\r\n")
		}
		if read != script {
			t.Fatalf("the card of %q reads as %q, want the original script", script, read)
		}
	})
}
