//go:build unix

package ask

import (
	"fmt"
	"os"
	"testing"

	"blindpost/internal/app/card"
	"blindpost/internal/test/harness"
)

func TestTheCardIsWithdrawn(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	for _, tt := range []struct {
		name, timeout string
		end           func(*harness.Process)
		status        int
	}{
		{"interrupt", "1h", func(p *harness.Process) { p.Signal(os.Interrupt) }, statusInterrupted},
		{"kill", "1h", func(p *harness.Process) { p.Signal(os.Kill) }, -1},
		{"timeout", "5s", func(*harness.Process) {}, statusTimedOut},
		{"stop", "1h", func(*harness.Process) { c.stopDaemon() }, statusFailed},
	} {
		ask := c.start("ask", "--timeout", tt.timeout, tt.name)
		card := p.Request(tt.name)
		tt.end(ask)
		ask.Ends(tt.status)
		p.AwaitCount(0)
		late := p.Respond(card, harness.Yes)
		c.start("phones").Ends(0)
		p.Hears(late, "rejected")
	}
}

func TestTwentyAskAtOnce(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p, other := c.pairSkaldApp("phone"), c.pairSkaldApp("other")
	c.stopDaemon()
	var asks []*harness.Process
	for i := range 20 {
		asks = append(asks, c.start("ask", fmt.Sprintf("Request %02d", i)))
	}
	var ids []string
	for _, r := range p.AwaitCount(20) {
		var i int
		must(fmt.Sscanf(r.Card.Title, "Request %d", &i))
		ids = append(ids, p.Respond(r, card.Response{Yes: i%2 == 0}))
	}
	for i, ask := range asks {
		ask.Ends(i % 2)
		p.Hears(ids[i], "accepted")
	}
	other.AwaitCount(0)
	if log := must(os.ReadFile(c.state() + ".run/log")); len(log) > 0 {
		t.Errorf("a second background process was started: %s", log)
	}
}

func TestAPhoneThatNeverWakesStillGetsTheNext(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	p := c.pairSkaldApp("phone")
	p.Sleep()
	for i := range 500 {
		if status := RunNotify(t.Context(), c.env(), []string{fmt.Sprint(i)}); status != 0 {
			t.Fatalf("notification %d: status %d, want 0", i, status)
		}
	}
	ask := c.start("ask", "Number 501")
	p.Wake()
	p.Approve("Number 501")
	ask.Ends(0)
}
