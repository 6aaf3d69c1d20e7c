package conformance

import (
	"net/http"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientPairing covers the specification's sections "Initial-pairing connection" and "Authenticated
// client connection". A new client dials the device's public address and sends one request. It is
// pending until the device makes it active.
var clientPairing = []scenario{
	{Name: "ClientPairing_FromStartToEnd", Run: pairingWhole},
	{Name: "ClientPairing_OneExchangeOnly", Run: pairingOnly},
	{Name: "ClientPairing_IsResumed", Run: pairingResumed},
	{Name: "ClientPairing_RefusedUpgradeAdmitsNothing", Run: pairingRefused},
	{Name: "ClientPairing_WithoutPairingModeAnAttemptGoesOn", Run: pairingDisabled},
	{Name: "ClientPairing_OffOrMovedEndsWhatWaits", Run: pairingWithdrawn},
	{Name: "ClientPairing_MayBeAborted", Run: pairingAborted},
	{Name: "ClientPairing_TokenIsThatOfTheClient", Run: pairingToken},
	{Name: "ClientConnection_SelectsNoOtherClient", Run: connectionForeign},
	{Name: "ClientConnection_SeveralAtOnce", Run: connectionSeveral},
}

func pairingWhole(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	client.newExchange().runAllSteps(client.dial(), deviceConn)
}

// A pairing connection carries only the one exchange whose request id equals the client id.
func pairingOnly(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, clientConn, x := h.startPairing(deviceConn)
	other := client.newExchange()
	clientConn.send(other.message(peer.Request))
	if clientConn.wantRejected("another exchange on a pairing connection") {
		clientConn = client.dialPairing()
	}
	foreign := h.newClient().pairing()
	clientConn.send(foreign.message(peer.Request))
	if clientConn.wantRejected("another client on a pairing connection") {
		clientConn = client.dialPairing()
	}
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "absent", "absent"))
	deviceConn.wantNoMoreFrames()
}

// A pairing continues on a new connection after the client has lost the old one.
func pairingResumed(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.newClient()
	deviceConn.mayGet(client.stateFrame("pending"))
	x := client.pairing()
	clientConn := client.dialPairing()
	clientConn.drop() // before it has said anything
	clientConn = client.dialPairing()
	x.publish(clientConn)
	clientConn.drop()
	deviceConn.want(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	x.answer(deviceConn)
	client.setState(deviceConn, "active")
	clientConn = client.dialPairing()
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "accepted", "absent"))
	x.receive(clientConn, deviceConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
	// The same exchange from the authenticated side.
	clientConn = client.dial()
	clientConn.send(x.resume())
	clientConn.want(x.state("settled", "delivered", "delivered", "delivered"))
}

// An attempt that was refused while pairing was off leaves nothing behind.
func pairingRefused(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	must(t, h.device.SetPairing(stepContext(t), false))
	client := h.newClient()
	r.wantDialRefused(t, "an attempt", peer.ClientRole, client.PairingPath(), client.Token, http.StatusForbidden)
	must(t, h.device.SetPairing(stepContext(t), true))
	// The refusal reserved nothing, so the id is free, even with another token.
	client.Token = h.newClient().Token
	deviceConn.mayGet(client.stateFrame("pending"))
	clientConn := client.dialPairing()
	x := client.pairing()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
}

// While pairing is off, new attempts are refused. An attempt that was already admitted continues.
func pairingDisabled(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, clientConn, x := h.startPairing(deviceConn)
	must(t, h.device.SetPairing(stepContext(t), false))
	clientConn.drop()
	clientConn = client.dialPairing()
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "absent", "absent"))
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	must(t, h.device.SetPairing(stepContext(t), true))
}

// Turning pairing off, or a new address, ends what the device has not acknowledged. Otherwise
// unknown clients could hold all pairing slots.
func pairingWithdrawn(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for _, end := range []func() error{
		func() error { return h.device.SetPairing(stepContext(t), false) },
		func() error {
			must(t, h.device.SetPairing(stepContext(t), true))
			h.address = peer.AddressID("a", "place", "that", "is", "new", newID())
			return h.device.SetAddress(stepContext(t), h.address)
		},
	} {
		client := h.newClient()
		x := client.pairing()
		clientConn := client.dialPairing()
		x.publish(clientConn)
		clientConn.mayGet(x.inactive(""))
		must(t, end())
		clientConn.send(x.resume())
		clientConn.want(x.state("expired", "discarded", "absent", "absent"))
		must(t, h.device.SetPairing(stepContext(t), true))
	}
	h.pair(h.open())
}

func pairingAborted(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	_, clientConn, x := h.startPairing(deviceConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
	clientConn.send(x.resume())
	clientConn.want(x.state("settled", "delivered", "absent", "delivered"))
}

// After pairing, only the token that the client paired with authenticates it.
func pairingToken(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	for what, token := range map[string]string{"a new one": peer.NewToken(), "the device's": h.device.Token} {
		r.wantDialRefused(t, "the client with "+what, peer.ClientRole, client.Path(), token, http.StatusUnauthorized)
	}
	client.dial().wantNoMoreFrames()
}

// A client_id inside a frame must match the connection.
func connectionForeign(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	other := h.pair(deviceConn)
	x := other.newExchange()
	victim := other.dial()
	x.publish(victim)
	x.deliver(deviceConn, victim)
	x.answer(deviceConn)
	victim.want(x.delivery(peer.Response))
	for _, f := range []peer.Frame{
		x.message(peer.Completion), x.ack(peer.Response), x.resume(), other.newExchange().message(peer.Request),
		{Type: peer.Message, ClientID: newID(), RequestID: newID(), Kind: peer.Request, Payload: raw("null")},
	} {
		clientConn.send(f)
		if clientConn.wantRejected(f.Type + " of another client") {
			clientConn = client.dial()
		}
	}
	deviceConn.wantNoMoreFrames()
	victim.wantNoMoreFrames()
	victim.send(x.resume())
	victim.want(x.state("open", "delivered", "accepted", "absent"))
}

// A client may have several connections: nothing says that a new one ends the old,
// and each is associated with the exchanges that it has published or resumed.
func connectionSeveral(t *testing.T, r *relay) {
	_, deviceConn, client, c1 := r.connectedPair(t)
	c2 := client.dial()
	x, y := client.newExchange(), client.newExchange()
	x.publish(c1)
	x.deliver(deviceConn, c1)
	y.publish(c2)
	y.deliver(deviceConn, c2)
	y.answer(deviceConn)
	y.receive(c2, deviceConn)
	x.answer(deviceConn)
	x.receive(c1, deviceConn)
	x.complete(c1)
	x.finish(deviceConn, c1)
	y.complete(c2)
	y.finish(deviceConn, c2)
	c1.wantNoMoreFrames()
	c2.wantNoMoreFrames()
}
