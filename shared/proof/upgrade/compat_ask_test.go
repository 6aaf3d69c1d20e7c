//go:build judges

package upgrade

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/harness"
)

// The release 5df036dc truncates long questions. If the background process or the phone is of that release,
// `ask` must not report approval of a text whose end the phone has not shown.
func TestCompatAskLongText(t *testing.T) {
	cuts := func(r release) bool { return r.commit == "5df036dc" }
	eachUpgrade(t, cuts, func(t *testing.T, _ release, old, now string) {
		for name, v := range map[string]struct{ commands, daemon, phone string }{
			"old daemon": {now, old, now}, "old phone": {now, now, old}, "old commands and phone": {old, now, old},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				wantNone(t, longTextBreaks(t, now, v.commands, v.daemon, v.phone, "8s"))
			})
		}
	})
}

// The check must fail when all parts are of 5df036dc, which has the bug.
func TestCompatAskLongTextPlanted(t *testing.T) {
	t.Parallel()
	old := release{commit: "5df036dc"}.checkout(t).binary(t)
	wantBreaks(t, longTextBreaks(t, old, old, old, old, "1m"), "has not shown its end")
}

// longTextBreaks asks a 27 kB question with the given binaries while the phone keeps approving, and returns
// the failures.
func longTextBreaks(t *testing.T, relay, commands, daemon, phone, timeout string) []string {
	return computerBreaks(t, relay, daemon, func(c *computer) {
		pair := c.startPairing()
		dir := c.TempDir()
		p := startChat(c, c.site, phone, "client", dir, "--pair", pair.Expect(harness.LinkPattern))
		pair.Ends(0)
		quit(p) // restart it, or it would take seconds to notice that it is authorised
		p = startChat(c, c.site, phone, "client", dir)
		c.start("ask", "--text", "Still there?") // keeps the background process, and takes no /approve
		p.Line("- Still there?")
		c.binary = commands
		ask := c.start("ask", "--timeout", timeout, strings.Repeat("echo harmless; ", 1800)+"rm -rf /srv")
		for !ask.Ended() {
			time.Sleep(200 * time.Millisecond)
			p.Enter("/approve")
		}
		if ask.Wait() == 0 && !strings.Contains(p.Output.String(), "rm -rf /srv") {
			c.Error("a text is approved although the phone has not shown its end")
		}
	})
}

// A command replaces a background process of another version, but not while that has an open request.
func TestCompatAskHandOver(t *testing.T) {
	eachUpgrade(t, mixed(asks), func(t *testing.T, _ release, old, now string) {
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
	})
}
