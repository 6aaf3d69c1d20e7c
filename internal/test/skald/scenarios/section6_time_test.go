package scenarios

import (
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
)

// A stored message lives for 7 days. Namespaces do as well, so the agent reconnects in between.
func TestSection6_MessageTTL(t *testing.T) {
	for _, c := range []struct {
		name string
		wait time.Duration
		want bool
	}{
		{"6d23h", 7*bubble.Day - time.Hour, true},
		{"one second before", 7*bubble.Day - time.Second, true},
		{"7d", 7 * bubble.Day, false},
		{"8d", 8 * bubble.Day, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(1)
				old := w.messages(2, 100)
				for _, m := range old {
					agent.post(h.phones[0], m)
				}
				agent.close()
				w.Sleep(3 * bubble.Day)
				agent = h.agent.connect()
				fresh := w.message(100)
				agent.post(h.phones[0], fresh)
				agent.close()
				w.Sleep(c.wait - 3*bubble.Day)
				phone := h.phones[0].connect()
				if c.want {
					phone.WantMessages(h.agent, old...)
				}
				phone.WantMessages(h.agent, fresh)
				phone.wantNothing()
			})
		})
	}
}

// A mailbox that is full of expired messages is not full.
func TestSection6_ExpiredMessagesMakeRoom(t *testing.T) {
	shortform.Skip(t)
	inShortDays(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		for i := range 200 {
			if i > 0 && i%60 == 0 {
				w.Sleep(time.Minute) // the budget of the connection
			}
			agent.post(h.phones[0], w.message(10))
		}
		agent.wantNothing()
		w.Sleep(time.Minute)
		agent.post(h.phones[0], w.message(10))
		agent.WantError("queue_full")

		w.Sleep(7*shortDay - 4*time.Minute) // the oldest 60 have expired, the others not
		ms := w.messages(60, 10)
		for _, m := range ms {
			agent.post(h.phones[0], m)
		}
		agent.wantNothing()
		w.Sleep(time.Minute) // and 60 more
		agent.post(h.phones[0], w.message(10))
		agent.wantNothing()

		w.Sleep(6 * shortDay)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		phone.WantMessages(h.agent, ms...)
		phone.want("the last message")
		phone.wantNothing()
	})
}

// An expired message causes no push when its phone connects and leaves again.
func TestSection6_NoPushForExpiredMessages(t *testing.T) {
	inShortDays(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		agent.post(h.phones[0], w.message(10))
		w.Pushes.Take()
		w.Sleep(7*shortDay + time.Minute)
		phone := h.phones[0].connect()
		phone.wantNothing()
		phone.close()
		w.Sleep(time.Hour)
		if got := w.Pushes.Take(); len(got) != 0 {
			t.Errorf("got %d pushes for an empty mailbox, want none", len(got))
		}
	})
}

// Stored messages that are posted to a dead connection stay in the mailbox, and are later delivered
// in order. The phone is woken ten seconds after the first message, and again for what came after
// it when the connection is closed.
func TestSection6_VanishedPhone(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		before := w.message(100)
		agent.post(h.phones[0], before)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		phone.WantMessages(h.agent, before)
		w.Sleep(45 * time.Second)
		phone.vanish()
		w.Pushes.Take()
		w.Sleep(20 * time.Second)
		posted := w.messages(5, 100)
		for _, m := range posted {
			agent.post(h.phones[0], m)
		}
		live := w.message(100)
		live.Live = true
		agent.post(h.phones[0], live)
		agent.wantNothing()

		w.Sleep(80 * time.Second) // now at 145 s; its last pong was at 30 s
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d pushes to a phone that does not answer, want 1", len(got))
		}
		w.Sleep(10 * time.Second)
		agent.WantOffline(h.phones[0])
		got := w.Pushes.Take()
		if len(got) != 1 {
			t.Fatalf("%d pushes when the connection was closed, want 1", len(got))
		}
		if got[0].Token != h.phones[0].Token {
			t.Error("the push went to another token, want that of the vanished phone")
		}
		after := w.messages(3, 100)
		for _, m := range after {
			agent.post(h.phones[0], m)
		}
		if got := w.Pushes.Take(); len(got) != len(after) {
			t.Errorf("%d pushes for %d messages, want one each", len(got), len(after))
		}

		w.Sleep(time.Hour)
		again := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		again.WantMessages(h.agent, append(posted, after...)...)
		again.wantNothing()
		again.close()
		again = h.phones[0].connect()
		again.wantNothing()
	})
}

// The phone is back before the dead connection is noticed, woken by the push after ten seconds: it
// gets what was posted to the dead connection, and no other push is needed.
func TestSection6_VanishedPhoneComesBackFirst(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		old := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		w.Sleep(10 * time.Second)
		old.vanish()
		ms := w.messages(4, 100)
		for _, m := range ms[:3] {
			agent.post(h.phones[0], m)
		}
		w.Sleep(20 * time.Second)
		again := h.phones[0].connect()
		agent.post(h.phones[0], ms[3])
		again.WantMessages(h.agent, ms...)
		w.Sleep(10 * time.Minute)
		again.wantNothing()
		agent.wantNothing()
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d pushes, want 1", len(got))
		}
	})
}

// A long mailbox, 200 messages of 60 KB, drains to a phone on a slow line, which
// is alive all the time and so neither idle nor too slow. Messages that are sent
// meanwhile come after it.
func TestSection6_DrainToASlowReader(t *testing.T) {
	for _, c := range []struct {
		name string
		pace pace
	}{
		{"32 KB/s", pace{64 << 10, 2 * time.Second}},
		{"12 KB/s", pace{12 << 10, time.Second}},
		{"8 KB/s", pace{8 << 10, time.Second}}, // a mobile contract whose volume is used up
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(1)
				ms := w.messages(200, 60_000)
				for i, m := range ms {
					if i > 0 && i%60 == 0 {
						w.Sleep(time.Minute)
					}
					agent.post(h.phones[0], m)
				}
				agent.wantNothing()
				phone := h.phones[0].connect(dialOptions{pace: c.pace})
				agent.WantOnline(h.phones[0])

				total := time.Duration(200*60_000/c.pace.bytes) * c.pace.pause
				w.Sleep(total / 2)
				late := w.message(100)
				late.Live = true
				agent.post(h.phones[0], late)
				w.Sleep(total)
				phone.WantMessages(h.agent, append(ms, late)...)
				phone.wantNothing()
				agent.wantNothing()
				phone.close()
				again := h.phones[0].connect()
				again.wantNothing()
			})
		})
	}
}

// A phone that goes away in the middle of a long drain gets the rest the next
// time, and perhaps some of it twice, but in order and with nothing left out.
func TestSection6_DrainIsInterrupted(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		ms := w.messages(60, 60_000)
		for _, m := range ms {
			agent.post(h.phones[0], m)
		}
		agent.close()
		next := 0 // first message that has not been seen
		for tries := 0; next < len(ms) && tries < 20; tries++ {
			phone := h.phones[0].connect(dialOptions{pace: pace{64 << 10, time.Second}})
			w.Sleep(10 * time.Second)
			phone.Drop()
			// A connection may begin with messages that were already seen, but must continue without a gap.
			for first := true; ; first = false {
				a := phone.next()
				if a == nil {
					break
				}
				at := find(ms, a.frame.GetMessage().GetCiphertext())
				if at < 0 || (first && at > next) || (!first && at != next) {
					t.Fatalf("got message %d, want %d", at, next)
				}
				next = at + 1
			}
			w.Settle()
		}
		if next != len(ms) {
			t.Errorf("got %d messages of %d", next, len(ms))
		}
	})
}

func find(ms []rawpeer.Content, ciphertext []byte) int {
	for i, m := range ms {
		if string(m.Ciphertext) == string(ciphertext) {
			return i
		}
	}
	return -1
}
