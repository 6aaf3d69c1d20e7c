package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/util/shortform"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
)

// An exchange expires after a day without activity, and its state can be queried for another day. A
// client's resume counts as activity. wantState lists the states of the exchange, request, response
// and completion.
func TestKnockExpiry(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		quiet, active := newID(), newID()
		c.publish(m.ID, quiet)
		deviceConn.wantMessage(quiet, knockpeer.Request)
		c.publish(m.ID, active)
		deviceConn.wantMessage(active, knockpeer.Request)
		w.Sleep(bubble.Day - time.Minute)
		c = device.dial(m)
		deviceConn = device.reopen(deviceConn)
		c.send(resume(m.ID, active))
		c.wantState(active, "open accepted absent absent")
		deviceConn.wantMessage(active, knockpeer.Request) // the resume delivers the request again
		w.Sleep(2 * time.Minute)

		c.send(resume(m.ID, quiet))
		c.wantState(quiet, "expired discarded absent absent")
		c.send(resume(m.ID, active))
		c.wantState(active, "open accepted absent absent")
		// What has expired is not revived by anything.
		deviceConn.send(ack(m.ID, quiet, knockpeer.Request))
		deviceConn.send(message(m.ID, quiet, knockpeer.Response, `1`))
		deviceConn.want(knockpeer.Inactive)
		c.send(message(m.ID, quiet, knockpeer.Request, `2`))
		c.want(knockpeer.Inactive)
		c.send(message(m.ID, quiet, knockpeer.Completion, `3`))
		c.want(knockpeer.Ack)
		c.send(resume(m.ID, quiet))
		c.wantState(quiet, "expired discarded absent discarded")
		deviceConn.wantNothing()
		if _, waited := device.open(); len(waited) != 1 || waited[0].RequestID != active {
			w.T.Errorf("the device is sent %v, want only the request %s", waited, active)
		}

		w.Sleep(bubble.Day)
		c = device.dial(m)
		c.send(resume(m.ID, quiet))
		c.want(knockpeer.Inactive)
		// The relay has deleted the exchange, and refuses its id because the timestamp in it is too
		// old.
		c.send(message(m.ID, quiet, knockpeer.Request, `2`))
		c.wantError("INVALID_REQUEST_ID")
		w.Sleep(bubble.Day)
		c = device.dial(m)
		c.send(resume(m.ID, active))
		c.want(knockpeer.Inactive)
	})
}

// reopen connects the device again and acknowledges nothing.
func (device *testDevice) reopen(deviceConn *peerConn) *peerConn {
	device.w.T.Helper()
	deviceConn.Drop()
	deviceConn, _ = device.open()
	return deviceConn
}

// A used request id cannot start a new exchange, even if exchanges are kept for much less time than an
// id is valid.
func TestKnockIDsStayUsed(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		settled := newID()
		expired := newID()
		never := newID()
		c.publish(m.ID, settled)
		deviceConn.wantMessage(settled, knockpeer.Request)
		deviceConn.send(ack(m.ID, settled, knockpeer.Request))
		c.want(knockpeer.Receipt)
		c.send(message(m.ID, settled, knockpeer.Completion, `1`))
		c.want(knockpeer.Ack)
		deviceConn.wantMessage(settled, knockpeer.Completion)
		deviceConn.send(ack(m.ID, settled, knockpeer.Completion))
		c.want(knockpeer.Receipt)
		c.publish(m.ID, expired)
		deviceConn.wantMessage(expired, knockpeer.Request)
		c.send(message(m.ID, never, knockpeer.Completion, `1`))
		c.want(knockpeer.Ack)
		for range 20 {
			w.Sleep(time.Hour)
			c = device.dial(m)
			for _, id := range []string{settled, expired, never} {
				c.send(message(m.ID, id, knockpeer.Request, `2`))
				if f := c.want(knockpeer.Inactive); f.Kind != "" {
					w.T.Fatalf("the client is told %s, want the whole exchange to be inactive", f)
				}
			}
			c.Close()
		}
		if _, waited := device.open(); len(waited) != 0 {
			w.T.Errorf("the device is sent %v, want nothing", waited)
		}
	}, withLimits(func(l *agentknock.Limits) {
		l.ExchangeTTL = time.Minute
		l.RecoveryTTL = time.Minute
	}))
}

// An admitted attempt can be resumed for an hour, unless the device turns pairing off or moves.
func TestKnockPairingAttempt(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device := w.newDevice()
		deviceConn, _ := device.open()
		m := knockpeer.NewClient(device.relay, device.addr, time.Now())
		dial := func() (*peerConn, *knockpeer.Refusal) {
			c, err := m.DialPairing(w.stepContext(), knockpeer.Options{})
			if refusal, ok := errors.AsType[*knockpeer.Refusal](err); ok {
				return nil, refusal
			}
			return device.wrapConn("pairing client", c, err), nil
		}
		c, refusal := dial()
		if refusal != nil {
			w.T.Fatal(refusal)
		}
		c.Close()
		w.Sleep(59 * time.Minute)
		c, refusal = dial()
		if refusal != nil {
			w.T.Fatalf("DialPairing within the hour = %v, want success", refusal)
		}
		c.Close()
		w.must(device.peer.SetAddress(w.stepContext(), strings.Repeat("ab", 16)))
		_, refusal = dial()
		if refusal == nil || refusal.Status != 404 {
			w.T.Errorf("DialPairing at the old address = %v, want 404", refusal)
		}
		w.must(device.peer.SetPairing(w.stepContext(), false))
		m.AddressID = strings.Repeat("ab", 16)
		_, refusal = dial()
		if refusal == nil || refusal.Status != 409 {
			w.T.Errorf("DialPairing with the same id at the new address = %v, want 409", refusal)
		}
		w.Sleep(time.Minute + time.Second)
		_, refusal = dial()
		if refusal == nil || refusal.Status != 403 {
			w.T.Errorf("DialPairing while pairing is off = %v, want 403", refusal)
		}
		w.must(device.peer.SetPairing(w.stepContext(), true))
		c, refusal = dial()
		if refusal != nil {
			w.T.Fatal(refusal)
		}
		c.publish(m.ID, m.ID)
		if f := deviceConn.wantMessage(m.ID, knockpeer.Request); f.AddressID != m.AddressID {
			w.T.Errorf("the device is told of the address %q, want %q", f.AddressID, m.AddressID)
		}
		w.Sleep(bubble.Day + time.Hour)
		m = knockpeer.NewClient(device.relay, m.AddressID, time.Now().Add(-bubble.Day-time.Minute))
		_, refusal = dial()
		if refusal == nil || refusal.Status != 400 || refusal.Code != "INVALID_REQUEST_ID" {
			w.T.Errorf("DialPairing with an old id = %v, want 400 INVALID_REQUEST_ID", refusal)
		}
	})
}

// The limits of a client and of a device refuse new exchanges, and recover with time.
func TestKnockLimits(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		other := device.client(deviceConn)
		w.Sleep(time.Minute)
		c, oc := device.dial(m), device.dial(other)
		begin := func(e *peerConn, m *knockpeer.Client, code string) (f knockpeer.Frame) {
			w.T.Helper()
			id := newID()
			if code == "" {
				e.publish(m.ID, id)
				return f
			}
			e.send(message(m.ID, id, knockpeer.Request, `{}`))
			f = e.wantError(code)
			if !f.Retryable || f.RetryAfter <= 0 || f.RequestID != id || f.Kind != knockpeer.Request {
				w.T.Errorf("the refusal is %s, want a retry delay for the request %s", f, id)
			}
			return f
		}
		for range 3 {
			begin(c, m, "")
		}
		w.Sleep(10 * time.Second)
		if f := begin(c, m, "RATE_LIMITED"); f.RetryAfter != 50*time.Second {
			w.T.Errorf("the retry delay is %v, want 50s", f.RetryAfter)
		}
		begin(oc, other, "")             // another client
		begin(oc, other, "RATE_LIMITED") // but the same device
		w.Sleep(50 * time.Second)
		begin(c, m, "")
		begin(c, m, "CAPACITY_EXCEEDED") // four are open
		w.Sleep(time.Minute)
		begin(oc, other, "")
		begin(oc, other, "CAPACITY_EXCEEDED") // six of the device
		// Expired exchanges stop counting, even if nothing has accessed them since.
		w.Sleep(bubble.Day)
		c = device.dial(m)
		oc = device.dial(other)
		begin(c, m, "")
		begin(oc, other, "")
	}, withLimits(func(l *agentknock.Limits) {
		l.ClientExchangesPerMinute = 3
		l.DeviceExchangesPerMinute = 4
		l.ClientOpenExchanges = 4
		l.DeviceOpenExchanges = 6
	}))
}

// Bytes that wait are limited in both directions, and are free again when they are
// delivered.
func TestKnockStoredBytes(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		payload := `"` + strings.Repeat("x", 598) + `"`
		a, b := newID(), newID()
		c.send(message(m.ID, a, knockpeer.Request, payload))
		c.want(knockpeer.Ack)
		deviceConn.wantMessage(a, knockpeer.Request)
		c.send(message(m.ID, b, knockpeer.Request, payload))
		c.wantError("CAPACITY_EXCEEDED")
		deviceConn.send(ack(m.ID, a, knockpeer.Request))
		c.want(knockpeer.Receipt)
		c.send(message(m.ID, b, knockpeer.Request, payload))
		c.want(knockpeer.Ack)
		deviceConn.wantMessage(b, knockpeer.Request)
		deviceConn.send(message(m.ID, a, knockpeer.Response, payload))
		if f := deviceConn.wantError("CAPACITY_EXCEEDED"); !f.Retryable || f.RequestID != a || f.Kind != knockpeer.Response {
			w.T.Errorf("the device is told %s, want a retryable error about its response", f)
		}
		// An answer to b takes the place of its request.
		deviceConn.send(message(m.ID, b, knockpeer.Response, payload))
		deviceConn.want(knockpeer.Ack)
		c.want(knockpeer.Receipt)
		c.wantMessage(b, knockpeer.Response)
		c.send(message(m.ID, b, knockpeer.Completion, payload)) // and the completion replaces the answer
		c.want(knockpeer.Ack)
		deviceConn.wantMessage(b, knockpeer.Completion)
	}, withLimits(func(l *agentknock.Limits) { l.ClientStoredBytes = 1000 }))
}

// A peer that sends too many frames is closed with 1013.
func TestKnockFlood(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, _, m := w.pair()
		c := device.dial(m)
		for range 10 {
			c.send(resume(m.ID, newID()))
			c.want(knockpeer.Inactive)
		}
		c.send(resume(m.ID, newID()))
		if f := c.wantError("RATE_LIMITED"); !f.Retryable || f.RequestID != "" {
			w.T.Errorf("the client is told %s, want a retryable error without a request id", f)
		}
		c.wantClosed(1013)
	}, withLimits(func(l *agentknock.Limits) { l.FramesPerMinute = 10 }))
}

// Deleting a device closes all sockets and leaves none of its items in the database.
func TestKnockDelete(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		c, c2 := device.dial(m), device.dial(m)
		for i := range 3 {
			c.send(message(m.ID, newID(), knockpeer.Request, fmt.Sprint(i)))
			c.want(knockpeer.Ack)
			deviceConn.want(knockpeer.Message)
		}
		w.must(device.peer.Delete(w.stepContext()))
		deviceConn.wantClosed(1000)
		c.wantClosed(4003)
		c2.wantClosed(4003)
		if _, err := device.peer.Post(w.stepContext(), "/push", map[string]string{"fid": "x"}); err == nil {
			w.T.Error("a device that was deleted registers")
		}
		w.Sleep(bubble.Day + time.Minute) // until pairing attempts and delayed jobs have expired
		w.Shutdown(0)
		for _, key := range w.Stored() {
			if strings.Contains(key, device.peer.ID) || strings.Contains(key, device.addr) || strings.Contains(key, m.ID) {
				w.T.Errorf("the item %s remains after the deletion", key)
			}
		}
	})
}
