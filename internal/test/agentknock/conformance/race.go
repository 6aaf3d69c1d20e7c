package conformance

import (
	"fmt"
	"sync"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// races lists the scenarios in which several peers act at the same time.
var races = []scenario{
	{Name: "Race_TwoDevicesClaimOneAddress", Run: raceAddress},
	{Name: "Race_TwoClaimsOfOneDevice", Run: raceClaim},
	{Name: "Race_TwoAttemptsWithOneID", Run: raceAttempt},
	{Name: "Race_SameRequestOnManyConnections", Run: raceRequest},
	{Name: "Race_ResponseAgainstCompletion", Run: raceCompletion},
	{Name: "Race_RevocationAgainstRequests", Run: raceRevoked},
	{Name: "Race_DeviceConnectsOften", Run: raceDevices},
	{Name: "Race_CompletionNeverOvertakes", Run: raceOrder},
}

// Of eight devices that ask for one address at once, exactly one gets it.
func raceAddress(t *testing.T, r *relay) {
	for range 4 {
		address := peer.NewAddress()
		const n = 8
		households := make([]*deviceGroup, n)
		for i := range households {
			households[i] = r.newDeviceGroup(t)
		}
		errs := make([]error, n)
		var wg sync.WaitGroup
		for i, h := range households {
			wg.Go(func() { errs[i] = h.device.SetAddress(stepContext(t), address) })
		}
		wg.Wait()
		winner := -1
		for i, err := range errs {
			if err == nil {
				if winner >= 0 {
					t.Fatal("two devices have the address")
				}
				winner = i
				continue
			}
			if refusal := r.wantRefusal(t, "the second", err, true, 409); refusal.Code != "ADDRESS_ALREADY_CLAIMED" {
				t.Errorf("the error code is %s, want ADDRESS_ALREADY_CLAIMED", refusal.Code)
			}
		}
		if winner < 0 {
			t.Fatal("nobody has the address")
		}
		h := households[winner]
		h.address = address
		h.pair(h.open())
	}
}

// Of six devices that register one id at once, exactly one succeeds.
func raceClaim(t *testing.T, r *relay) {
	for range 5 {
		id := newID()
		const n = 6
		devices := make([]*peer.Device, n)
		errs := make([]error, n)
		var wg sync.WaitGroup
		for i := range devices {
			devices[i] = r.newDevice(r.at)
			devices[i].ID = id
			wg.Go(func() { errs[i] = devices[i].Claim(stepContext(t)) })
		}
		wg.Wait()
		won := 0
		for i, err := range errs {
			if err == nil {
				won++
				(&deviceGroup{t: t, r: r, name: "winner", device: devices[i]}).open()
				continue
			}
			r.wantRefusal(t, "the second", err, true, 409)
		}
		if won != 1 {
			t.Fatalf("%d devices have the id, want 1", won)
		}
	}
}

// Of several pairing attempts with one id and different tokens, exactly one is admitted.
func raceAttempt(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	for range 10 {
		client := h.newClient()
		deviceConn.mayGet(client.stateFrame("pending"))
		tokens := []string{client.Token, h.newClient().Token, h.newClient().Token}
		conns := make([]*peer.Conn, len(tokens))
		errs := make([]error, len(tokens))
		var wg sync.WaitGroup
		for i, token := range tokens {
			c := *client.Client
			c.Token = token
			wg.Go(func() { conns[i], errs[i] = c.DialPairing(stepContext(t), peer.Options{}) })
		}
		wg.Wait()
		won := 0
		for i, err := range errs {
			if err != nil {
				r.wantRefusal(t, "the second", err, r.RefusalBodies, 409, 401)
				continue
			}
			won++
			client.Token = tokens[i]
			clientConn := client.wrapConn(conns[i], nil)
			clientConn.barrier = peer.Frame{Type: peer.Resume, ClientID: client.ID, RequestID: client.ID}
			x := client.pairing()
			x.publish(clientConn)
			x.deliver(deviceConn, clientConn)
			client.setState(deviceConn, "active")
			client.dial().wantNoMoreFrames()
		}
		if won != 1 {
			t.Fatalf("%d attempts were admitted, want 1", won)
		}
	}
}

// One request on many connections at once, with different payloads: one wins, all
// are acknowledged, the device sees one.
func raceRequest(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for range 10 {
		x := client.newExchange()
		const n = 6
		var wg sync.WaitGroup
		ends := make([]*peerConn, n)
		for i := range ends {
			ends[i] = client.dial()
			other := client.exchangeWithID(x.id)
			wg.Go(func() { _ = ends[i].conn.Send(stepContext(t), other.message(peer.Request)) })
		}
		wg.Wait()
		for _, e := range ends {
			e.want(x.ack(peer.Request))
		}
		f := deviceConn.next("the request")
		if f.Type != peer.Message || f.RequestID != x.id {
			t.Fatalf("the device gets %s, want the request %s", f, x.id)
		}
		x.payloads[peer.Request] = f.Payload
		deviceConn.wantNoMoreFrames()
		deviceConn.drop()
		deviceConn = h.open(x.delivery(peer.Request)) // that one, and no other
		deviceConn.send(x.ack(peer.Request))
		deviceConn.wantNoMoreFrames()
		clientConn.wantState(x, "open", "delivered", "absent", "absent")
		for _, e := range ends {
			e.drop()
		}
	}
}

// The device answers while the client gives up.
func raceCompletion(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for range 20 {
		x := client.newExchange()
		x.publish(clientConn)
		x.deliver(deviceConn, clientConn)
		var wg sync.WaitGroup
		wg.Go(func() { _ = deviceConn.conn.Send(stepContext(t), x.message(peer.Response)) })
		wg.Go(func() { _ = clientConn.conn.Send(stepContext(t), x.message(peer.Completion)) })
		wg.Wait()
		clientConn.mayGet(x.delivery(peer.Response))
		clientConn.want(x.ack(peer.Completion))
		deviceConn.mayGet(x.ack(peer.Response), x.inactive(peer.Response), x.inactive(""))
		deviceConn.want(x.delivery(peer.Completion))
		deviceConn.send(x.ack(peer.Completion))
		clientConn.want(x.receipt(peer.Completion))
		clientConn.send(x.resume())
		f := clientConn.next("state")
		if f.Type != peer.State || f.Exchange != "settled" || f.Response == "accepted" || f.Response == "delivered" {
			t.Fatalf("the state is %s, want settled without a response", f)
		}
	}
	deviceConn.wantNoMoreFrames()
	h.open()
}

// A client is revoked while it sends requests. After the confirmation the device gets none of them,
// except those that another process was already sending, and none stays stored.
func raceRevoked(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	for range 10 {
		client := h.pair(deviceConn)
		clientConn := client.dial()
		ctx := stepContext(t)
		go func() {
			for range 100 {
				if clientConn.conn.Send(ctx, client.newExchange().message(peer.Request)) != nil {
					return
				}
			}
		}()
		deviceConn.next("the first")
		deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: "revoked"})
		for keyOf(deviceConn.next("client_state")) != keyOf(client.stateFrame("revoked")) {
		}
		clientConn.wantEnd(4003)
		never := client.newExchange()
		deviceConn.send(never.resume())
		for f := deviceConn.next("inactive"); keyOf(f) != keyOf(never.inactive("")); f = deviceConn.next("inactive") {
			if !r.Processes || f.Type != peer.Message {
				t.Fatalf("after the revocation the device gets %s, want inactive", f)
			}
		}
		deviceConn = h.open()
	}
}

// No request is lost while the device keeps reconnecting.
func raceDevices(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	session := client.Start(t.Context(), peer.SessionOptions{})
	defer session.Stop()
	const n = 40
	var exchanges []*peer.Exchange
	done := make(chan error, 1)
	go func() {
		for range n {
			x := session.Begin(newID(), r.payload("request"))
			exchanges = append(exchanges, x)
			if err := x.Accepted(stepContext(t)); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	seen := make(map[string]bool)
	// Read a varying number of frames on each connection. Then drop it, close it, or let the next
	// replace it.
	for i := 0; len(seen) < n; i++ {
		e := h.dial()
		for range 5 + i%9 {
			f, err := e.frame()
			if err != nil {
				t.Fatalf("reading failed after %d of %d requests: %v", len(seen), n, err)
			}
			if f.Type == peer.Message {
				seen[f.RequestID] = true
				e.send(peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
			}
			if len(seen) == n {
				break
			}
		}
		switch i % 3 {
		case 0:
			e.drop()
		case 1:
			e.close()
		}
	}
	must(t, <-done)
	for _, x := range exchanges {
		if !seen[x.ID()] {
			t.Errorf("request %s is lost", x.ID())
		}
	}
}

// Requests and their completions arrive while the device keeps reconnecting. On each connection a
// completion must follow its request, unless the device has acknowledged the request earlier.
func raceOrder(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	conn, err := client.Dial(stepContext(t), peer.Options{OnFrame: func(peer.Frame) {}})
	must(t, err)
	defer conn.Drop()
	const n = 60
	var all []*testExchange
	for range n {
		all = append(all, client.newExchange())
	}
	ctx := stepContext(t)
	sent := make(chan error, 1)
	go func() {
		for _, x := range all {
			for _, kind := range []string{peer.Request, peer.Completion} {
				if err := conn.Send(ctx, x.message(kind)); err != nil {
					sent <- err
					return
				}
			}
		}
		sent <- nil
	}()
	acked := make(map[string]bool)
	done := make(map[string]bool)
	// Read a varying number of frames on each connection. here holds the requests seen on this one.
	for i := 0; len(done) < n; i++ {
		e := h.dial()
		here := make(map[string]bool)
		var came []string
		for range 3 + i%23 {
			f, err := e.frame()
			if err != nil {
				t.Fatalf("connection %d, with %d of %d done: %v; it has had %v; %s", i, len(done), n, err, came, client.remains(all, done))
			}
			came = append(came, f.Type+f.Kind)
			if f.Type == peer.Message {
				switch {
				case f.Kind == peer.Request:
					here[f.RequestID] = true
				case !here[f.RequestID] && !acked[f.RequestID]:
					t.Fatalf("on connection %d a completion comes before its request", i)
				default:
					done[f.RequestID] = true
				}
				// Some are acknowledged at once, some when they come again.
				if f.Kind == peer.Completion || i%3 > 0 {
					e.send(peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
					acked[f.RequestID] = acked[f.RequestID] || f.Kind == peer.Request
				}
			}
			if len(done) == n || (f.Type == peer.CaughtUp && (i%2 == 0 || i%3 == 0)) {
				break
			}
		}
		e.drop()
	}
	must(t, <-sent)
}

// remains is what the relay says about the first exchange that is not done.
func (client *testClient) remains(all []*testExchange, done map[string]bool) string {
	for i, x := range all {
		if !done[x.id] {
			return fmt.Sprintf("number %d is %s", i, client.describeState(stepContext(client.group.t), x))
		}
	}
	return "nothing remains"
}
