//go:build long

package upgrade

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"
)

const (
	// silenceBefore passes at the release's relay, which warns of the expiry after 16 days.
	silenceBefore = 17 * 24 * time.Hour
	// silenceAfter passes at today's. It is longer than a message lives without renewals.
	silenceAfter = 8 * 24 * time.Hour
	// sweepInterval is below the 15 minutes from which a gap would count as an outage.
	sweepInterval = 12 * time.Minute
)

// A release has renewed an unread alarm, and has warned the phone that its pairing will expire. Today's relay goes on
// with the renewals, and does not warn again.
func TestCompatDatabaseAfterSilence(t *testing.T) {
	eachRelease(t, sinceRenew, func(t *testing.T, _ release, old tree) {
		before := old.program(t, "pastrelay")
		after := current.program(t, "pastrelay")
		now := current.binary(t)
		s := newSite(t)
		pushes := harness.NewPushService(t, s.cert.Pair)
		wantNone(t, computerBreaksAt(t, s, old.binary(t), func(c *computer) {
			relay := c.servePast(before, pushes, sweepInterval+silenceBefore+silenceAfter)
			p := c.pair(harness.PhoneOptions{Subscription: pushes.Subscribe("pocket")})
			c.start("expect", "nas", "--within", "5m", "The NAS is silent").Ends(0)
			c.switchTo(now)
			p.Sleep()
			harness.Eventually(c, "the end of both connections", func() bool { return !relay.has("connection") })
			relay.pass(sweepInterval, time.Minute)
			pushes.Await("pocket")
			relay.pass(silenceBefore, sweepInterval)
			pushes.Await("pocket")
			harness.Eventually(c, "a renewal and a warning", func() bool { return relay.has("renewal") && relay.has("warning") })
			relay.stop()

			relay = c.servePast(after, pushes, silenceAfter)
			relay.pass(silenceAfter, sweepInterval)
			relay.stop()
			if n := pushes.Take("pocket"); n != 0 {
				c.Errorf("the phone has had %d more pushes, want none", n)
			}

			s.serve(c, now, "--web-push=false")
			c.start("admin", "check", "--data-dir", s.dir).Ends(0)
			p.Wake()
			wantNote(c, p, "The NAS is silent")
			c.start("expect", "nas", "--within", "1h").Ends(0)
			wantNote(c, p, "It was silent for")
		}))
	})
}

func wantNote(t testing.TB, p *harness.Phone, text string) {
	if got := p.NextNote().Body; !strings.Contains(got, text) {
		t.Errorf("the phone has got %q, want %q", got, text)
	}
}

// pastRelay is a running testdata/pastrelay.go.txt.
type pastRelay struct{ *harness.Process }

func (c *computer) servePast(program string, pushes *harness.PushService, behind time.Duration) pastRelay {
	s := c.site
	p := harness.StartMerged(c, command(s.dir, nil, program, s.address, s.dir, s.cert.Cert, s.cert.Key, pushes.Host, behind.String()))
	p.Line("Serving.")
	return pastRelay{p}
}

// pass returns what the database has afterwards.
func (r pastRelay) pass(total, interval time.Duration) string {
	r.Enter(total.String() + " " + interval.String())
	return r.Line("Stored:")
}

func (r pastRelay) has(kind string) bool { return strings.Contains(r.pass(0, time.Minute), kind) }

func (r pastRelay) stop() {
	r.CloseInput()
	r.Ends(0)
}
