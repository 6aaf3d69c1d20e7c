package terminal

import (
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestWithState(t *testing.T) {
	e := cli.Env{Environ: []string{"XDG_CONFIG_HOME=" + t.TempDir()}}
	// A caret marks where the flag belongs.
	for _, marked := range []string{
		"run `blindpost pair^`, or `blindpost setup^` if you have no relay yet",
		"`blindpost expect^ --list` lists them",
		"or at once with `blindpost daemon^ stop`",
		"`/opt/bin/blindpost setup^ --on this-computer` starts it",
		"`" + Command() + " status^` says why",
		"`blindpost pair --state ci.json --relay URL`, then `blindpost phones^`",
		"`blindpost admin resume`, `blindpost serve`, `blindpost pairs` and blindpost pair",
		"no phone is called \"`blindpost pair` \\\" `blindpost pair`\": `blindpost phones^` lists them",
		"7\" tablet is unknown: `blindpost pair^ --replace '7\" tablet'`",
	} {
		message := strings.ReplaceAll(marked, "^", "")
		want := strings.ReplaceAll(marked, "^", " --state 'my $1.json'")
		got := WithState(e, "my $1.json", message)
		if got != want {
			t.Errorf("WithState(%q) = %q, want %q", message, got, want)
		}
		if again := WithState(e, "my $1.json", got); again != got {
			t.Errorf("WithState(%q) = %q, want it unchanged", got, again)
		}
		for _, state := range []string{"", e.StateFile("ask")} {
			if got := WithState(e, state, message); got != message {
				t.Errorf("WithState(%q) for the state %q = %q, want it unchanged", message, state, got)
			}
		}
	}
}
