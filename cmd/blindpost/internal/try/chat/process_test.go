package chat

import (
	"context"
	"io"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/harness"
)

// start runs a command in this process.
func start(t *testing.T, name string, run cli.RunFunc, args ...string) *harness.Process {
	return harness.Go(t, name, func(ctx context.Context, in io.Reader, out io.Writer) int {
		return run(ctx, cli.Env{Stdin: in, Stdout: out, Stderr: out}, args)
	})
}

// wantTimes checks how often a text was printed so far.
func wantTimes(t *testing.T, p *harness.Process, times int, text string) {
	t.Helper()
	if n := strings.Count(p.Output.String(), text); n != times {
		t.Errorf("%q appears %d times, want %d, in the output of %v", text, n, times, p)
	}
}
