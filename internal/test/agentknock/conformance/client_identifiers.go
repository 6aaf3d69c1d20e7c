package conformance

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// clientIdentifiers checks that the relay refuses ids and tokens that violate the specification's
// section "Identifiers".
var clientIdentifiers = []scenario{
	{Name: "ClientIdentifiers_AddressID", Run: identifierAddress},
	{Name: "ClientIdentifiers_DeviceID", Run: identifierDevice},
	{Name: "ClientIdentifiers_ClientID", Run: identifierClient},
	{Name: "ClientIdentifiers_RequestID", Run: identifierRequest},
	{Name: "ClientIdentifiers_RequestIDHasATime", Run: identifierTime},
	{Name: "ClientToken", Run: clientToken},
}

// wrongIDs returns strings that are not canonical uppercase ULIDs, keyed by their defect.
func wrongIDs() map[string]string {
	id := newID()
	return map[string]string{
		"lower case":    strings.ToLower(id),
		"one too short": id[:25],
		"one too long":  id + "0",
		"I":             id[:25] + "I",
		"L":             id[:25] + "L",
		"O":             id[:25] + "O",
		"U":             id[:25] + "U",
		"too late":      "8" + id[1:],
		"all zeros":     strings.Repeat("0", 26),
		"no ASCII":      id[:24] + "É",
		"a UUID":        "0198d3f1-7a2b-7c3d-8e4f-5a6b7c8d9e0f",
	}
}

// wantRefused wants an upgrade to be refused with one of these statuses, in the form
// that the specification gives to refusals.
func (r *relay) wantRefused(t *testing.T, what string, c *peer.Conn, err error, statuses ...int) *peer.Refusal {
	t.Helper()
	if err == nil {
		c.Drop()
		t.Errorf("%s was admitted, want a refusal", what)
		return &peer.Refusal{}
	}
	return r.wantRefusal(t, what, err, r.RefusalBodies, statuses...)
}

// wantRefusal checks that err is an HTTP refusal with one of these statuses that leaks no secret.
func (r *relay) wantRefusal(t *testing.T, what string, err error, hasBody bool, statuses ...int) *peer.Refusal {
	t.Helper()
	var refusal *peer.Refusal
	if !errors.As(err, &refusal) {
		t.Errorf("%s: got %v, want a refusal", what, err)
		return &peer.Refusal{}
	}
	if !slices.Contains(statuses, refusal.Status) {
		t.Errorf("%s is refused with %d, want one of %v", what, refusal.Status, statuses)
	}
	if hasBody && (refusal.Code == "" || refusal.Text == "") {
		t.Errorf("%s is refused without an error and a message: %.200q", what, refusal.Body)
	}
	if refusal.Retryable && refusal.Final() {
		t.Errorf("%s is refused with the final status %d, but is marked as retryable", what, refusal.Status)
	}
	if found := r.secrets.In(refusal.Body); found != "" {
		t.Errorf("%s: the refusal leaks %s", what, found)
	}
	return refusal
}

// wantDialRefused dials a path and wants it to be refused.
func (r *relay) wantDialRefused(t *testing.T, what string, role peer.Role, path, token string, statuses ...int) *peer.Refusal {
	t.Helper()
	c, err := r.at.Dial(stepContext(t), role, path, token, peer.Options{})
	return r.wantRefused(t, what, c, err, statuses...)
}

func identifierAddress(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for what, id := range map[string]string{
		"upper case": strings.ToUpper("abcdef0123456789abcdef0123456789"), "too short": h.address[:31], "too long": h.address + "0",
		"no hex": h.address[:31] + "g", "a ULID": newID(),
	} {
		client := h.newClient()
		client.AddressID = id
		r.wantDialRefused(t, "an address that is "+what, peer.ClientRole, client.PairingPath(), client.Token, http.StatusBadRequest, http.StatusNotFound)
	}
	client := h.newClient()
	client.AddressID = peer.NewAddress()
	r.wantDialRefused(t, "an address that nobody has", peer.ClientRole, client.PairingPath(), client.Token, http.StatusNotFound)
}

func identifierDevice(t *testing.T, r *relay) {
	h, _, client, _ := r.connectedPair(t)
	for what, id := range wrongIDs() {
		c := *client.Client
		c.DeviceID = id
		r.wantDialRefused(t, "a device whose id is "+what, peer.ClientRole, c.Path(), c.Token, http.StatusBadRequest, http.StatusNotFound)
		d := *h.device
		d.ID = id
		r.wantDialRefused(t, "a device that says its id is "+what, peer.DeviceRole, d.Path(), d.Token, http.StatusBadRequest, http.StatusNotFound)
	}
}

func identifierClient(t *testing.T, r *relay) {
	h, _, client, _ := r.connectedPair(t)
	for what, id := range wrongIDs() {
		c := *client.Client
		c.ID = id
		r.wantDialRefused(t, "a client whose id is "+what, peer.ClientRole, c.Path(), c.Token, http.StatusBadRequest, http.StatusNotFound)
		frames := []peer.Frame{
			{Type: peer.Message, ClientID: id, RequestID: newID(), Kind: peer.Request, Payload: raw("1")},
			{Type: peer.Resume, ClientID: id, RequestID: newID()},
		}
		for _, f := range frames {
			e := client.dial()
			e.send(f)
			e.wantRejected("a client id that is " + what)
			e.drop()
		}
	}
	h.open() // nothing was stored for the device
}

func identifierRequest(t *testing.T, r *relay) {
	h, deviceConn, client, _ := r.connectedPair(t)
	for what, id := range wrongIDs() {
		c := h.newClient()
		c.ID = id
		r.wantDialRefused(t, "a pairing whose id is "+what, peer.ClientRole, c.PairingPath(), c.Token, http.StatusBadRequest, http.StatusNotFound)
		for _, f := range []peer.Frame{
			client.exchangeWithID(id).message(peer.Request), client.exchangeWithID(id).message(peer.Completion), client.exchangeWithID(id).resume(), client.exchangeWithID(id).ack(peer.Response),
		} {
			e := client.dial()
			e.send(f)
			e.wantRejected("a request id that is " + what)
			e.drop()
		}
	}
	deviceConn.wantNoMoreFrames()
	h.open() // nothing was stored for the device
}

// The timestamp in a request id may be at most 24 hours old, and at most 5 minutes in the future.
func identifierTime(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for _, ago := range []time.Duration{0, time.Hour, 24*time.Hour - time.Minute, -4 * time.Minute} {
		x := client.exchangeWithID(peer.NewID(time.Now().Add(-ago)))
		x.runAllSteps(clientConn, deviceConn)
	}
	for _, ago := range []time.Duration{24*time.Hour + time.Minute, 365 * 24 * time.Hour, -6 * time.Minute, -time.Hour} {
		id := peer.NewID(time.Now().Add(-ago))
		x := client.exchangeWithID(id)
		clientConn.send(x.message(peer.Request))
		clientConn.want(x.refusal("INVALID_REQUEST_ID", false))
		clientConn.close() // the client does not go on with it
		clientConn = client.dial()
		late := h.newClient()
		late.ID = id
		r.wantDialRefused(t, "a pairing made "+ago.String()+" ago", peer.ClientRole, late.PairingPath(), late.Token, http.StatusBadRequest)
	}
	deviceConn.wantNoMoreFrames()
	client.newExchange().runAllSteps(clientConn, deviceConn)
}

// The token is 32 bytes in unpadded base64url, and authenticates only its own client.
func clientToken(t *testing.T, r *relay) {
	h, deviceConn, client, _ := r.connectedPair(t)
	other := h.pair(deviceConn)
	for what, token := range map[string]string{
		"none": "", "that of another client": other.Token, "that of the device": h.device.Token, "one of 31 bytes": peer.TokenOf(31),
		"one of 33 bytes": peer.TokenOf(33), "with padding": client.Token + "=", "cut": client.Token[:42], "another": peer.NewToken(), "the end of it": client.Token[1:],
		"of 16 KB": peer.TokenOf(4 << 10),
	} {
		r.wantDialRefused(t, "a client whose token is "+what, peer.ClientRole, client.Path(), token, http.StatusUnauthorized, http.StatusRequestHeaderFieldsTooLarge)
	}
	for what, token := range map[string]string{
		"none": "", "one of 31 bytes": peer.TokenOf(31), "one of 33 bytes": peer.TokenOf(33), "with padding": peer.NewToken() + "=", "text": "secret",
		// The last of the 43 characters has two unused bits. They must be zero, so that a token has
		// one encoding.
		"not canonical": strings.Repeat("A", 42) + "B",
	} {
		unknown := h.newClient()
		r.wantDialRefused(t, "a pairing whose token is "+what, peer.ClientRole, unknown.PairingPath(), token, http.StatusUnauthorized, http.StatusBadRequest)
	}
	for _, scheme := range []string{"Basic ", "Token ", ""} {
		at := r.over(nil)
		at.Header = http.Header{"Authorization": {scheme + client.Token}}
		c, err := at.Dial(stepContext(t), peer.ClientRole, client.Path(), "", peer.Options{})
		r.wantRefused(t, "scheme "+scheme, c, err, http.StatusUnauthorized)
	}
	client.dial().wantNoMoreFrames()
}
