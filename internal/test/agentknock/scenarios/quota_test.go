package scenarios

import (
	"errors"
	"fmt"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/relay/admin"
)

func (w *world) wantOverQuota(_ *knockpeer.Conn, err error) {
	w.T.Helper()
	if refusal, ok := errors.AsType[*knockpeer.Refusal](err); !ok || refusal.Status != 429 || refusal.Header.Get("Retry-After") != "30" {
		w.T.Fatalf("the upgrade is answered with %v, want 429 and a time to wait", err)
	}
}

// dialPairing opens a connection for a pairing.
func (device *testDevice) dialPairing() (*peerConn, string) {
	m := knockpeer.NewClient(device.relay, device.addr, time.Now())
	c, err := m.DialPairing(device.w.stepContext(), knockpeer.Options{})
	return device.wrapConn("stranger", c, err), m.ID
}

// The members quota limits a device's clients, not counting pending and revoked ones. A device at its
// quota can neither pair nor activate a client.
func TestQuota_Members(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.SetQuota("members=2")
		device, deviceConn, first := w.pair()
		p, late := device.dialPairing()
		p.publish(late, late)
		deviceConn.wantMessage(late, knockpeer.Request)
		deviceConn.send(ack(late, late, knockpeer.Request))
		device.client(deviceConn)
		w.wantOverQuota(knockpeer.NewClient(device.relay, device.addr, time.Now()).DialPairing(w.stepContext(), knockpeer.Options{}))
		activate := knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: late, State: "active"}
		deviceConn.send(activate)
		deviceConn.wantError("CAPACITY_EXCEEDED")
		deviceConn.send(knockpeer.Frame{Type: knockpeer.SetClientState, ClientID: first.ID, State: "revoked"})
		deviceConn.want(knockpeer.ClientState)
		deviceConn.send(activate)
		deviceConn.want(knockpeer.ClientState)
	})
}

// The connections quota is shared by a device's clients. Pairing connections do not count towards it.
func TestQuota_Connections(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		device, deviceConn, a := w.pair()
		b := device.client(deviceConn)
		w.Settle()
		w.SetQuota("connections=2")
		device.dialPairing()
		c := device.dial(a)
		device.dial(b)
		w.wantOverQuota(b.Dial(w.stepContext(), knockpeer.Options{}))
		device.open()
		c.Close()
		w.Settle()
		device.dial(b)
	})
}

// A request here has 28 bytes. Unpaired clients may fill only half of the storage quota, and do not count
// towards the daily one.
func TestQuota_StoredBytesAndDay(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		w.Settle()
		w.SetQuota("stored-bytes=84,messages-per-day=3")
		refused := func(c *peerConn, client, id, code string, after time.Duration) {
			t.Helper()
			c.send(message(client, id, knockpeer.Request, fmt.Sprintf("%q", id)))
			if f := c.wantError(code); !f.Retryable || f.RetryAfter != after {
				t.Errorf("%s says to wait %v, want %v", code, f.RetryAfter, after)
			}
		}
		p, id := device.dialPairing()
		p.publish(id, id)
		p, id = device.dialPairing()
		refused(p, id, id, "CAPACITY_EXCEEDED", 30*time.Second)
		c := device.dial(m)
		c.publish(m.ID, newID())
		c.publish(m.ID, newID())
		refused(c, m.ID, newID(), "CAPACITY_EXCEEDED", 30*time.Second)
		q, err := w.operator().Quota(t.Context(), admin.Request{ID: device.group()})
		const want = "[{members 1 0 0} {connections 1 0 0} {stored-bytes 84 84 0} {messages-per-day 2 3 0} {bytes-per-day 56 0 0}]"
		if got := fmt.Sprint(q.Use); err != nil || got != want {
			t.Errorf("Quota reports the use %s, %v, want %s", got, err, want)
		}

		_, err = w.operator().Quota(t.Context(), admin.Request{Rules: "stored-bytes=1KiB"})
		w.must(err)
		id = newID()
		c.publish(m.ID, id)
		midnight := time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)
		refused(c, m.ID, newID(), "RATE_LIMITED", time.Until(midnight).Truncate(time.Millisecond))
		c.publish(m.ID, id) // a repeat is no new message
		c.send(message(m.ID, id, knockpeer.Completion, `"done"`))
		c.want(knockpeer.Ack)
	})
}
