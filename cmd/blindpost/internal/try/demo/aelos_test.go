package demo

import (
	"fmt"
	"io"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestAelosDemo(t *testing.T) {
	demoPasses(t, "aelos", "A viewer", "The anchor watch", "A guest", "What the relay knows")
}

// Each case breaks the relay in one way, and names the check of the demo that must then fail.
func TestAelosDemoFindsFaults(t *testing.T) {
	demoFinds(t, "aelos", 2*time.Second, []demoFault{
		{
			"a relay that believes in old tokens",
			func(s *demoSettings) { s.limits.Aelos.Leeway = 2 * time.Hour },
			[]string{"with an expired or a forged token it lets nobody in"},
		},
		{
			"a relay with room for one viewer",
			func(s *demoSettings) { s.limits.Aelos.MaxViewers = 1 },
			[]string{"Ben sees the instruments too"},
		},
		{
			"a relay that logs what was said",
			func(s *demoSettings) { s.tap = func(log io.Writer) { fmt.Fprintln(log, aelosPath) } },
			[]string{"readings, commands and answers is there"},
		},
	})
}

// A demo that ends in the middle leaves nothing running.
func TestAelosDemoEndsInTheMiddle(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	status, out, _ := runDemoTest(t, func(s *demoSettings) {
		s.dialect = "aelos"
		s.stepTimeout = 2 * time.Second
		s.limits.Relay.ConnectionsPerIP = 4 // the refusals take two, boat and Ana two
	})
	if status != 1 {
		t.Errorf("the demo exited with %d, want 1:\n%s", status, out)
	}
}
