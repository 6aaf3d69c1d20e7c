package skald

import (
	"regexp"
	"testing"
)

// A fingerprint differs if any of the keys does.
func TestFingerprintCoversEveryKey(t *testing.T) {
	agent := mustIdentity(t, 1)
	client := mustIdentity(t, 2)
	relay := mustIdentity(t, 3)
	want := FingerprintOf(agent.PublicKey(), agent.ExchangeKey(), client.PublicKey(), client.ExchangeKey())
	for name, got := range map[string]Fingerprint{
		"agent's Ed25519":  FingerprintOf(relay.PublicKey(), agent.ExchangeKey(), client.PublicKey(), client.ExchangeKey()),
		"agent's X25519":   FingerprintOf(agent.PublicKey(), relay.ExchangeKey(), client.PublicKey(), client.ExchangeKey()),
		"client's Ed25519": FingerprintOf(agent.PublicKey(), agent.ExchangeKey(), relay.PublicKey(), client.ExchangeKey()),
		"client's X25519":  FingerprintOf(agent.PublicKey(), agent.ExchangeKey(), client.PublicKey(), relay.ExchangeKey()),
	} {
		if got == want {
			t.Errorf("the fingerprint does not depend on %s", name)
		}
	}
	if got := want.String(); !regexp.MustCompile(`^(\d{5} ){5}\d{5}$`).MatchString(got) {
		t.Errorf("String = %q, want six groups of five digits", got)
	}
}
