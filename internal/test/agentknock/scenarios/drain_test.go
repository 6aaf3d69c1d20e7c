package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/standalone"
)

// A device reconnects to a backlog of 8 MB, although the server buffers only 2 MiB. The relay must
// pace the delivery, so that the device gets everything in order and is not closed as a slow reader. A
// request that arrives meanwhile follows the backlog.
func TestKnockDrainIsPaced(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		c := device.dial(m)
		big := `"` + strings.Repeat("x", 100_000) + `"`
		var ids []string
		for i := range 60 {
			id := newID()
			ids = append(ids, id)
			c.send(message(m.ID, id, knockpeer.Request, big))
			c.want(knockpeer.Ack)
			if i%3 == 0 {
				c.send(message(m.ID, id, knockpeer.Completion, big))
				c.want(knockpeer.Ack)
			}
		}
		var got []string
		var late string
		conn, err := device.peer.Dial(w.stepContext(), knockpeer.Options{})
		deviceConn = device.wrapConn("device", conn, err)
		for {
			f := deviceConn.next()
			if f.Type == knockpeer.CaughtUp {
				break
			}
			if f.Type == knockpeer.Message {
				got = append(got, f.RequestID+" "+f.Kind)
			}
			if len(got) == 5 && late == "" {
				late = newID()
				c.send(message(m.ID, late, knockpeer.Request, big))
			}
			if f.Type == knockpeer.Message {
				deviceConn.send(ack(m.ID, f.RequestID, f.Kind))
			}
		}
		var want []string
		for i, id := range ids {
			want = append(want, id+" request")
			if i%3 == 0 {
				want = append(want, id+" completion")
			}
		}
		if len(got) == len(want)+1 {
			want = append(want, late+" request") // it was accepted before the end
		} else {
			deviceConn.wantMessage(late, knockpeer.Request)
		}
		if !slices.Equal(got, want) {
			w.T.Errorf("the device is sent\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		deviceConn.wantNothing()
	}, func(c *standalone.Config) {
		c.MaxBuffered = 2 << 20
		withLimits(func(l *agentknock.Limits) {
			l.ClientExchangesPerMinute = 0
			l.ClientStoredBytes = 0
			l.DeviceStoredBytes = 0
		})(c)
	})
}

// Flow control stops after 24 messages to a device that acknowledges none, even if it answers pings.
func TestKnockDrainWaits(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		c := device.dial(m)
		for i := range 200 {
			c.send(message(m.ID, newID(), knockpeer.Request, fmt.Sprint(i)))
			c.want(knockpeer.Ack)
		}
		conn, err := device.peer.Dial(w.stepContext(), knockpeer.Options{})
		deviceConn = device.wrapConn("device", conn, err)
		deviceConn.want(knockpeer.PushRegistration)
		w.Sleep(50 * time.Second)
		if n := len(deviceConn.Waiting()); n != 24 {
			w.T.Errorf("a device that acks nothing is sent %d messages, want 24", n)
		}
	}, withLimits(func(l *agentknock.Limits) {
		l.ClientExchangesPerMinute = 0
		l.ClientOpenExchanges = 0
		l.DeviceExchangesPerMinute = 0
	}))
}

// Suspending a client closes its connections and keeps its exchanges. Revoking it ends them.
func TestKnockClientStates(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c, c2 := device.dial(m), device.dial(m)
		a, b := newID(), newID()
		for _, id := range []string{a, b} {
			c.publish(m.ID, id)
			deviceConn.wantMessage(id, knockpeer.Request)
		}
		deviceConn.send(ack(m.ID, a, knockpeer.Request))
		c.want(knockpeer.Receipt)
		set := func(state string) {
			w.T.Helper()
			deviceConn.send(knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: m.ID, State: state})
			if f := deviceConn.want(knockpeer.ClientState); f.State != state {
				w.T.Fatalf("the device is sent %s, want the state %s", f, state)
			}
		}
		set("suspended")
		c.wantClosed(4002)
		c2.wantClosed(4002)
		deviceConn.send(message(m.ID, a, knockpeer.Response, `"kept"`))
		deviceConn.want(knockpeer.Ack)
		set("active")
		w.Sleep(time.Minute) // no delayed job may close the new connection
		c = device.dial(m)
		w.Sleep(time.Minute)
		c.send(resume(m.ID, a))
		c.wantState(a, "open delivered accepted absent")
		c.wantMessage(a, knockpeer.Response)
		set("revoked")
		c.wantClosed(4003)
		set("revoked")
		deviceConn.send(knockpeer.Frame{Type: knockpeer.Resume, ClientID: m.ID, RequestID: a})
		deviceConn.wantState(a, "expired delivered discarded absent")
		deviceConn.send(knockpeer.Frame{Type: knockpeer.Resume, ClientID: m.ID, RequestID: b})
		deviceConn.wantState(b, "expired discarded absent absent")
		if _, waited := device.open(); len(waited) != 0 {
			w.T.Errorf("the device is sent %v, want nothing", waited)
		}
	})
}

// A device's new connection replaces the old one, and receives the unacknowledged request again.
func TestKnockNewestDeviceWins(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		id := newID()
		c.publish(m.ID, id)
		deviceConn.wantMessage(id, knockpeer.Request)
		newer, waited := device.open()
		deviceConn.wantClosed(1000)
		if len(waited) != 1 || waited[0].RequestID != id {
			w.T.Fatalf("the newer connection is sent %v, want the request %s", waited, id)
		}
		newer.send(ack(m.ID, id, knockpeer.Request))
		c.want(knockpeer.Receipt)
		next := newID()
		c.publish(m.ID, next)
		newer.wantMessage(next, knockpeer.Request)
	})
}
