package conformance

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// deviceEndpoints are the rows of the table of endpoints and of the credentials; deviceHTTP covers
// the HTTP error statuses.
var (
	deviceEndpoints = []scenario{
		{Name: "DeviceEndpoint_Claim", Run: endpointClaim},
		{Name: "DeviceEndpoint_ClaimWithAttestation", Run: endpointAttestation},
		{Name: "DeviceEndpoint_Address", Run: endpointAddress},
		{Name: "DeviceEndpoint_Pairing", Run: endpointPairing},
		{Name: "DeviceEndpoint_Push", Run: endpointPush},
		{Name: "DeviceEndpoint_Delete", Run: endpointDelete},
		{Name: "DeviceEndpoint_Subscription", Run: endpointSubscription},
		{Name: "DeviceCredentials_Token", Run: credentialsToken},
		{Name: "DeviceCredentials_OnlyAHashIsStored", Run: credentialsStored, Needs: stored},
	}
	deviceHTTP = []scenario{
		{Name: "DeviceHTTP_404_UnknownDevice", Run: httpUnknown},
		{Name: "DeviceHTTP_405_WrongMethod", Run: httpMethod, Needs: methods},
		{Name: "DeviceHTTP_413_BodyTooLarge", Run: httpTooLarge},
		{Name: "DeviceHTTP_415_WrongContentType", Run: httpContentType},
		{Name: "DeviceHTTP_400_Malformed", Run: httpMalformed},
		{Name: "DeviceHTTP_429_SaysWhenToComeBack", Run: httpLimited, Own: &Settings{ConnectionsPerIP: 8, FramesPerMinute: highLimit, NewExchanges: highLimit, OpenExchanges: highLimit}},
		{Name: "DeviceHTTP_UnknownMembersAreIgnored", Run: httpUnknownMembers},
	}
)

// endpoints returns a valid request body for each endpoint except /delete.
func (h *deviceGroup) endpoints() map[string]string {
	return map[string]string{
		"/claim":   fmt.Sprintf(`{"device_token":%q}`, h.device.Token),
		"/address": fmt.Sprintf(`{"address_id":%q}`, h.address),
		"/pairing": `{"enabled":true}`, "/push": `{"fid":"fid-of-a-test"}`, "/subscription/status": `{}`,
	}
}

// call posts any body and returns the status and the answer.
func (h *deviceGroup) call(method, path, token, kind, body string) (int, []byte, http.Header) {
	h.t.Helper()
	header := http.Header{}
	if token != "" {
		header.Set("Authorization", "Bearer "+token)
	}
	if kind != "" {
		header.Set("Content-Type", kind)
	}
	resp, answer, err := h.r.at.Call(stepContext(h.t), method, path, header, strings.NewReader(body))
	if err != nil {
		h.t.Fatalf("the request to %s failed: %v", path, err)
	}
	if found := h.r.secrets.In(answer); found != "" {
		h.t.Errorf("the answer of %s leaks %s", path, found)
	}
	return resp.StatusCode, answer, resp.Header
}

// wantCallRefused wants a call to be refused with one of these statuses, and with a JSON
// error.
func (h *deviceGroup) wantCallRefused(what, method, path, token, kind, body string, statuses ...int) string {
	h.t.Helper()
	status, answer, header := h.call(method, path, token, kind, body)
	if !slices.Contains(statuses, status) {
		h.t.Errorf("%s: %s is answered with %d, want one of %v: %.200s", what, path, status, statuses, answer)
	}
	code := jsonString(answer, "error")
	if code == "" || jsonString(answer, "message") == "" || !strings.HasPrefix(header.Get("Content-Type"), "application/json") {
		h.t.Errorf("%s: the refusal of %s is %q, %.200q, want JSON with an error and a message", what, path, header.Get("Content-Type"), answer)
	}
	return code
}

// jsonString is a string member of an object, "" if it is not there.
func jsonString(object []byte, name string) string {
	_, rest, _ := bytes.Cut(bytes.ReplaceAll(object, []byte(" "), nil), []byte(`"`+name+`":"`))
	value, _, ok := bytes.Cut(rest, []byte(`"`))
	if !ok {
		return ""
	}
	return string(value)
}

const jsonType = "application/json"

// A claim registers a device id with its token. Repeating it succeeds, but another token is a
// conflict.
func endpointClaim(t *testing.T, r *relay) {
	d := r.newDevice(r.at)
	for range 3 {
		m, err := d.Relay.Post(stepContext(t), d.Path()+"/claim", map[string]string{"device_token": d.Token})
		must(t, err)
		if string(m["claimed"]) != "true" || string(m["device_id"]) != `"`+d.ID+`"` {
			t.Errorf("/claim returned %s, want claimed and the device's id", m)
		}
	}
	thief := r.newDevice(r.at)
	thief.ID = d.ID
	r.wantRefusal(t, "a claim with another token", thief.Claim(stepContext(t)), true, http.StatusConflict)
	r.wantDialRefused(t, "the thief", peer.DeviceRole, thief.Path(), thief.Token, http.StatusUnauthorized)
	must(t, d.Claim(stepContext(t)))
	h := &deviceGroup{t: t, r: r, name: "device", device: d}
	h.open()
	for what, body := range map[string]string{
		"no token": `{}`, "null": `{"device_token":null}`, "a number": `{"device_token":7}`, "31 bytes": fmt.Sprintf(`{"device_token":%q}`, peer.TokenOf(31)),
		"33 bytes": fmt.Sprintf(`{"device_token":%q}`, peer.TokenOf(33)), "padding": fmt.Sprintf(`{"device_token":"%s="}`, peer.NewToken()),
		"empty": `{"device_token":""}`, "other letters": `{"device_token":"` + strings.Repeat("+", 43) + `"}`,
	} {
		h.wantCallRefused(what, "POST", r.newDevice(r.at).Path()+"/claim", "", jsonType, body, http.StatusBadRequest)
	}
	for what, id := range wrongIDs() {
		h.wantCallRefused(what, "POST", "/v1/device/"+strings.ReplaceAll(id, "É", "%C3%89")+"/claim", "", jsonType,
			fmt.Sprintf(`{"device_token":%q}`, d.Token), http.StatusBadRequest, http.StatusNotFound)
	}
}

// An invalid attestation must not cause a server error. The operator decides whether it is checked.
func endpointAttestation(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for what, attestation := range map[string]string{
		"null": "null", "empty": "{}", "a string": `"x"`, "no chain": `{"type":"android"}`, "an empty chain": `{"type":"android","certificate_chain":[]}`,
		"no certificates": `{"type":"android","certificate_chain":["","AAAA","!!"]}`, "numbers": `{"type":"android","certificate_chain":[1,2]}`,
		"unknown": `{"type":"ios","certificate_chain":["AAAA"]}`,
	} {
		d := r.newDevice(r.at)
		status, answer, _ := h.call("POST", d.Path()+"/claim", "", jsonType, fmt.Sprintf(`{"device_token":%q,"attestation":%s}`, d.Token, attestation))
		if status != http.StatusOK && status != http.StatusBadRequest && status != http.StatusForbidden {
			t.Errorf("%s: /claim returned %d, want 200, 400 or 403: %.200s", what, status, answer)
		}
	}
}

// An address, at which new clients find a device, belongs to one device at a time.
func endpointAddress(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	other := r.newDeviceGroup(t)
	for range 2 { // repeating the call is no conflict
		m, err := h.device.Post(stepContext(t), "/address", map[string]string{"address_id": h.address})
		must(t, err)
		if string(m["address_id"]) != `"`+h.address+`"` {
			t.Errorf("/address returned %s, want the address %s", m, h.address)
		}
	}
	refusal := r.wantRefusal(t, "another's address", h.device.SetAddress(stepContext(t), other.address), true, http.StatusConflict)
	if refusal.Code != "ADDRESS_ALREADY_CLAIMED" {
		t.Errorf("the error code is %s, want ADDRESS_ALREADY_CLAIMED", refusal.Code)
	}
	deviceConn := h.open()
	dv2 := other.open()
	h.pair(deviceConn)
	other.pair(dv2)
	for what, id := range map[string]string{
		"upper case": strings.ToUpper(peer.AddressID("upper", "case")), "short": h.address[1:], "long": h.address + "0", "no hex": strings.Repeat("g", 32), "empty": "",
	} {
		r.wantRefusal(t, what, h.device.SetAddress(stepContext(t), id), true, http.StatusBadRequest)
	}
	// A device that moves is found at its new address.
	h.address = peer.AddressID("correct", "horse", "battery", "staple", newID())
	must(t, h.device.SetAddress(stepContext(t), h.address))
	h.pair(deviceConn)
}

func endpointPairing(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	for _, enabled := range []bool{false, false, true, true, false, true} {
		m, err := h.device.Post(stepContext(t), "/pairing", map[string]bool{"enabled": enabled})
		must(t, err)
		if string(m["pairing_enabled"]) != fmt.Sprint(enabled) {
			t.Errorf("/pairing returned %s, want pairing_enabled to be %v", m, enabled)
		}
		if enabled {
			h.pair(deviceConn)
		} else {
			c := h.newClient()
			r.wantDialRefused(t, "a pairing", peer.ClientRole, c.PairingPath(), c.Token, http.StatusForbidden)
		}
	}
	for what, body := range map[string]string{"nothing": "{}", "null": `{"enabled":null}`, "a number": `{"enabled":1}`, "a string": `{"enabled":"true"}`} {
		h.wantCallRefused(what, "POST", h.device.Path()+"/pairing", h.device.Token, jsonType, body, http.StatusBadRequest)
	}
	h.pair(deviceConn)
}

func endpointPush(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	h.open() // push_registration says missing
	for _, fid := range []string{"fid-one", "fid-one", "fid-two"} {
		m, err := h.device.Post(stepContext(t), "/push", map[string]string{"fid": fid})
		must(t, err)
		if string(m["push_registration"]) != `"registered"` {
			t.Errorf("/push returned %s, want registered", m)
		}
	}
	h.fid = "fid-two"
	h.open() // and now registered
	for what, body := range map[string]string{"nothing": "{}", "null": `{"fid":null}`, "a number": `{"fid":1}`, "empty": `{"fid":""}`, "too long": `{"fid":"` + strings.Repeat("x", 5000) + `"}`} {
		h.wantCallRefused(what, "POST", h.device.Path()+"/push", h.device.Token, jsonType, body, http.StatusBadRequest)
	}
	h.open()
}

// Deleting a device removes all of its state and closes its sockets.
func endpointDelete(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	pending, pc, _ := h.startPairing(deviceConn)
	x := client.newExchange()
	x.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request))
	answer, err := h.device.Post(stepContext(t), "/delete", struct{}{})
	must(t, err)
	if string(answer["deleted"]) != "true" {
		t.Errorf("/delete returned %s, want deleted to be true", answer)
	}
	deviceConn.wantEnd()
	clientConn.wantEnd()
	pc.wantEnd()
	r.wantDialRefused(t, "its device", peer.DeviceRole, h.device.Path(), h.device.Token, http.StatusNotFound, http.StatusUnauthorized)
	r.wantDialRefused(t, "its client", peer.ClientRole, client.Path(), client.Token, http.StatusNotFound, http.StatusUnauthorized)
	r.wantDialRefused(t, "its pairing", peer.ClientRole, pending.PairingPath(), pending.Token, http.StatusNotFound, http.StatusUnauthorized)
	r.wantRefusal(t, "its token", h.device.SetPairing(stepContext(t), true), true, http.StatusNotFound, http.StatusUnauthorized)
	// A device that missed the answer and repeats the call is unknown.
	_, err = h.device.Post(stepContext(t), "/delete", struct{}{})
	r.wantRefusal(t, "a second deletion", err, true, http.StatusNotFound, http.StatusUnauthorized)

	// The address is free, and so is the id, with nothing behind it.
	other := r.newDeviceGroup(t)
	must(t, other.device.SetAddress(stepContext(t), h.address))
	other.address = h.address
	other.pair(other.open())
	h.device.Token = r.newDevice(r.at).Token
	must(t, h.device.Claim(stepContext(t)))
	h.open()
	r.wantDialRefused(t, "its client", peer.ClientRole, client.Path(), client.Token, http.StatusNotFound, http.StatusUnauthorized)
}

// The vendor's services are absent, so no subscription is active.
func endpointSubscription(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for range 2 {
		m, err := h.device.Post(stepContext(t), "/subscription/status", struct{}{})
		must(t, err)
		if string(m["active"]) != "false" {
			t.Errorf("/subscription/status returned %s, want active to be false", m)
		}
	}
	undefined := http.StatusNotFound
	if r.ForbidsOtherPaths {
		undefined = http.StatusForbidden
	}
	for path, want := range map[string]int{
		"/subscription/update": http.StatusNotFound, "/subscription/": http.StatusNotFound, "/review": http.StatusNotFound,
		"/nothing": undefined, "/subscription": undefined, "/claim/": undefined, "/": undefined,
	} {
		status, answer, _ := h.call("POST", h.device.Path()+path, h.device.Token, jsonType, "{}")
		if status != want {
			t.Errorf("%s answers %d, want %d: %.200s", path, status, want, answer)
		}
	}
	for _, path := range []string{"/subscription/update", "/review"} {
		h.wantCallRefused("a service of the vendor", "POST", h.device.Path()+path, h.device.Token, jsonType, "{}", http.StatusNotFound)
	}
}

func credentialsToken(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	other := r.newDeviceGroup(t)
	for what, token := range map[string]string{
		"none": "", "another device's": other.device.Token, "one of 31 bytes": peer.TokenOf(31), "with padding": h.device.Token + "=",
		"cut": h.device.Token[:40], "a new one": peer.NewToken(),
	} {
		for endpoint, body := range h.endpoints() {
			if endpoint != "/claim" {
				h.wantCallRefused("token: "+what, "POST", h.device.Path()+endpoint, token, jsonType, body, http.StatusUnauthorized)
			}
		}
		h.wantCallRefused("token: "+what, "POST", h.device.Path()+"/delete", token, jsonType, "{}", http.StatusUnauthorized)
		r.wantDialRefused(t, "the device with token: "+what, peer.DeviceRole, h.device.Path(), token, http.StatusUnauthorized)
	}
	h.open()
}

// The relay's files hold no device token or client token in the clear.
func credentialsStored(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	client.newExchange().runAllSteps(clientConn, deviceConn)
	data := r.Stored(t)
	if !bytes.Contains(data, []byte(client.ID)) {
		t.Error("the files do not even hold the client's id: nothing can be said about its token")
	}
	if what := r.secrets.Find(data, "a client token"); what != "" {
		t.Errorf("the files hold %s", what)
	}
	if what := r.secrets.Find(data, "a device token"); what != "" {
		t.Errorf("the files hold %s", what)
	}
}

func httpUnknown(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	nobody := r.newDevice(r.at)
	for endpoint, body := range h.endpoints() {
		if endpoint != "/claim" {
			h.wantCallRefused("unknown device", "POST", nobody.Path()+endpoint, nobody.Token, jsonType, body, http.StatusNotFound)
		}
	}
	h.wantCallRefused("unknown device", "POST", nobody.Path()+"/delete", nobody.Token, jsonType, "{}", http.StatusNotFound)
}

func httpMethod(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for endpoint, body := range h.endpoints() {
		for _, method := range []string{"GET", "PUT", "DELETE", "PATCH"} {
			h.wantCallRefused(method, method, h.device.Path()+endpoint, h.device.Token, jsonType, body, http.StatusMethodNotAllowed)
		}
	}
}

// An oversized body is refused with 413.
func httpTooLarge(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for endpoint, body := range h.endpoints() {
		large := body[:len(body)-1] + `,"more":"` + strings.Repeat("x", 240<<10) + `"}`
		if body == "{}" {
			large = `{"more":"` + strings.Repeat("x", 240<<10) + `"}`
		}
		h.wantCallRefused("240 KiB", "POST", h.device.Path()+endpoint, h.device.Token, jsonType, large, http.StatusRequestEntityTooLarge)
	}
}

func httpContentType(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for endpoint, body := range h.endpoints() {
		for _, kind := range []string{"text/plain", "application/x-www-form-urlencoded", "application/jsonp", "multipart/form-data; boundary=x", ";", ""} {
			h.wantCallRefused("type "+kind, "POST", h.device.Path()+endpoint, h.device.Token, kind, body, http.StatusUnsupportedMediaType)
		}
		for _, kind := range []string{jsonType, "application/json; charset=utf-8", "Application/JSON"} {
			if status, answer, _ := h.call("POST", h.device.Path()+endpoint, h.device.Token, kind, body); status != http.StatusOK {
				t.Errorf("%s with type %q is answered with %d, want 200: %.200s", endpoint, kind, status, answer)
			}
		}
	}
}

func httpMalformed(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for endpoint, body := range h.endpoints() {
		for what, bad := range map[string]string{
			"nothing": "", "half": body[:len(body)-1], "two": body + body, "an array": "[" + body + "]", "null": "null", "a string": `"x"`,
			"brackets": strings.Repeat("[", 20_000), "no UTF-8": "\xff\xfe",
		} {
			if endpoint == "/subscription/status" && what == "nothing" {
				continue // it needs no body
			}
			h.wantCallRefused(what, "POST", h.device.Path()+endpoint, h.device.Token, jsonType, bad, http.StatusBadRequest, http.StatusRequestEntityTooLarge)
		}
	}
	h.pair(h.open())
}

func httpUnknownMembers(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	for endpoint, body := range h.endpoints() {
		more := strings.Replace(body[:len(body)-1]+`,"future":[{"a":null}],"Enabled":7,"FID":7}`, "{,", "{", 1)
		if status, answer, _ := h.call("POST", h.device.Path()+endpoint, h.device.Token, jsonType, more); status != http.StatusOK {
			t.Errorf("%s is answered with %d, want 200: %.200s", endpoint, status, answer)
		}
	}
}

// The specification does not require a limit on the claims from one address. If there is one, the
// refusal must say when to retry.
func httpLimited(t *testing.T, r *relay) {
	for range 40 {
		err := r.newDevice(r.at).Claim(stepContext(t))
		if err == nil {
			continue
		}
		refusal := r.wantRefusal(t, "one claim too many", err, true, http.StatusTooManyRequests)
		if refusal.RetryAfter <= 0 || refusal.Header.Get("Retry-After") == "" || !refusal.Retryable {
			t.Errorf("the refusal has the headers %v and the body %.200q, want it to be retryable with a delay", refusal.Header, refusal.Body)
		}
		return
	}
	t.Log("claims are not limited by address")
}
