package scenarios

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/push"
	"blindpost/shared/standalone"
)

// A wake is a push without content that makes the Android app connect. A device is silent if its
// connection is still open but its network drops all data.

const wakePayload = `{"fcmV1Message":{"message":{"data":{"type":"wake"},"android":{"priority":"high"}}}}`

func (device *testDevice) wantPushes(n int) {
	device.w.T.Helper()
	got := device.w.Pushes.Take()
	if len(got) != n {
		device.w.T.Fatalf("%d pushes, want %d", len(got), n)
	}
	for _, p := range got {
		if string(p.Payload) != wakePayload || p.Platform != push.Android || p.Kind != push.Wake || p.Token != "the-fid-of-the-phone" {
			device.w.T.Errorf("a push to %q is %s, a %v, want an Android wake to the device's token", p.Token, p.Payload, p)
		}
	}
}

// sleeping is a device that went to sleep, with a client that is connected.
func (w *world) sleeping() (*testDevice, *knockpeer.Client, *peerConn) {
	w.T.Helper()
	device, deviceConn, m := w.pair()
	w.Secrets.Add("a token", []byte("the-fid-of-the-phone"))
	w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
	deviceConn.Close()
	w.Settle()
	return device, m, device.dial(m)
}

// Messages for an offline device wake it, and a burst of them shares one push.
func TestKnockWake(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, m, c := w.sleeping()
		device.wantPushes(0)
		for range 20 {
			c.publish(m.ID, newID())
		}
		device.wantPushes(1)
		// A second push follows, because the first may have been lost.
		w.Sleep(29 * time.Second)
		device.wantPushes(0)
		w.Sleep(time.Second)
		device.wantPushes(1)
		w.Sleep(time.Hour)
		device.wantPushes(0)
		// A later message causes a new push.
		c = device.dial(m)
		c.publish(m.ID, newID())
		device.wantPushes(1)
		_, waited := device.open()
		if len(waited) != 21 {
			w.T.Errorf("%d messages waited, want 21", len(waited))
		}
		w.Sleep(time.Minute)
		device.wantPushes(0)
	})
}

// A device that is connected is not woken, and one that loses its connection with
// work that it has not acknowledged is.
func TestKnockWakeAfterLoss(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
		c := device.dial(m)
		id := newID()
		c.publish(m.ID, id)
		deviceConn.wantMessage(id, knockpeer.Request)
		device.wantPushes(0)
		deviceConn.Drop()
		w.Settle()
		device.wantPushes(1)
		deviceConn, waited := device.open()
		if len(waited) != 1 || waited[0].RequestID != id {
			w.T.Fatalf("the device is sent %v, want the request %s", waited, id)
		}
		deviceConn.send(ack(m.ID, id, knockpeer.Request))
		c.want(knockpeer.Receipt)
		deviceConn.Close()
		w.Sleep(time.Hour)
		device.wantPushes(0)
	})
}

// A provider that is slow or fails delays nobody, and is tried again.
func TestKnockWakeFails(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.Loud = true
		device, m, c := w.sleeping()
		w.Pushes.FailNext(bubble.ErrProvider, bubble.ErrProvider)
		w.Pushes.Delay.Store(int64(5 * time.Second))
		c.publish(m.ID, newID()) // within a second
		w.Sleep(20 * time.Second)
		if got := w.Pushes.Take(); len(got) != 3 || got[2].Err != nil {
			w.T.Errorf("%d pushes were tried, want 3 with the last one succeeding", len(got))
		}
		_ = device
	})
}

// A token that the provider knows no more is forgotten, and the device hears of it.
func TestKnockWakeTokenGone(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, m, c := w.sleeping()
		w.Pushes.FailNext(push.ErrTokenGone)
		c.publish(m.ID, newID())
		device.wantPushes(1)
		w.Sleep(time.Hour)
		c = device.dial(m)
		c.publish(m.ID, newID())
		device.wantPushes(0)
		conn, err := device.peer.Dial(w.stepContext(), knockpeer.Options{})
		deviceConn := device.wrapConn("device", conn, err)
		if f := deviceConn.want(knockpeer.PushRegistration); f.State != "invalid" {
			w.T.Errorf("the push registration is %s, want invalid", f.State)
		}
		w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
		conn, err = device.peer.Dial(w.stepContext(), knockpeer.Options{})
		deviceConn = device.wrapConn("device", conn, err)
		if f := deviceConn.want(knockpeer.PushRegistration); f.State != "registered" {
			w.T.Errorf("the push registration is %s, want registered", f.State)
		}
	})
}

// After kill -9 a device is woken for what waits: the job that was to do so has died.
func TestKnockWakeAfterCrash(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, m, c := w.sleeping()
		w.Pushes.FailNext(bubble.ErrProvider, bubble.ErrProvider, bubble.ErrProvider)
		id := newID()
		c.publish(m.ID, id)
		w.Settle()
		w.Crash()
		w.Pushes.FailNext()
		w.Pushes.Take()
		w.Open()
		if got := w.Pushes.Take(); len(got) == 0 {
			w.T.Error("no push was sent after the restart")
		}
		if _, waited := device.open(); len(waited) != 1 || waited[0].RequestID != id || !strings.Contains(string(waited[0].Payload), id) {
			w.T.Errorf("the device is sent %v, want the request %s", waited, id)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.WakeInterval = 0 })
}

// A device whose network has vanished is woken ten seconds after a message, once, and its
// connection stays open. When it reconnects it receives all waiting messages.
func TestKnockWakeOfASilentDevice(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		w.Secrets.Add("a token", []byte("the-fid-of-the-phone"))
		w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
		c := device.dial(m)
		// A device that answers pings gets no push, even while it has not acknowledged the message.
		first, second := newID(), newID()
		c.publish(m.ID, first)
		deviceConn.wantMessage(first, knockpeer.Request)
		w.Sleep(30 * time.Second)
		device.wantPushes(0)
		device.vanish()
		c.publish(m.ID, second)
		w.Sleep(10*time.Second - time.Millisecond)
		device.wantPushes(0)
		w.Sleep(10 * time.Millisecond)
		device.wantPushes(1)
		w.Sleep(time.Minute)
		device.wantPushes(0)
		c.send(resume(m.ID, second)) // the relay still takes it for connected
		c.wantState(second, "open accepted absent absent")
		w.Sleep(10 * time.Minute) // the connection times out, and the push has covered all messages
		device.wantPushes(0)
		deviceConn, waited := device.open()
		if len(waited) != 2 {
			w.T.Errorf("%d messages waited, want 2", len(waited))
		}
		deviceConn.Close()
	})
}

// A message that arrives after a silent device was woken causes another push when the connection times
// out, even if flow control held it back behind 24 unacknowledged messages.
func TestKnockWakeOfASilentDeviceThatGetsMore(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, _, m := w.pair()
		w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
		c := device.dial(m)
		device.vanish()
		for range 24 {
			c.publish(m.ID, newID())
		}
		w.Sleep(15 * time.Second)
		device.wantPushes(1)
		c.publish(m.ID, newID())
		w.Sleep(45 * time.Second)
		device.wantPushes(0)
		w.Sleep(10 * time.Minute)
		device.wantPushes(1)
	})
}

// A delayed wake for an offline device is still sent if the device has reconnected and then gone silent.
func TestKnockWakeOfADeviceThatIsSilentWhenItsTurnComes(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, m, c := w.sleeping()
		for range 2 {
			c.publish(m.ID, newID())
		}
		device.wantPushes(1) // and one is due in 30 s
		device.open()
		device.vanish()
		c.publish(m.ID, newID())
		w.Sleep(29 * time.Second)
		device.wantPushes(0)
		w.Sleep(2 * time.Second)
		device.wantPushes(1)
	})
}
