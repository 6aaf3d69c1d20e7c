package conformance

import (
	"net/http"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientUpgrades covers the HTTP statuses with which the relay refuses a WebSocket upgrade (section
// "Upgrade failures" of the specification). 500 cannot be provoked from outside.
var clientUpgrades = []scenario{
	{Name: "ClientUpgrade_400_BadRequest", Run: upgradeMalformed},
	{Name: "ClientUpgrade_401_Unauthorized", Run: clientToken},
	{Name: "ClientUpgrade_403_Forbidden", Run: upgradeForbidden},
	{Name: "ClientUpgrade_404_NotFound", Run: upgradeNotFound},
	{Name: "ClientUpgrade_409_Conflict", Run: upgradeConflict},
	{Name: "ClientUpgrade_426_UpgradeRequired", Run: upgradeRequired, Needs: methods},
	{Name: "ClientUpgrade_429_TooManyRequests", Run: upgradeLimited, Own: &Settings{ConnectionsPerIP: 8, Connections: 8, FramesPerMinute: highLimit, NewExchanges: highLimit, OpenExchanges: highLimit}},
}

func upgradeMalformed(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	client := h.newClient()
	for _, path := range []string{
		"/v1/address/" + h.address + "/request/" + client.ID + "0",
		"/v1/address/" + h.address[1:] + "/request/" + client.ID,
		"/v1/device/" + h.device.ID + "0/client/" + client.ID,
		"/v1/device/" + h.device.ID + "/client/0" + client.ID,
		"/v1/device/0" + h.device.ID,
	} {
		r.wantDialRefused(t, path, peer.ClientRole, path, client.Token, http.StatusBadRequest, http.StatusNotFound)
	}
	for _, path := range []string{
		"/v1/address/" + h.address + "/request/", "/v1/address/" + h.address, "/v1/device/" + h.device.ID + "/client/", "/v1/device/",
		"/v1/device/" + h.device.ID + "/client/" + client.ID + "/more", "/v1/device/" + h.device.ID + "/", "/v2/device/" + h.device.ID,
		"/v1/address/" + h.address + "/request/" + client.ID + "/",
	} {
		r.wantDialRefused(t, path, peer.ClientRole, path, client.Token, http.StatusBadRequest, http.StatusNotFound, http.StatusUnauthorized)
	}
}

// The client exists but is not active, or the device lets nobody pair.
func upgradeForbidden(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	pending, clientConn, _ := h.startPairing(deviceConn)
	r.wantDialRefused(t, "a pending client", peer.ClientRole, pending.Path(), pending.Token, http.StatusForbidden)
	pending.setState(deviceConn, "active")
	pending.dial().wantNoMoreFrames()
	pending.setState(deviceConn, "suspended")
	clientConn.wantEnd(4002)
	refusal := r.wantDialRefused(t, "a suspended client", peer.ClientRole, pending.Path(), pending.Token, http.StatusForbidden)
	if refusal.Retryable {
		t.Error("the refusal of a suspended client is retryable, want it to be final")
	}
	must(t, h.device.SetPairing(stepContext(t), false))
	client := h.newClient()
	r.wantDialRefused(t, "a pairing while pairing is off", peer.ClientRole, client.PairingPath(), client.Token, http.StatusForbidden)
	must(t, h.device.SetPairing(stepContext(t), true))
	client.dialPairing()
}

func upgradeNotFound(t *testing.T, r *relay) {
	h, _, client, _ := r.connectedPair(t)
	unknown := h.newClient()
	r.wantDialRefused(t, "a client that the device does not know", peer.ClientRole, unknown.Path(), unknown.Token, http.StatusNotFound, http.StatusUnauthorized)
	elsewhere := *client.Client
	elsewhere.DeviceID = newID()
	r.wantDialRefused(t, "an unknown device", peer.ClientRole, elsewhere.Path(), client.Token, http.StatusNotFound)
	other := r.newDeviceGroup(t)
	elsewhere.DeviceID = other.device.ID
	r.wantDialRefused(t, "a client of another device", peer.ClientRole, elsewhere.Path(), client.Token, http.StatusNotFound, http.StatusUnauthorized)
	nobody := r.newDevice(r.at)
	r.wantDialRefused(t, "a device that was not claimed", peer.DeviceRole, nobody.Path(), nobody.Token, http.StatusNotFound)
	nobody.ID = h.device.ID
	r.wantDialRefused(t, "a device with another's id", peer.DeviceRole, nobody.Path(), nobody.Token, http.StatusUnauthorized)
	r.wantDialRefused(t, "a device without a token", peer.DeviceRole, h.device.Path(), "", http.StatusUnauthorized)
}

// Once a pairing attempt is admitted, its client id cannot be used with another token or address.
func upgradeConflict(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, clientConn, x := h.startPairing(deviceConn)
	r.wantDialRefused(t, "an attempt with another token", peer.ClientRole, client.PairingPath(), peer.NewToken(), http.StatusConflict, http.StatusUnauthorized)
	other := r.newDeviceGroup(t)
	dv2 := other.open()
	moved := *client.Client
	moved.AddressID = other.address
	r.wantDialRefused(t, "an attempt at another address", peer.ClientRole, moved.PairingPath(), client.Token, http.StatusConflict)
	dv2.wantNoMoreFrames()
	// The first attempt is unaffected.
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	client.dialPairing().wantNoMoreFrames()
}

func upgradeRequired(t *testing.T, r *relay) {
	h, _, client, _ := r.connectedPair(t)
	for _, c := range []struct{ path, token string }{
		{client.Path(), client.Token}, {h.device.Path(), h.device.Token}, {h.newClient().PairingPath(), peer.NewToken()},
	} {
		header := http.Header{"Authorization": {"Bearer " + c.token}}
		resp, body, err := r.at.Call(stepContext(t), http.MethodGet, c.path, header, nil)
		must(t, err)
		if resp.StatusCode != http.StatusUpgradeRequired {
			t.Errorf("%s is answered with %d, want 426: %.200s", c.path, resp.StatusCode, body)
		}
	}
}

func upgradeLimited(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for range 20 {
		conn, err := h.device.Dial(stepContext(t), peer.Options{})
		if err == nil {
			conn.Drop()
			continue
		}
		refusal := r.wantRefusal(t, "one connection too many", err, r.RefusalBodies, http.StatusTooManyRequests)
		if refusal.RetryAfter <= 0 || refusal.Header.Get("Retry-After") == "" {
			t.Errorf("the refusal has the headers %v and the body %.200q, want a retry delay", refusal.Header, refusal.Body)
		}
		return
	}
	t.Error("20 connections were admitted, want a refusal with 429")
}
