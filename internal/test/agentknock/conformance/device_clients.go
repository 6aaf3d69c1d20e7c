package conformance

import (
	"slices"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// deviceClients are the states of a client and what they mean.
var deviceClients = []scenario{
	{Name: "DeviceClients_Transitions", Run: clientStatesAll},
	{Name: "DeviceClients_Pending", Run: clientPending},
	{Name: "DeviceClients_SuspendedWithOpenExchanges", Run: clientSuspended},
	{Name: "DeviceClients_RevokedIsForgotten", Run: clientRevoked},
	{Name: "DeviceClients_Unknown", Run: clientUnknown},
}

// clientStatesAll tries every transition between client states. allowed lists the legal targets of
// each state, and way the steps that lead to it from pending. An illegal transition must be refused.
func clientStatesAll(t *testing.T, r *relay) {
	allowed := map[string][]string{
		"pending": {"active", "revoked"}, "active": {"suspended", "revoked", "active"},
		"suspended": {"active", "revoked", "suspended"}, "revoked": {"revoked"},
	}
	way := map[string][]string{"pending": nil, "active": {"active"}, "suspended": {"active", "suspended"}, "revoked": {"active", "revoked"}}
	for from, steps := range way {
		for _, to := range []string{"pending", "active", "suspended", "revoked"} {
			t.Run(from+" to "+to, func(t *testing.T) {
				h := r.newDeviceGroup(t)
				deviceConn := h.open()
				client, _, _ := h.startPairing(deviceConn)
				for _, state := range steps {
					client.setState(deviceConn, state)
				}
				deviceConn.optional = nil
				if slices.Contains(allowed[from], to) {
					deviceConn.forgetSeen()
					client.setState(deviceConn, to)
					deviceConn.wantNoMoreFrames()
					return
				}
				deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: to})
				f, err := deviceConn.frame()
				switch {
				case err != nil:
					t.Fatalf("the device wants INVALID_CLIENT_STATE: %v", err)
				case f.Type != peer.Error || f.ClientID != "" || f.RequestID != "" || f.Retryable:
					t.Errorf("the device gets %s, want a final error without ids", f)
				case f.Code != "INVALID_CLIENT_STATE":
					t.Errorf("the device gets %s, want INVALID_CLIENT_STATE", f)
				}
				deviceConn = h.open()
				// The state is unchanged, so a transition from the old state still works.
				next := allowed[from][0]
				client.setState(deviceConn, next)
			})
		}
	}
}

// A pending client has its pairing connection and nothing else.
func clientPending(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, clientConn, x := h.startPairing(deviceConn)
	r.wantDialRefused(t, "a pending client", peer.ClientRole, client.Path(), client.Token, 403)
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	client.setState(deviceConn, "revoked")
	clientConn.wantEnd(4003)
	r.wantDialRefused(t, "a client that was never active", peer.ClientRole, client.Path(), client.Token, 401, 403, 404)
}

// Suspending a client closes its connections. It can work again after it is reactivated.
func clientSuspended(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	unseen, taken := client.newExchange(), client.newExchange()
	taken.publish(clientConn)
	taken.deliver(deviceConn, clientConn)
	unseen.publish(clientConn)
	deviceConn.want(unseen.delivery(peer.Request))
	client.setState(deviceConn, "suspended")
	clientConn.wantClosed(4002)
	r.wantDialRefused(t, "a suspended client", peer.ClientRole, client.Path(), client.Token, 403)
	deviceConn.wantNoMoreFrames()
	// The specification leaves open whether the exchange survives the suspension.
	deviceConn.send(taken.resume())
	if f := deviceConn.next("state"); f.Type != peer.State && f.Type != peer.Inactive {
		t.Errorf("a device that resumes gets %s, want state or inactive", f)
	}
	client.setState(deviceConn, "active")
	clientConn = client.dial()
	clientConn.send(taken.resume())
	f := clientConn.next("state")
	switch {
	case keyOf(f) == keyOf(taken.state("open", "delivered", "absent", "absent")):
		taken.answer(deviceConn)
		taken.receive(clientConn, deviceConn)
		taken.complete(clientConn)
		taken.finish(deviceConn, clientConn)
	case f.Type == peer.State && f.Exchange == "expired", f.Type == peer.Inactive:
		t.Log("suspending ended its exchanges")
	default:
		t.Errorf("after a suspension the state is %s, want open, expired or inactive", f)
	}
	deviceConn.mayGet(unseen.delivery(peer.Request))
	client.newExchange().runAllSteps(clientConn, deviceConn)
	h.dial()
}

// Revoking forgets the client's token and ends its exchanges.
func clientRevoked(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request))
	deviceConn.mayGet(x.inactive(""), x.inactive(peer.Request))
	client.setState(deviceConn, "revoked")
	clientConn.wantClosed(4003)
	r.wantDialRefused(t, "a revoked client", peer.ClientRole, client.Path(), client.Token, 401, 403, 404)
	r.wantDialRefused(t, "a revoked client's pairing", peer.ClientRole, client.PairingPath(), client.Token, 401, 403, 404, 409)
	deviceConn.wantNoMoreFrames()
	deviceConn.optional = nil
	deviceConn.send(x.message(peer.Response)) // nobody to give it to
	if f := deviceConn.next("inactive"); (f.Type != peer.Inactive && f.Type != peer.Error) || f.Retryable {
		t.Errorf("a response to a revoked client is answered with %s, want inactive or a final error", f)
	}
	deviceConn.forgetSeen()
	client.setState(deviceConn, "revoked") // again
	for _, state := range []string{"active", "suspended"} {
		deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: state})
		deviceConn.want(peer.Frame{Type: peer.Error, Code: "INVALID_CLIENT_STATE"})
	}
	h.open()
	// The same agent comes back as a new client.
	h.pair(h.open())
}

func clientUnknown(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	for _, state := range []string{"active", "suspended", "revoked"} {
		deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: newID(), State: state})
		f := deviceConn.next("an error")
		if f.Type != peer.Error || f.Retryable || f.ClientID != "" {
			t.Errorf("setting the state of an unknown client is answered with %s, want a final error without ids", f)
		}
	}
	deviceConn.wantNoMoreFrames()
	h.pair(deviceConn)
}
