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
