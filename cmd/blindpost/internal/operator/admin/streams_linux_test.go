package admin

import (
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/harness"
)

func TestATerminalIsNoBackup(t *testing.T) {
	_, terminal := harness.OpenTerminal(t)
	defer terminal.Close()
	for _, command := range []string{"backup", "restore"} {
		var said strings.Builder
		status := Run(t.Context(), cli.Env{Stdin: terminal, Stdout: terminal, Stderr: &said}, []string{command, "-", "--data-dir", t.TempDir()})
		if status != 1 || !strings.Contains(said.String(), "must not be a terminal") {
			t.Errorf("%s - in a terminal exited with %d and said %q, want 1 and a refusal", command, status, &said)
		}
	}
}

func TestATerminalIsToldHowToEndManyIDs(t *testing.T) {
	r := startRelay(t, nil, "admission=ask")
	keyboard, terminal := harness.OpenTerminal(t)
	defer terminal.Close()
	id := skaldID("ab")
	if _, err := keyboard.WriteString(id + "\n\x04"); err != nil {
		t.Fatal(err)
	}
	status, out, said := runAdmin(terminal, "admit", "-", "--data-dir", r.folder)
	if status != 0 || out != id+": done\n" || !strings.Contains(said, "Ctrl-D") {
		t.Errorf("admit - in a terminal exited with %d, printed %q and said %q, want 0, a result and how to end the input", status, out, said)
	}
}
