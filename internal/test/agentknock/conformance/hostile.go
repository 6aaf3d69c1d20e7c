package conformance

import (
	"errors"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// misbehaving lists the scenarios in which a peer or its network misbehaves.
var misbehaving = []scenario{
	{Name: "Hostile_AcksOfWhatNeverCame", Run: hostileAcks},
	{Name: "Hostile_SilentNetworkLosesNothing", Run: hostileSilent},
	{Name: "Hostile_StalledDeviceBlocksNoOther", Run: hostileStalled, Needs: carries(peer.MaxFrame)},
	{Name: "Hostile_GarbageDoesNotDisturbOthers", Run: hostileGarbage},
	{Name: "Hostile_LongPathsAndHeaders", Run: hostilePaths},
}

// An ack of a message that was never sent has no effect.
func hostileAcks(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	deviceConn.send(x.ack(peer.Request), x.ack(peer.Completion)) // before there is any
	deviceConn.mayGet(x.inactive(""), x.inactive(peer.Request), x.inactive(peer.Completion))
	deviceConn.wantNoMoreFrames()
	x.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request))
	clientConn.wantNoMoreFrames() // no receipt
	deviceConn.send(x.ack(peer.Completion))
	deviceConn.wantNoMoreFrames()
	clientConn.wantState(x, "open", "accepted", "absent", "absent")
	deviceConn.close()
	deviceConn = h.open(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))

	y := client.newExchange()
	y.publish(clientConn)
	y.deliver(deviceConn, clientConn)
	clientConn.send(y.ack(peer.Response)) // the same from the client
	clientConn.wantNoMoreFrames()
	clientConn.wantState(y, "open", "delivered", "absent", "absent")
	y.answer(deviceConn)
	y.receive(clientConn, deviceConn)

	// A device elsewhere cannot ack either.
	_, dv2, _, _ := r.connectedPair(t)
	z := client.newExchange()
	z.publish(clientConn)
	dv2.mayGet(z.inactive(""), z.inactive(peer.Request))
	dv2.send(z.ack(peer.Request))
	dv2.wantNoMoreFrames()
	clientConn.wantNoMoreFrames()
	clientConn.wantState(z, "open", "accepted", "absent", "absent")
}

// A device whose network vanishes finds everything after it reconnects; so does a
// client.
func hostileSilent(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	wire := r.proxy(t)
	first := h.open()
	client := h.pair(first)
	first.close()
	deviceConn := h.dial(wire)
	deviceConn.wantOpening(false)
	clientConn := client.dial()
	wire.Freeze()
	var waiting []*testExchange
	var frames []peer.Frame
	for range 20 {
		x := client.newExchange()
		x.publish(clientConn)
		waiting = append(waiting, x)
		frames = append(frames, x.delivery(peer.Request))
	}
	deviceConn = h.open(frames...)
	for _, x := range waiting {
		deviceConn.send(x.ack(peer.Request))
		clientConn.want(x.receipt(peer.Request))
	}

	wire2 := r.proxy(t)
	lost := client.dial(wire2)
	x := client.newExchange()
	x.publish(lost)
	deviceConn.want(x.delivery(peer.Request))
	wire2.Freeze()
	deviceConn.send(x.ack(peer.Request))
	x.answer(deviceConn)
	clientConn.wantState(x, "open", "delivered", "accepted", "absent")
	x.receive(clientConn, deviceConn)
}

// A device that stops reading does not hold up other devices.
func hostileStalled(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	wire := r.proxy(t)
	deviceConn = h.dial(wire)
	deviceConn.wantOpening(false)
	wire.Freeze()
	clientConn := client.dial()
	_, odv, om, otherConn := r.connectedPair(t)
	big := raw(`"` + strings.Repeat("x", 200<<10) + `"`)
	for range 30 { // 6 MB
		x := client.newExchange()
		x.payloads[peer.Request] = big
		x.publish(clientConn)
		om.newExchange().runAllSteps(otherConn, odv)
	}
	clientConn.wantNoMoreFrames()
	// On a new connection the device receives all requests.
	deviceConn = h.dial()
	deviceConn.want(peer.Frame{Type: peer.PushRegistration, State: "missing"})
	n := 0
	for f := deviceConn.next("a request"); f.Type != peer.CaughtUp; f = deviceConn.next("a request") {
		if f.Type == peer.Message && len(f.Payload) == len(big) {
			n++
			deviceConn.send(peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
		}
	}
	if n != 30 {
		t.Errorf("the device received %d requests, want 30", n)
	}
}

func hostileGarbage(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	bad := r.newDeviceGroup(t)
	bdv := bad.open()
	bm := bad.pair(bdv)
	for i := range 30 {
		e := bm.dial()
		for range i%3 + 1 {
			e.sendText(strings.Repeat("[{", i*7))
		}
		if i%2 == 0 {
			e.drop()
		}
		client.newExchange().runAllSteps(clientConn, deviceConn)
	}
	bm.newExchange().runAllSteps(bm.dial(), bdv)
}

// Paths and headers of any length are refused without harm.
func hostilePaths(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	client := h.newClient()
	long := strings.Repeat("A", 4<<10)
	for _, path := range []string{
		"/v1/address/" + long + "/request/" + client.ID, "/v1/address/" + h.address + "/request/" + long, "/v1/device/" + long,
		"/v1/device/" + h.device.ID + "/client/" + long, "/v1/device/%00", "/v1/device/..%2f..%2f" + h.device.ID, "/v1/address//request/" + client.ID,
	} {
		conn, err := r.at.Dial(stepContext(t), peer.ClientRole, path, client.Token, peer.Options{})
		var refusal *peer.Refusal
		if err == nil {
			conn.Drop()
		}
		if !errors.As(err, &refusal) || refusal.Status < 400 || refusal.Status >= 500 {
			t.Errorf("Dial(%.60s) = %v, want a 4xx refusal", path, err)
		}
	}
	h.pair(h.open())
}
