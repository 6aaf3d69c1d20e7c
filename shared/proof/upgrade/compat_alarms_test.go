//go:build judges

package upgrade

import (
	"strings"
	"testing"
)

// A relay, a background process or a phone of a release refuses a check-in and is named as the cause. The job of
// `run --expect` runs all the same, and `status` finds no fault in that.
func TestCompatAskAlarms(t *testing.T) {
	eachUpgrade(t, lacksGuards, func(t *testing.T, _ release, old, now string) {
		for name, v := range map[string]struct{ relay, daemon, phone, says string }{
			"old relay":  {old, now, now, "the relay is of an older version"},
			"old daemon": {now, old, now, "the background process is of an older version"},
			"old phone":  {now, now, old, "the app on pocket cannot show alarms"},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				wantNone(t, computerBreaks(t, v.relay, v.daemon, func(c *computer) {
					p := c.pair(v.phone, "pocket", c.firstPairing()...)
					open := c.start("ask", "Still there?") // keeps the background process
					p.expect("- Still there?")
					c.binary = now
					for line, status := range map[string]int{"expect nas --within 1h": 4, "run --expect 1h --title job --on failure true": 0} {
						if o := c.start(strings.Fields(line)...).outcome(); o.status != status || !strings.Contains(o.stderr, v.says) {
							c.Errorf("%q: has %s; want %d and %q", line, o, status, v.says)
						}
					}
					if o := c.start("status").outcome(); strings.Contains(o.stdout, "alarms") {
						c.Errorf("status has %s", o)
					}
					p.enter("/approve")
					c.want(open, 0, "")
				}))
			})
		}
	})
}
