package conformance

import (
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// isWake accepts a bare wake in any envelope, and nothing else.
func TestWakesAreKnown(t *testing.T) {
	for payload, ok := range map[string]bool{
		`{"data":{"type":"wake"}}`:                                        true,
		`{"message":{"token":"x","data":{"type":"wake"}}}`:                true,
		`{"GCM":"{\"data\":{\"type\":\"wake\"}}"}`:                        true,
		`{"fcmV1Message":{"message":{"data":{"type":"wake"}}}}`:           true,
		`{"data":{"type":"wake","from":"x"}}`:                             false,
		`{"data":{"type":"wake"},"notification":{"title":"hello"}}`:       false,
		`{"data":{"type":"message"}}`:                                     false,
		`{"data":{"type":"wake"},"more":{"data":{"client_id":"secret"}}}`: false,
		`{}`: false, ``: false, `"wake"`: false,
	} {
		if isWake([]byte(payload)) != ok {
			t.Errorf("isWake(%s) = %v, want %v", payload, !ok, ok)
		}
	}
}

// The ids and frames that the scenarios use as invalid input really are invalid.
func TestWrongIsWrong(t *testing.T) {
	for what, id := range wrongIDs() {
		if peer.IsID(id) {
			t.Errorf("IsID accepts the invalid id %q", what)
		}
	}
	for what, text := range malformed(newID(), newID()) {
		for _, role := range []peer.Role{peer.ClientRole, peer.DeviceRole} {
			if f, err := peer.Decode([]byte(text), role); err == nil {
				t.Errorf("Decode accepts the malformed frame %q for a %s: %s", what, role, f)
			}
		}
	}
}

// Every scenario has a name of its own.
func TestScenariosHaveNames(t *testing.T) {
	seen := make(map[string]bool)
	for _, s := range scenarios() {
		if s.Name == "" || s.Run == nil || seen[s.Name] {
			t.Errorf("scenario %q must have a unique name and a function", s.Name)
		}
		seen[s.Name] = true
	}
	if len(seen) < 100 {
		t.Errorf("there are %d scenarios, want at least 100", len(seen))
	}
}
