//go:build long

package upgrade

import (
	"testing"

	"blindpost/internal/test/harness"
)

// A command replaces a background process of another version, but not while that has an open request.
func TestCompatAskHandOver(t *testing.T) {
	old, now := binaries(t, newest)
	for _, order := range [][2]string{{old, now}, {now, old}} {
		wantNone(t, computerBreaks(t, now, order[0], func(c *computer) {
			daemon := func() string { return c.start("daemon", "status", "--json").Prints(`"pid":\d+|"running":false`) }
			p := c.pair(harness.PhoneOptions{List: true})
			open := c.start("ask", "Still there?")
			request := p.Request("Still there?")
			before := daemon()
			c.binary = order[1]
			c.start("notify", "Kept.").Ends(0)
			if daemon() != before {
				c.Error("the background process was replaced although it had an open request")
			}
			p.Respond(request, harness.Yes)
			open.Ends(0)
			c.start("notify", "Replaced.").Ends(0)
			harness.Eventually(c, "the end of the other version's background process", func() bool { return daemon() != before })
		}))
	}
}
