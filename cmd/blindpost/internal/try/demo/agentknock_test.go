package demo

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestDemoAgentknock(t *testing.T) {
	out := demoPasses(t, "agentknock", "A relay", "A phone", "Pairing", "A sleeping phone", "An agent that is revoked", "What the relay knows")
	if !strings.Contains(out, `"type":"wake"`) {
		t.Error("the wake is not shown")
	}
}

// Each case breaks the relay in one way, and names the check of the demo that must then fail.
func TestDemoAgentknockFindsFaults(t *testing.T) {
	demoFinds(t, "agentknock", 2*time.Second, []demoFault{
		{
			"a relay that logs what it carries",
			func(s *demoSettings) { s.tap = func(log io.Writer) { fmt.Fprintln(log, askDeploy) } },
			[]string{"texts is there"},
		},
		{
			"a relay that takes one connection",
			func(s *demoSettings) { s.limits.Relay.ConnectionsPerIP = 1 },
			[]string{"no other phone can claim it"},
		},
		{
			"a relay that takes one exchange a minute",
			func(s *demoSettings) { s.limits.Agentknock.DeviceExchangesPerMinute = 1 },
			[]string{"the relay takes the request"},
		},
		{
			"a relay that forgets what is open",
			func(s *demoSettings) { s.limits.Agentknock.ExchangeTTL = time.Millisecond },
			[]string{"reads"},
		},
	})
}
