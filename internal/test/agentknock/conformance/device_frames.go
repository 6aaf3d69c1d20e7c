package conformance

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"blindpost/internal/test/agentknock/internal/android"
	peer "blindpost/shared/client/agentknock"
)

// deviceFrames covers each frame type that a device sends or receives. deviceConnects covers a new
// connection, on which the relay sends push_registration, all waiting messages, and then caught_up.
var (
	deviceFrames = []scenario{
		{Name: "DeviceFrame_MessageOfInitialPairingNamesAddress", Run: frameAddress},
		{Name: "DeviceFrame_MessageResponse", Run: kindResponse},
		{Name: "DeviceFrame_Ack", Run: exchangeAcks},
		{Name: "DeviceFrame_ReceiptOfResponse", Run: frameReceipt},
		{Name: "DeviceFrame_ResumeAndState", Run: stateOpen},
		{Name: "DeviceFrame_Inactive", Run: frameInactive},
		{Name: "DeviceFrame_SetClientState", Run: clientStatesAll},
		{Name: "DeviceFrame_Error", Run: frameError},
		{Name: "DeviceFrame_Forbidden", Run: frameForbidden},
		{Name: "DeviceFrame_Malformed", Run: frameMalformed},
		{Name: "DeviceFrame_ResponseWithoutExchange", Run: frameWithoutExchange},
	}
	deviceConnects = []scenario{
		{Name: "DeviceConnect_Order", Run: exchangeOrder},
		{Name: "DeviceConnect_UndeliveredUntilAcked", Run: connectUndelivered},
		{Name: "DeviceConnect_NewestSocketWins", Run: connectNewest},
		{Name: "DeviceConnect_NewTrafficAfterWhatWaited", Run: connectOrder},
		{Name: "DeviceConnect_NothingOfOthers", Run: connectOthers},
		{Name: "DeviceConnect_MoreThanItHasRoomFor", Run: connectMuch},
		{Name: "DeviceConnect_AppResumesOneAtATime", Run: connectApp(false, 36)},
		{Name: "DeviceConnect_OlderAppResumesAllAtOnce", Run: connectApp(true, 20)},
	}
)

// address_id is there when it is an initial pairing, and only then.
func frameAddress(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, clientConn, x := h.startPairing(deviceConn) // wants the request with address_id
	x.complete(clientConn)
	deviceConn.close()
	deviceConn = h.dial()
	deviceConn.want(peer.Frame{Type: peer.PushRegistration, State: "missing"}, x.delivery(peer.Completion), peer.Frame{Type: peer.CaughtUp})
	client.setState(deviceConn, "active")
	y := client.newExchange() // no address_id
	clientConn = client.dial()
	y.publish(clientConn)
	y.deliver(deviceConn, clientConn)
}

// The receipt comes when the client has acknowledged, not before.
func frameReceipt(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.answer(deviceConn)
	clientConn.want(x.delivery(peer.Response))
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames() // no receipt
	clientConn.send(x.ack(peer.Response))
	deviceConn.want(x.receipt(peer.Response))
	// A device that was away learns it from the state.
	y := client.newExchange()
	y.publish(clientConn)
	y.deliver(deviceConn, clientConn)
	y.answer(deviceConn)
	clientConn.want(y.delivery(peer.Response))
	deviceConn.close()
	clientConn.send(y.ack(peer.Response))
	clientConn.wantNoMoreFrames()
	deviceConn = h.dial()
	deviceConn.mayGet(y.receipt(peer.Response))
	deviceConn.wantOpening(false)
	deviceConn.wantState(y, "open", "delivered", "delivered", "absent")
}

func frameInactive(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	never := client.newExchange()
	deviceConn.send(never.resume())
	deviceConn.want(never.inactive(""))
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
	deviceConn.send(x.message(peer.Response)) // too late: the response or the whole exchange is inactive
	f := deviceConn.next("inactive, or an ack of what is discarded")
	if keyOf(f) != keyOf(x.inactive(peer.Response)) && keyOf(f) != keyOf(x.inactive("")) && keyOf(f) != keyOf(x.ack(peer.Response)) {
		t.Errorf("a response that is too late is answered with %s, want inactive or an ack", f)
	}
	deviceConn.wantNoMoreFrames()
	clientConn.wantNoMoreFrames()
}

// An error names either a whole exchange or none. Package peer checks that for every error.
func frameError(t *testing.T, r *relay) {
	h, deviceConn, client, _ := r.connectedPair(t)
	deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: newID(), State: "active"})
	deviceConn.want(peer.Frame{Type: peer.Error, Code: "INVALID_CLIENT_STATE"})
	deviceConn.wantNoMoreFrames()
	for _, text := range []string{
		fmt.Sprintf(`{"type":"ack","client_id":%q,"kind":"request"}`, client.ID),
		fmt.Sprintf(`{"type":"resume","client_id":%q}`, client.ID),
		fmt.Sprintf(`{"type":"message","client_id":%q,"request_id":%q,"kind":"response"}`, client.ID, newID()),
	} {
		deviceConn = h.open()
		deviceConn.sendText(text)
		deviceConn.wantRejected(text)
	}
}

func frameForbidden(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	for _, f := range forbidden(x, peer.DeviceRole) {
		e := h.open()
		e.send(f)
		e.wantRejected(f.Type + " " + f.Kind)
		e.drop()
	}
	clientConn.wantNoMoreFrames()
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
}

func frameMalformed(t *testing.T, r *relay) {
	h, _, client, clientConn := r.connectedPair(t)
	all := malformed(client.ID, newID())
	maps.Copy(all, map[string]string{
		"a state without client": `{"type":"set_client_state","state":"active"}`,
		"a client without state": fmt.Sprintf(`{"type":"set_client_state","client_id":%q}`, client.ID),
		"state 7":                fmt.Sprintf(`{"type":"set_client_state","client_id":%q,"state":7}`, client.ID),
		"state null":             fmt.Sprintf(`{"type":"set_client_state","client_id":%q,"state":null}`, client.ID),
		"an unknown state":       fmt.Sprintf(`{"type":"set_client_state","client_id":%q,"state":"nonsense"}`, client.ID),
		"a wrong client id":      `{"type":"set_client_state","client_id":"x","state":"revoked"}`,
	})
	for what, text := range all {
		e := h.open()
		e.sendText(text)
		e.wantRejected(what)
		e.drop()
	}
	clientConn.wantNoMoreFrames()
}

// The relay refuses a response to an unknown exchange, or to another client's request.
func frameWithoutExchange(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	other := h.pair(deviceConn)
	otherConn := other.dial()
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	for what, y := range map[string]*testExchange{
		"an unknown exchange": client.newExchange(), "the exchange of another client": other.exchangeWithID(x.id), "an unknown client": h.newClient().newExchange(),
	} {
		deviceConn.send(y.message(peer.Response))
		f := deviceConn.next("inactive")
		if (f.Type != peer.Inactive && f.Type != peer.Error) || f.Retryable {
			t.Errorf("the response to %s is answered with %s, want inactive or a final error", what, f)
		}
	}
	clientConn.wantNoMoreFrames()
	otherConn.wantNoMoreFrames()
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)

	// Nor does a device reach the clients of another.
	_, dv2, _, _ := r.connectedPair(t)
	y := client.newExchange()
	y.publish(clientConn)
	dv2.send(y.message(peer.Response), y.ack(peer.Request), peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: "revoked"}, y.resume())
	dv2.wantForeign(3)
	y.deliver(deviceConn, clientConn)
	clientConn.wantNoMoreFrames()
}

// wantForeign expects n answers about another device's client, each inactive or a final error. One
// of them may be the answer to an ack.
func (e *peerConn) wantForeign(n int) {
	e.t.Helper()
	for range n {
		f := e.next("inactive or an error")
		if (f.Type != peer.Inactive && f.Type != peer.Error) || f.Retryable {
			e.t.Fatalf("%s gets %s about another device's client, want inactive or a final error", e.name, f)
		}
	}
}

// A request is delivered again on every new connection until the device acknowledges it.
func connectUndelivered(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x, y := client.newExchange(), client.newExchange()
	x.publish(clientConn)
	y.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request), y.delivery(peer.Request))
	deviceConn.drop() // the device has read them, but sent no ack
	deviceConn = h.open(x.delivery(peer.Request), y.delivery(peer.Request))
	deviceConn.send(y.ack(peer.Request))
	clientConn.want(y.receipt(peer.Request))
	deviceConn.drop()
	deviceConn = h.open(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
	deviceConn.drop()
	h.open()
}

// The newest socket of a device wins, the older closes.
func connectNewest(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for range 5 {
		newer := h.open()
		deviceConn.wantClosed()
		deviceConn = newer
		client.newExchange().runAllSteps(clientConn, deviceConn)
	}
	deviceConn.wantNoMoreFrames()
}

// Requests that arrive while the device receives its backlog are delivered after the backlog.
func connectOrder(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	clientConn := client.dial()
	for range 3 {
		var waiting []*testExchange
		for range 20 {
			x := client.newExchange()
			x.publish(clientConn)
			waiting = append(waiting, x)
		}
		deviceConn = h.dial()
		for range 20 {
			x := client.newExchange()
			x.publish(clientConn)
			waiting = append(waiting, x)
		}
		deviceConn.want(peer.Frame{Type: peer.PushRegistration, State: "missing"})
		// caught_up may come at any point after the first twenty requests.
		for i := 0; i < len(waiting); {
			f := deviceConn.next("a request")
			if f.Type == peer.CaughtUp && i >= 20 {
				continue
			}
			if keyOf(f) != keyOf(waiting[i].delivery(peer.Request)) {
				t.Fatalf("request %d is %s, want %s", i, f, waiting[i].delivery(peer.Request))
			}
			deviceConn.send(waiting[i].ack(peer.Request))
			clientConn.want(waiting[i].receipt(peer.Request))
			i++
		}
		deviceConn.close()
	}
}

// A backlog of 70 requests exceeds the app's buffer of 64 frames, and 30 more arrive meanwhile. The
// relay must pace them, so that the device receives all of them on one connection.
func connectMuch(t *testing.T, r *relay) {
	h, client, clientConn, x := r.waitingRequest(t)
	all := []*testExchange{x}
	ask := func(n int) {
		for range n {
			x := client.newExchange()
			x.publish(clientConn)
			all = append(all, x)
		}
	}
	ask(69)
	heard := make(chan string, 200)
	desk := h.device.Start(t.Context(), peer.DeskOptions{OnMessage: func(in peer.Incoming) { heard <- in.RequestID }})
	defer desk.Stop()
	must(t, desk.Opened(stepContext(t), 1))
	clientConn.mayGet(receipts(all)...)
	ask(30)
	for i, x := range all {
		select {
		case id := <-heard:
			if id != x.id {
				t.Fatalf("request %d has the id %s, want %s", i, id, x.id)
			}
		case <-stepContext(t).Done():
			t.Fatalf("%d of %d requests have come, over %d connections", i, len(all), desk.Opens())
		}
	}
	must(t, desk.CaughtUp(stepContext(t)))
	if n := desk.Opens(); n != 1 {
		t.Errorf("the device needed %d connections, want 1", n)
	}
	last := all[len(all)-1]
	eventually(t, "the last ack", func() bool {
		clientConn.forgetSeen()
		clientConn.mayGet(receipts(all)...)
		clientConn.send(last.resume())
		return clientConn.next("its state").Request == "delivered"
	})
}

// connectApp has the Android app hold n exchanges open and resume them on its next connection,
// while a completion and a new request wait for it.
func connectApp(pipelined bool, n int) func(*testing.T, *relay) {
	return func(t *testing.T, r *relay) {
		h, client, clientConn, first := r.waitingRequest(t)
		h.device.Relay = r.over(nil)
		h.device.Relay.Inbox.Pace = time.Millisecond
		app := android.App{Pipelined: pipelined}
		sync := func() *peerConn {
			deviceConn := h.dial()
			must(t, app.Sync(t.Context(), deviceConn.conn, func() (peer.Frame, error) { return deviceConn.conn.Next(stepContext(t)) }))
			if app.Open() != n {
				t.Fatalf("the app has %d exchanges open, want %d", app.Open(), n)
			}
			return deviceConn
		}
		all := []*testExchange{first}
		for len(all) < n {
			all = append(all, client.newExchange())
			all[len(all)-1].publish(clientConn)
		}
		deviceConn := sync()
		clientConn.mayGet(receipts(all[:n-1])...)
		clientConn.want(all[n-1].receipt(peer.Request))
		deviceConn.close()
		first.complete(clientConn)
		client.newExchange().publish(clientConn)
		sync()
	}
}

func receipts(all []*testExchange) (fs []peer.Frame) {
	for _, x := range all {
		fs = append(fs, x.receipt(peer.Request))
	}
	return fs
}

// A device and its clients receive no frames of another device's exchanges.
func connectOthers(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	_, dv2, m2, c2 := r.connectedPair(t)
	client.newExchange().runAllSteps(clientConn, deviceConn)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	m2.newExchange().runAllSteps(c2, dv2)
	dv2.wantNoMoreFrames()
	c2.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	h.open()
}
