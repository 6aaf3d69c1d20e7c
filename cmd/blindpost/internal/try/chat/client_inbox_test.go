package chat

import (
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli/escape"
)

// A carriage return changes what a shell command does, so the user must see each one before approving the command.
func TestARequestShowsItsCarriageReturns(t *testing.T) {
	const command = "echo \\\r\nrm x \\\r"
	shown := escape.Lines(listText([]openRequest{{title: command, more: []string{command}}}))
	if n := strings.Count(shown, `\⟨CR⟩`); n != 4 {
		t.Errorf("%d carriage returns are marked, want 4:\n%s", n, shown)
	}
}
