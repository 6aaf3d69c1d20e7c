package wiring_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/emulator/attesttest"
	"blindpost/shared/lambda/wiring"
)

// The device in the sample events.
const (
	sampleDevice = "01K5XT7Q2M8V3N6B4C9D0E1F2G"
	sampleToken  = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
)

// withAttestation returns the text replacement that adds a certificate chain to the sample claim.
func withAttestation(t *testing.T, chain []string) (was, is string) {
	t.Helper()
	b, err := json.Marshal(map[string]any{"type": "android", "certificate_chain": chain})
	if err != nil {
		t.Fatal(err)
	}
	is = strings.ReplaceAll(`{"attestation":`+string(b)+`,"device_token"`, `"`, `\"`)
	return `{\"device_token\"`, is
}

// The attestation mode and the file of root certificates apply to a device's claim.
func TestAttestation(t *testing.T) {
	maker, other := attesttest.NewMaker(t, sampleTime), attesttest.NewMaker(t, sampleTime)
	roots := filepath.Join(t.TempDir(), "roots.pem")
	if err := os.WriteFile(roots, maker.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	good := maker.Attest(t, sampleDevice, sampleToken)
	bad := other.Attest(t, sampleDevice, sampleToken)
	// For each mode, want has the HTTP status of a claim with no chain, an untrusted chain and a trusted one.
	for demand, want := range map[string][3]int{"": {200, 200, 200}, "off": {200, 200, 200}, "check": {200, 403, 200}, "require": {403, 403, 200}} {
		env := []string{"BLINDPOST_AGENTKNOCK_ATTESTATION=" + demand}
		if want[1] == 403 {
			env = append(env, "BLINDPOST_AGENTKNOCK_ATTESTATION_ROOTS="+roots)
		}
		for i, chain := range [][]string{nil, bad, good} {
			fx := newFixture(t, wiring.Connect, env...)
			var changes []string
			if chain != nil {
				was, is := withAttestation(t, chain)
				changes = append(changes, was, is)
			}
			fx.http("http-claim.json", want[i], "", changes...)
			known := 200
			if want[i] != 200 {
				known = 404
			}
			fx.http("http-push.json", known, "")
		}
	}
}

// Without its roots the function refuses everything, rather than accept devices unchecked.
func TestAttestationWithoutItsRoots(t *testing.T) {
	fx := newFixture(t, wiring.Connect, "BLINDPOST_AGENTKNOCK_ATTESTATION=check", "BLINDPOST_AGENTKNOCK_ATTESTATION_ROOTS="+filepath.Join(t.TempDir(), "none.pem"))
	out, err := fx.sample(wiring.Connect, "http-claim.json")
	if err == nil || !strings.Contains(err.Error(), "BLINDPOST_AGENTKNOCK_ATTESTATION_ROOTS ") {
		t.Errorf("a claim returned %s, %v, want an error that names the setting for the roots", out, err)
	}
}
