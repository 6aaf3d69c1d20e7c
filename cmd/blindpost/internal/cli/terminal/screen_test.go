package terminal

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestScreenKeepsThePromptLast(t *testing.T) {
	var out strings.Builder
	s := &Screen{out: &out, err: &out, Width: 30, draws: true, ansi: true, Prompt: "> "}
	s.Ready()
	s.Ready()
	s.Note("somebody is here, and has a lot to say")
	s.Ready()
	s.Entered()
	s.Print("an answer")
	s.Ready()
	want := "> " + clearLine + "somebody is here, and has a\nlot to say\n> an answer\n> "
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestRemarksAreEscaped(t *testing.T) {
	var out strings.Builder
	s := &Screen{out: &out, err: &out}
	s.Warn("%s: %v\n%d", "a\x1b[2J", errors.New("b\a\nc"), 7)
	if want := "a\uFFFD[2J: b\uFFFD\n    c\n7\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestScreenOfAPipeIsPlain(t *testing.T) {
	var out, notes strings.Builder
	s := NewScreen(cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &notes, Environ: []string{"TERM=xterm"}}, "> ")
	s.Ready()
	s.Note("a remark %s", strings.Repeat("that is long ", 20))
	s.Print("a message")
	s.ShowQR("code")
	if out.String() != "a message\n" {
		t.Errorf("standard output is %q, want only the message", out.String())
	}
	if strings.ContainsRune(notes.String(), '\x1b') || strings.Count(notes.String(), "\n") != 2 {
		t.Errorf("standard error is %q, want two lines without escape sequences", notes.String())
	}
}

// TestQRDoesNotFit reads what stands in the place of a code for which the window is too small.
func TestQRDoesNotFit(t *testing.T) {
	for _, tt := range []struct {
		width, height int
		want          string
	}{
		{20, 100, "Make the window wider and type /pair, or use the text below."},
		{100, 5, "lines, but the window has 5: make it taller, or use the text below."},
		{100, 0, ""},
		{100, 100, ""},
	} {
		var out bytes.Buffer
		s := &Screen{out: &out, err: &out, Width: tt.width, height: tt.height, draws: true}
		s.ShowQR("a pairing code")
		words := strings.Join(strings.Fields(out.String()), " ")
		if strings.Contains(words, "(The QR code") != (tt.want != "") || !strings.Contains(words, tt.want) {
			t.Errorf("ShowQR in %d columns and %d lines printed %s, want the remark %q", tt.width, tt.height, &out, tt.want)
		}
	}
}
