//go:build long

package upgrade

import (
	"os"
	"testing"
	"time"

	"blindpost/internal/test/harness"
)

// A "pasted" hook is a `blindpost hook` command that the user has copied into a coding agent's settings,
// instead of running `hook install`. While the relay is down it must give up after about ten seconds, because
// Codex shows its own prompt only when the hook has ended.
func TestCompatOutageOfPastedHook(t *testing.T) {
	_, now := binaries(t, newest)
	wantNone(t, pastedHookBreaks(t, now, patience))
}

// The check must fail for v0.3.0, whose hook keeps waiting.
func TestCompatOutageOfPastedHookPlanted(t *testing.T) {
	t.Parallel()
	old := releaseOf("v0.3.0").checkout(t).binary(t)
	wantBreaks(t, pastedHookBreaks(t, old, 12*time.Second), "timed out after 12s")
}

// pastedHookBreaks kills the relay, and returns a failure unless the hook exits with status 0 and no output
// within limit.
func pastedHookBreaks(t *testing.T, binary string, limit time.Duration) []string {
	return computerBreaks(t, binary, binary, func(c *computer) {
		c.pair(harness.PhoneOptions{List: true}).Sleep()
		// Otherwise the call could be written to a connection whose end the background process has not noticed yet.
		c.start("daemon", "stop").Ends(0)
		c.site.stop(os.Kill)
		hook := c.start("hook", "--wait", "10m").Input(permissionRequest("ls"))
		hook.Patience = limit
		hook.Ends(0).WantStdout("")
	})
}
