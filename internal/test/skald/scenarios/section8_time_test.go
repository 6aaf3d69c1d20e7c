package scenarios

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// The relay pings every 30 s.
func TestSection8_PingEvery30s(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		agent := h.agent.connect()
		start := time.Now()
		w.Sleep(10 * time.Minute)
		agent.wantNothing()
		agent.mu.Lock()
		defer agent.mu.Unlock()
		if len(agent.pings) != 20 {
			t.Errorf("%d pings in 10 minutes, want 20", len(agent.pings))
		}
		for i, at := range agent.pings {
			want := start.Add(time.Duration(i+1) * 30 * time.Second)
			if d := at.Sub(want); d < 0 || d > time.Second {
				t.Errorf("ping %d came %v after its due time, want 0 to 1s", i+1, d)
			}
		}
	})
}

// A peer that never answers is closed after 120 s; one that answers stays.
func TestSection8_IdleTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		phone.mode.Store(unresponsive)
		start := time.Now()
		w.Sleep(119 * time.Second)
		phone.wantNothing()
		w.Sleep(2 * time.Second)
		if d := phone.wantEnd(gateway.CloseGoingAway).at.Sub(start); d < 120*time.Second || d > 121*time.Second {
			t.Errorf("the idle connection was closed after %v, want 120s to 121s", d)
		}
		phone.mu.Lock()
		if n := len(phone.pings); n < 3 || n > 4 {
			t.Errorf("the phone got %d pings before the close, want 3 or 4", n)
		}
		phone.mu.Unlock()

		w.Sleep(12 * time.Hour)
		agent.WantOffline(h.phones[0])
		agent.wantNothing()
	})
}

// A peer that sends frames need not answer pings.
func TestSection8_FramesKeepAlive(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		agent := h.agent.connect()
		agent.mode.Store(unresponsive)
		for range 20 {
			w.Sleep(119 * time.Second)
			agent.AskPresence()
		}
		w.Sleep(121 * time.Second)
		agent.wantEnd(gateway.CloseGoingAway)
	})
}

// A peer that reads slowly is not silent: pongs come late, behind what it has to
// read first, but it takes what it is sent all the time.
func TestSection8_SlowReaderIsNotSilent(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0].connect(dialOptions{pace: pace{16 << 10, time.Second}})
		agent.WantOnline(h.phones[0])
		ms := w.messages(7, 500_000)
		for i := range ms {
			ms[i].Live = true
			agent.post(h.phones[0], ms[i])
		}
		agent.wantNothing()
		w.Sleep(7 * 500_000 / (16 << 10) * time.Second)
		phone.WantMessages(h.agent, ms...)
		w.Sleep(time.Hour)
		phone.wantNothing()
		agent.wantNothing()
	})
}
