package chat

import (
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli/escape"
)

func TestARequestShowsItsCarriageReturns(t *testing.T) {
	const command = "echo \\\r\nrm x \\\r"
	shown := escape.Lines(listText([]openRequest{{title: command, more: []string{command}}}))
	if n := strings.Count(shown, `\⟨CR⟩`); n != 4 {
		t.Errorf("%d carriage returns are marked, want 4:\n%s", n, shown)
	}
}
