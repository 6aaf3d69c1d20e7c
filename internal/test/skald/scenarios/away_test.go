package scenarios

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/standalone"
)

// The relay is down for longer than the namespace TTL. That deletes no namespace, because nobody
// could connect. The TTL starts to run when the relay is back.
func TestAway_NamespacesOutliveTheRelay(t *testing.T) {
	for _, crash := range []bool{false, true} {
		for _, back := range []struct {
			after time.Duration
			there bool
		}{{0, true}, {2 * time.Hour, true}, {7*shortDay - time.Hour, true}, {7*shortDay + time.Hour, false}} {
			t.Run(fmt.Sprintf("crash %t, back after %v", crash, back.after), func(t *testing.T) {
				inShortDays(t, func(t *testing.T, w *world) {
					w.Loud = true
					h, agent := w.namespaceWith(1)
					phone := h.phones[0].connect()
					agent.WantOnline(h.phones[0])
					m := w.message(10)
					w.Sleep(time.Hour)
					phone.Drop()
					w.Settle()
					agent.WantOffline(h.phones[0])
					agent.post(h.phones[0], m)
					w.Settle()
					if crash {
						w.Crash()
					} else {
						w.Shutdown(0)
					}
					w.Sleep(8 * shortDay)
					w.Open()
					w.Sleep(back.after)
					if !back.there {
						h.phones[0].authenticate().wantRefusal("not_found")
						return
					}
					phone = h.phones[0].connect()
					phone.wantNothing() // the message has expired all the same
					h.agent.connect()
					phone.WantOnline(h.agent)
				})
			})
		}
	}
}

// A machine starts with its clock 30 days ahead, and a time server sets it right after some
// minutes, or hours. No namespace expires early because of that.
func TestAway_ClockAheadAtTheStart(t *testing.T) {
	const ahead = 30 * shortDay
	for _, right := range []time.Duration{10 * time.Second, 10 * time.Minute, 5 * time.Hour} {
		for _, back := range []struct {
			after time.Duration
			there bool
		}{{time.Hour, true}, {6 * shortDay, true}, {8 * shortDay, false}} {
			t.Run(fmt.Sprintf("right after %v, back after %v", right, back.after), func(t *testing.T) {
				var skew atomic.Int64
				inShortDays(t, func(t *testing.T, w *world) {
					w.Loud = true
					h, agent := w.namespaceWith(1)
					h.phones[0].connect()
					agent.WantOnline(h.phones[0])
					w.Sleep(time.Hour)
					w.Shutdown(0)
					skew.Store(int64(ahead))
					w.Open()
					w.Sleep(right)
					skew.Store(0)
					w.Sleep(back.after)
					if !back.there {
						h.phones[0].authenticate().wantRefusal("not_found")
						return
					}
					phone := h.phones[0].connect()
					h.agent.connect()
					phone.WantOnline(h.agent)
				}, func(c *standalone.Config) {
					c.Now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
				})
			})
		}
	}
}
