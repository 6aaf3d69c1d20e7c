package conformance

import (
	"bytes"
	"encoding/json"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// devicePushes are about waking a device that has no socket.
var devicePushes = []scenario{
	{Name: "DevicePush_WakesADeviceThatIsAway", Run: pushWakes, Needs: pushes},
	{Name: "DevicePush_CarriesNothingElse", Run: pushBare, Needs: pushes},
	{Name: "DevicePush_NotWhileConnected", Run: pushConnected, Needs: pushes},
	{Name: "DevicePush_NotWithoutRegistration", Run: pushMissing, Needs: pushes},
	{Name: "DevicePush_InitialPairing", Run: pushPairing, Needs: pushes},
	{Name: "DevicePush_Completion", Run: pushCompletion, Needs: pushes},
}

// pushesTo returns the pushes to a device so far.
func (h *deviceGroup) pushesTo() []Push {
	var got []Push
	for _, p := range h.r.Pushes() {
		if p.Token == h.fid {
			got = append(got, p)
		}
	}
	return got
}

// wantWake waits until the device has had more than before pushes, and checks that all are wakes.
func (h *deviceGroup) wantWake(before int) {
	h.t.Helper()
	eventually(h.t, "a wake", func() bool { return len(h.pushesTo()) > before })
	for _, p := range h.pushesTo() {
		if !p.Android {
			h.t.Error("the push goes to an iPhone, want Android")
		}
		if !isWake(p.Payload) {
			h.t.Errorf("the push is %.300q, want only a wake", p.Payload)
		}
	}
}

// isWake reports whether a push has exactly one data object, {"type":"wake"}, at any depth, and no
// notification. A valid data object counts 1 and anything forbidden counts 2, so the sum must be 1.
func isWake(payload []byte) bool {
	var v any
	if json.Unmarshal(payload, &v) != nil {
		return false
	}
	found := 0
	var walk func(v any, name string)
	walk = func(v any, name string) {
		switch v := v.(type) {
		case map[string]any:
			if name == "data" {
				if len(v) == 1 && v["type"] == "wake" {
					found++
				} else {
					found += 2
				}
				return
			}
			if name == "notification" {
				found += 2
			}
			for k, w := range v {
				walk(w, k)
			}
		case string: // SNS has JSON in JSON
			var inner any
			if json.Unmarshal([]byte(v), &inner) == nil {
				walk(inner, name)
			}
		}
	}
	walk(v, "")
	return found == 1
}

// A device is woken again each time that it has gone offline and a request arrives.
func pushWakes(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.registerPush()
	deviceConn := h.open()
	client := h.pair(deviceConn)
	clientConn := client.dial()
	for range 3 {
		deviceConn.close()
		before := len(h.pushesTo())
		x := client.newExchange()
		// The relay may consider the device online until it notices the close.
		eventually(t, "a wake", func() bool {
			y := client.newExchange()
			y.publish(clientConn)
			y.complete(clientConn)
			return len(h.pushesTo()) > before
		})
		x.publish(clientConn)
		h.wantWake(before)
		deviceConn = h.dial()
		// Acknowledge the backlog, so that the next round starts with nothing waiting.
		for {
			f := deviceConn.next("caught_up")
			if f.Type == peer.CaughtUp {
				break
			}
			if f.Type == peer.Message {
				f.Type = peer.Ack
				f.Payload = nil
				f.AddressID = ""
				deviceConn.send(f)
			}
		}
		deviceConn.wantNoMoreFrames()
		clientConn = client.dial()
	}
}

// A push contains no id, address, token or payload.
func pushBare(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.registerPush()
	client := h.newClient()
	clientConn := client.dialPairing()
	x := client.pairing()
	x.publish(clientConn)
	h.wantWake(0)
	for _, p := range h.pushesTo() {
		for _, id := range []string{client.ID, h.device.ID, h.address} {
			if bytes.Contains(p.Payload, []byte(id)) {
				t.Error("the push leaks the client's id, the device's id or the address")
			}
		}
		if what := r.secrets.In(p.Payload); what != "" {
			t.Errorf("the push leaks %s", what)
		}
	}
}

func pushConnected(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.registerPush()
	deviceConn := h.open()
	client := h.pair(deviceConn)
	clientConn := client.dial()
	for range 5 {
		client.newExchange().runAllSteps(clientConn, deviceConn)
	}
	// Wait for a later push to another device, by which time a push to this one would have arrived.
	other := r.newDeviceGroup(t)
	other.registerPush()
	om := other.newClient()
	om.pairing().publish(om.dialPairing())
	other.wantWake(0)
	if n := len(h.pushesTo()); n > 0 {
		t.Errorf("a connected device got %d pushes, want none", n)
	}
}

func pushMissing(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	client := h.newClient()
	clientConn := client.dialPairing()
	x := client.pairing()
	x.publish(clientConn)
	deviceConn := h.dial()
	deviceConn.mayGet(client.stateFrame("pending"))
	deviceConn.wantOpening(false, x.delivery(peer.Request))
	deviceConn.close()
	for _, p := range r.Pushes() {
		if p.Token == "" {
			t.Error("the relay sent a push with an empty token")
		}
	}
}

func pushPairing(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.registerPush()
	client := h.newClient()
	clientConn := client.dialPairing()
	x := client.pairing()
	x.publish(clientConn)
	h.wantWake(0)
	deviceConn := h.dial()
	deviceConn.mayGet(client.stateFrame("pending"))
	deviceConn.wantOpening(true, x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
}

// A completion wakes the device too.
func pushCompletion(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.registerPush()
	deviceConn := h.open()
	client := h.pair(deviceConn)
	clientConn := client.dial()
	var all []*testExchange
	for range 50 {
		x := client.newExchange()
		x.publish(clientConn)
		x.deliver(deviceConn, clientConn)
		all = append(all, x)
	}
	deviceConn.close()
	// The relay may consider the device online for a moment longer.
	eventually(t, "a wake", func() bool {
		if len(all) > 0 {
			all[0].complete(clientConn)
			all = all[1:]
		}
		return len(h.pushesTo()) > 0
	})
	h.wantWake(0)
}
