//go:build judges

package upgrade

import (
	"strings"
	"testing"
)

// guardedCalls need more than a plain yes. Each has the exit status with which it is refused.
var guardedCalls = map[string]int{
	"ask --timeout 30s --approvals 2 Guarded?":    4,
	"ask --timeout 30s --verify Guarded?":         4,
	"run --timeout 30s --ask --approvals 2 false": 125,
	"run --timeout 30s --ask --verify false":      125,
	"phones add-passkey pocket":                   1,
}

// A background process or a phone of a release refuses --approvals, --verify and an enrolment. It never asks for a
// plain yes instead.
func TestCompatAskApprovals(t *testing.T) {
	eachUpgrade(t, lacksGuards, func(t *testing.T, _ release, old, now string) {
		for name, v := range map[string]struct{ daemon, phone, says string }{
			"old daemon": {old, now, "older version"}, "old phone": {now, old, "web app"},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				wantNone(t, guardedBreaks(t, now, v.daemon, v.phone, v.says))
			})
		}
	})
}

func TestCompatAskApprovalsPlanted(t *testing.T) {
	t.Parallel()
	now := current.binary(t)
	weakened := planted(t, `case "$*" in *"--verify Guarded?") exec "$real" ask --timeout 2s "Guarded?" ;; esac`)
	wantBreaks(t, guardedBreaks(t, weakened, now, now, "web app"), "--verify")
}

func guardedBreaks(t *testing.T, commands, daemon, phone, says string) []string {
	return computerBreaks(t, current.binary(t), daemon, func(c *computer) {
		c.pair(phone, "tablet", c.firstPairing()...)
		p := c.pair(phone, "pocket")
		if daemon == current.binary(t) { // an enrolment for an IP address would be refused for that reason
			c.want(c.start("pair", "--connect-only", "--app-url", "https://app.example/"), 0, "")
		}
		open := c.start("ask", "Still there?") // keeps the background process
		p.expect("- Still there?")
		c.binary = commands
		for line, status := range guardedCalls {
			if o := c.start(strings.Fields(line)...).outcome(); o.status != status || !strings.Contains(o.stderr, says) {
				c.Errorf("%q: has %s; want %d and %q", line, o, status, says)
			}
		}
		// The phone approves the newest request, so this shows that it was given no other.
		p.enter("/approve")
		c.want(open, 0, "")
	})
}
