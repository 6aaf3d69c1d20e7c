package agentknock

import (
	"fmt"
	"testing"
	"testing/synctest"

	"blindpost/internal/test/util/shortform"
	peer "blindpost/shared/client/agentknock"
)

// crashScenarios are run with a crash at each of their steps.
var crashScenarios = map[string]func(t testing.TB, functions bool) *scenario{
	"straight":    func(t testing.TB, f bool) *scenario { return newScenario(t, f, &testExchange{}) },
	"two at once": func(t testing.TB, f bool) *scenario { return newScenario(t, f, &testExchange{}, &testExchange{}) },
	"the device comes late": func(t testing.TB, f bool) *scenario {
		c := newScenario(t, f, &testExchange{}, &testExchange{})
		c.device.away = func() bool { return !c.exchanges[0].acked || !c.exchanges[1].acked }
		return c
	},
	"the client leaves and comes back for the response": func(t testing.TB, f bool) *scenario {
		c := newScenario(t, f, &testExchange{leave: true})
		c.client.away = func() bool { x := c.exchanges[0]; return x.acked && !x.answered }
		return c
	},
	"the client leaves before it hears anything": func(t testing.TB, f bool) *scenario {
		c := newScenario(t, f, &testExchange{})
		left := false
		c.client.sent = func(f peer.Frame) {
			if f.Kind == peer.Request && !left {
				left = true
				c.hangUp(c.client.conn)
			}
		}
		// If its request was accepted it comes back when there is a response.
		c.client.away = func() bool { return left && !c.exchanges[0].answered && c.remembers(c.exchanges[0]) }
		return c
	},
	"aborted before the device comes": func(t testing.TB, f bool) *scenario {
		c := newScenario(t, f, &testExchange{abort: true})
		c.device.away = func() bool { return !c.exchanges[0].completed }
		return c
	},
	"aborted while the device is there": func(t testing.TB, f bool) *scenario { return newScenario(t, f, &testExchange{abort: true}) },
	"pairing":                           func(t testing.TB, f bool) *scenario { return newScenario(t, f, &testExchange{pairing: true}) },
}

// The relay dies at any step, before or after the step has had its effect, in one process or
// in a function: both sides get what the other has sent, at least once, and nothing stays
// stored.
func TestCrashAtEveryStep(t *testing.T) {
	shortform.Skip(t)
	for name, setUp := range crashScenarios {
		for _, functions := range []bool{false, true} {
			for _, after := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/functions=%t/after=%t", name, functions, after), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { crashAtEveryStep(t, functions, after, setUp) })
				})
			}
		}
	}
}

// crashAtEveryStep reruns a scenario with a crash at operation 1, 2 and so on, until a run finishes
// before the crash.
func crashAtEveryStep(t *testing.T, functions, after bool, setUp func(t testing.TB, functions bool) *scenario) {
	for n := 1; ; n++ {
		c := setUp(t, functions)
		c.crashAt = n
		c.afterEffect = after
		c.play()
		crashed := c.ops >= n
		c.crashAt = 0
		c.check()
		if t.Failed() {
			t.Fatalf("with a crash at step %d", n)
		}
		if !crashed {
			if n < 30 {
				t.Fatalf("the scenario has only %d steps, want at least 30", n)
			}
			t.Logf("%d steps", n-1)
			return
		}
	}
}
