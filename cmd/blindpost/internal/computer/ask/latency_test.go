//go:build linux

package ask

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/util/shortform"
)

var rounds = flag.Int("rounds", 1, "how often TestAskToPush measures each case")

// TestAskToPush runs the built binary as relay and as ask, with a sleeping phone and a push service on loopback.
// It fails if no push comes, and never for a time. `make bench` prints its figures.
func TestAskToPush(t *testing.T) {
	shortform.Skip(t)
	c, s := subscribedComputer(t, 2**rounds, "--messages-per-minute", "0", "--connections-per-ip", "0")
	c.pairWith("phone", harness.PhoneOptions{Subscription: s.Token}).Sleep()

	for _, tt := range []struct {
		name   string
		aim    time.Duration
		before func()
	}{
		{"with the background process", 50 * time.Millisecond, func() { c.start("phones").Ends(0) }},
		{"without it", 300 * time.Millisecond, c.stopDaemon},
	} {
		var times []time.Duration
		for range *rounds {
			tt.before()
			if len(s.pushes) > 0 {
				t.Fatal("a push came that no request has caused")
			}
			began := time.Now()
			ask := c.start("ask", "Deploy?")
			select {
			case p := <-s.pushes:
				times = append(times, p.at.Sub(began).Round(100*time.Microsecond))
			case <-time.After(harness.Patience):
				t.Fatalf("no push came: %v", ask)
			}
			ask.Signal(os.Interrupt)
			ask.Ends(statusInterrupted)
		}
		slices.Sort(times)
		fmt.Fprintf(t.Output(), "from starting ask to the push service's request, %-28s median %v, slowest %v of %d (aim %v)\n",
			tt.name+":", times[len(times)/2], times[len(times)-1], len(times), tt.aim)
	}
}
