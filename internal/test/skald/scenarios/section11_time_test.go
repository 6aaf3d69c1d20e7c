package scenarios

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/gateway"
	"blindpost/shared/standalone"
)

// abandoned returns a namespace that everybody has left just now: one phone that is authorised,
// with a message in its mailbox, one that is pending, and an open pairing window.
func (w *world) abandoned() (h *namespace, left time.Time) {
	w.T.Helper()
	h, agent := w.namespaceWith(1)
	pending := h.phone()
	p := pending.dialPairing(h.openWindow(agent, 0, 300))
	p.WantAuthOk(h.ns)
	p.close()
	agent.WantClientPaired(pending)
	h.openWindow(agent, 600, 600)
	agent.post(h.phones[0], w.message(100))
	w.Sleep(777 * time.Millisecond)
	phone := h.phones[0].connect(dialOptions{mode: unresponsive}) // so that the message stays
	phone.want("the message")
	agent.WantOnline(h.phones[0])
	agent.close()
	phone.WantOffline(h.agent)
	w.Sleep(time.Hour)
	phone = h.phones[0].connect(dialOptions{mode: unresponsive})
	phone.want("the message")
	phone.Drop()
	w.Settle()
	return h, time.Now()
}

// sleepUntil advances the time while the relay runs, with or without its sweeper.
func (w *world) sleepUntil(at time.Time, sweeps bool) {
	if sweeps {
		w.Sleep(time.Until(at))
		return
	}
	w.Node.StopSweep()
	for time.Now().Before(at) {
		if err := w.Node.Relay.Beat(w.T.Context()); err != nil {
			w.T.Fatal(err)
		}
		w.Sleep(min(10*time.Minute, time.Until(at)))
	}
}

// A namespace without any connection lives for 7 days after the last one, to the
// millisecond, whether or not the sweeper runs.
func TestSection11_NamespaceExpires(t *testing.T) {
	for _, sweeps := range []bool{true, false} {
		name := map[bool]string{true: "with the sweeper", false: "without"}[sweeps]
		t.Run(name+", one millisecond before", func(t *testing.T) {
			inShortDays(t, func(t *testing.T, w *world) {
				h, left := w.abandoned()
				w.sleepUntil(left.Add(7*shortDay-time.Millisecond), sweeps)
				phone := h.phones[0].connect()
				phone.wantNothing() // the message is older, and has expired by itself
				agent := h.agent.connect()
				agent.want("ClientPaired for the one that is pending")
				phone.WantOnline(h.agent)
				m := w.message(10)
				agent.post(h.phones[0], m)
				phone.WantMessages(h.agent, m)
			})
		})
		for _, late := range []time.Duration{0, time.Second, 90 * time.Second, 30 * shortDay} {
			t.Run(name+", 7 days and "+late.String(), func(t *testing.T) {
				inShortDays(t, func(t *testing.T, w *world) {
					h, left := w.abandoned()
					w.sleepUntil(left.Add(7*shortDay+late), sweeps)
					phone := h.phones[0]
					phone.authenticate().wantRefusal("not_found")
					h.phone().dialPairing(rawpeer.Random(32)).wantRefusal("not_found")

					// The agent begins from scratch: nobody is paired or pending.
					agent := h.agent.connect()
					agent.wantNothing()
					phone.authenticate().wantRefusal("unauthorized")
					if online := agent.whoIsOnline(); len(online) != 1 || !online[string(h.agent.Pub)] {
						t.Errorf("%d are online, want only the agent", len(online))
					}
					agent.post(phone, w.message(10))
					agent.WantError("not_found")
					h.phones = nil
					h.authorize(agent)
					h.pair(agent, phone)
					p := phone.connect()
					agent.WantOnline(phone)
					p.wantNothing() // the old mailbox is gone
					m := w.message(10)
					agent.post(phone, m)
					p.WantMessages(h.agent, m)
				})
			})
		}
	}
}

// The sweeper leaves nothing of an expired namespace: members, push tokens, mailboxes, windows.
func TestSection11_NothingIsLeft(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		_, left := w.abandoned()
		w.Sleep(time.Until(left.Add(7 * bubble.Day).Add(2 * time.Minute)))
		if n := w.Node.Memory().Len(); n != 0 {
			t.Errorf("%d items are in memory, want none", n)
		}
		w.Shutdown(0)
		for _, key := range w.Stored() {
			t.Errorf("the item %.40q is still stored, want it deleted", key)
		}
	}, keepMessages)
}

// keepMessages lets messages live longer than namespaces, so that they do not go
// by themselves.
func keepMessages(c *standalone.Config) { c.Limits.Relay.MessageTTL = 30 * bubble.Day }

// If the agent returns before the sweeper has run, only the items of its new namespace remain.
func TestSection11_NothingIsLeftOfTheLifeBefore(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, left := w.abandoned()
		w.Sleep(time.Until(left.Add(7*bubble.Day - time.Second)))
		w.Node.StopSweep() // its heartbeat stops too
		w.Sleep(time.Second)
		agent := h.agent.connect()
		agent.close()
		if err := w.Node.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.Shutdown(0)
		var kinds []string
		for _, key := range w.Stored() {
			key = strings.ReplaceAll(key, h.agent.id(), "AGENT")
			key = strings.ReplaceAll(key, h.ns.Hex(), "NS")
			if strings.HasPrefix(key, "due ") {
				key = "due"
			}
			kinds = append(kinds, key)
		}
		if got, want := strings.Join(kinds, ", "), "due, g/skald/NS m/AGENT, g/skald/NS x/root"; got != want {
			t.Errorf("stored is %s, want %s", got, want)
		}
	}, keepMessages)
}

// As long as somebody is connected, whoever it is, the 7 days do not begin.
func TestSection11_ConnectedIsNotIdle(t *testing.T) {
	for _, who := range []string{"client", "agent"} {
		t.Run(who, func(t *testing.T) {
			inShortDays(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(2)
				away := h.phones[1]
				if who == "client" {
					agent.close()
					agent = h.phones[0].connect()
				}
				w.Sleep(8 * shortDay)
				away.connect().close()
				agent.WantOnline(away)
				agent.WantOffline(away)
				w.Sleep(time.Hour)
				agent.wantNothing()
				agent.close()
				w.Sleep(7*shortDay - time.Second)
				away.connect().close() // starts them again
				w.Sleep(7*shortDay - time.Second)
				away.connect().close()
				w.Sleep(7 * shortDay)
				away.authenticate().wantRefusal("not_found")
			})
		})
	}
}

// Refused attempts do not keep a namespace alive.
func TestSection11_RefusedAttemptsDoNotCount(t *testing.T) {
	inShortDays(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		newcomer := h.member("stranger")
		agent.close()
		left := time.Now()
		for range 6 {
			w.Sleep(shortDay)
			newcomer.authenticate().wantRefusal("unauthorized")
			newcomer.dialPairing(rawpeer.Random(32)).wantRefusal("pairing_closed")
		}
		w.Sleep(time.Until(left.Add(7 * shortDay)))
		h.phones[0].authenticate().wantRefusal("not_found")
	})
}

// A restart ends all connections, but does not reset a namespace's idle time.
func TestSection11_RestartDoesNotCount(t *testing.T) {
	inShortDays(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		w.Sleep(2 * shortDay)
		w.Restart()
		agent.wantEnd(gateway.CloseGoingAway)
		w.Sleep(4 * shortDay)
		w.Restart()
		w.Sleep(3*shortDay - time.Second)
		h.phones[0].connect().close()
		w.Sleep(3 * shortDay)
		w.Restart()
		w.Sleep(4 * shortDay)
		h.phones[0].authenticate().wantRefusal("not_found")
		w.Sleep(2 * time.Minute)
		w.Shutdown(0)
		if got := w.Stored(); len(got) != 0 {
			t.Errorf("%d items are left, want none", len(got))
		}
	})
}
