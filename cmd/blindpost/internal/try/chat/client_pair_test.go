package chat

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/textfile"
	"blindpost/internal/util/textfile/textfiletest"
	"blindpost/shared/client/skald"
)

func somePairingCode(t *testing.T) (qr skald.PairingQR, code, link string) {
	qr = skald.PairingQR{RelayURL: "wss://relay.example/v1/ws", Namespace: skald.NamespaceOf(skald.PublicKey{})}
	doc, err := qr.Marshal()
	if err == nil {
		link, err = qr.Link("https://relay.example/app/", "the computer of Ana")
	}
	if err != nil {
		t.Fatal(err)
	}
	return qr, string(doc), link
}

// Wherever a terminal has wrapped a code, all of it is read and nothing is left to be sent.
func TestWrappedCodeIsEntered(t *testing.T) {
	want, code, link := somePairingCode(t)
	synctest.Test(t, func(t *testing.T) {
		for _, pasted := range []string{code, "'" + code + "'.", link, "<" + link + ">"} {
			for width := 40; width <= 120; width++ {
				input := make(chan line, maxCodeLines)
				rest := pasted
				for ; len(rest) > width; rest = rest[width:] {
					input <- line{text: rest[:width]}
				}
				input <- line{text: rest}
				c := &clientChat{chatLoop: &chatLoop{input: input, screen: terminal.NewScreen(cli.Env{Stdout: io.Discard, Stderr: io.Discard}, "")}}
				if got, err := c.enteredCode(t.Context()); got != want || err != nil || len(input) > 0 {
					t.Errorf("enteredCode(%.20s in %d columns) gave error %v and left %d lines, want the original code and no line left", pasted, width, err, len(input))
				}
			}
		}
	})
}

func TestCodeInAFile(t *testing.T) {
	want, _, link := somePairingCode(t)
	file := filepath.Join(t.TempDir(), "code")
	for form, data := range textfiletest.Forms(link + "\n") {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readCode("@" + file); got != want || err != nil {
			t.Errorf("readCode of a file in %s gave error %v, want the original code", form, err)
		}
	}
	if err := os.Truncate(file, textfile.MaxPasted+1); err != nil {
		t.Fatal(err)
	}
	if _, err := readCode("@" + file); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("readCode of an oversized file = %v, want an error that says too large", err)
	}
}
