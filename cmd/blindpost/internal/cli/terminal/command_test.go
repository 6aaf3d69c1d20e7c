package terminal

import "testing"

func TestCommandLine(t *testing.T) {
	for _, c := range []struct {
		goos  string
		words []string
		want  string
	}{
		{"linux", []string{"/my bin/blindpost", "ask", "It's $5?", ""}, `'/my bin/blindpost' ask 'It'\''s $5?' ''`},
		{"windows", []string{`C:\My bin\blindpost.exe`, "ask", "It's $5?"}, `& 'C:\My bin\blindpost.exe' ask 'It''s $5?'`},
		{"windows", []string{`C:\bin\blindpost.exe`, "status"}, `C:\bin\blindpost.exe status`},
		{"windows", []string{`C:\Dad’s bin\blindpost.exe`, "status"}, `& 'C:\Dad’’s bin\blindpost.exe' status`},
	} {
		if got := commandLine(c.goos, c.words); got != c.want {
			t.Errorf("on %s: %s, want %s", c.goos, got, c.want)
		}
	}
}
