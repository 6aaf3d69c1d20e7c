//go:build aws

package singlefault

import (
	"slices"
	"strings"
	"time"

	"blindpost/shared/client/skald"
)

const (
	willAfter    = 3 * time.Minute
	willLateness = 4 * time.Minute
)

// startWithWill replaces the computer by one that declares a will.
func (h *household) startWithWill() {
	h.stopComputer()
	h.config.Will = &skald.Will{After: willAfter, Body: map[string]string{"text": private}}
	var err error
	h.computer, err = skald.NewAgent(h.config)
	h.must(err)
	h.stopComputer = h.connect(h.computer.Run)
}

func (c *cloud) householdWithWill() *household {
	h := c.pairedHousehold()
	h.startWithWill()
	c.settle()
	return h
}

// dieAndAwaitWill stops the computer, and waits for the push of one more message, which must not come early.
func (h *household) dieAndAwaitWill(usual time.Duration) {
	before := h.pushedMessages()
	h.stopComputer()
	died := time.Now()
	h.awaitAfter(usual, "the will's push", func() bool { return h.pushedMessages() > before })
	if took := time.Since(died); took < willAfter {
		h.Errorf("the will rang after %v, want at least %v", took, willAfter)
	}
}

// A device dies. Its will becomes one message with a push.
func willFires(c *cloud) {
	h := c.householdWithWill()
	c.faults.begin()
	usual := willAfter + willLateness
	if strings.HasPrefix(c.faults.at.kind, "disconnect-") { // API Gateway does not repeat that event
		usual += lostDisconnectDelay
	}
	h.dieAndAwaitWill(usual)
	h.wantTotal(1)
}

// lostDisconnectDelay is from docs/development/rare-races.md.
const lostDisconnectDelay = 31 * time.Minute

// A device whose will has fired comes back. Its phone gets the end, and the next absence has a will again.
func willEnds(c *cloud) {
	h := c.householdWithWill()
	h.dieAndAwaitWill(willAfter + willLateness)
	c.faults.begin()
	h.startWithWill()
	c.await("the end's push", func() bool { return h.pushedMessages() > 1 })
	c.finally(func() {
		h.dieAndAwaitWill(willAfter + willLateness)
		c.connect(h.phone.Run)
		c.settle()
		got := h.atPhone.all()
		isEndRepeated := slices.Equal(got, []string{"will", "will_end", "will_end", "will"})
		if want := []string{"will", "will_end", "will"}; !slices.Equal(got, want) && !isEndRepeated {
			c.Errorf("the phone received %q, want %q", got, want)
		}
	})
}

// A device reconnects, as it must every two hours. Its phone hears nothing.
func willAndReconnect(c *cloud) {
	h := c.householdWithWill()
	c.faults.begin()
	h.computer.Reconnect()
	time.Sleep(willAfter / 2) // its job runs
	c.settle()
	c.finally(func() { time.Sleep(willLateness) })
	h.wantTotal(0)
}
