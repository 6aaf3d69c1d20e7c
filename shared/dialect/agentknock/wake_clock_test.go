package agentknock

import (
	"testing"
	"time"

	"blindpost/shared/relay"
)

// The job of a wake that waits dies with the process. The next process starts with a wrong clock,
// which is set right before the time of that wake.
func TestWakeAfterAStartWithAWrongClock(t *testing.T) {
	for _, wrong := range []time.Duration{-20 * time.Second, time.Minute} {
		p := newPhone(t, false)
		p.relay.SetLimits(relay.Limits{WakeInterval: 30 * time.Second})
		p.hangUp(p.conn)
		p.settle()
		p.asks(2)
		p.jobs, p.now = nil, p.now.Add(wrong)
		m, err := p.relay.GetMember(t.Context(), groupOf(stageDevice), deviceMember)
		if err == nil {
			_, err = p.knock.Recovered(t.Context(), m, true)
		}
		if err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.pushes, p.now = nil, p.now.Add(-wrong)
		p.asks(1)
		if p.later(time.Minute); len(p.pushes) != 1 {
			t.Errorf("the clock was wrong by %v: %d pushes", wrong, len(p.pushes))
		}
	}
}
