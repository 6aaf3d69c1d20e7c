package rawpeer

import (
	"encoding/hex"
	"os"
	"regexp"
	"slices"
	"testing"
)

// The identity derives the namespace and the signature of the specification's test vectors.
func TestIdentityMatchesTheVectors(t *testing.T) {
	text, err := os.ReadFile("../../../../shared/client/skald/testdata/skald-crypto.txt")
	if err != nil {
		t.Fatal(err)
	}
	vector := func(name string) []byte {
		match := regexp.MustCompile(name + ` *= (\w+)`).FindSubmatch(text)
		if match == nil {
			t.Fatalf("there is no vector %s", name)
		}
		value, err := hex.DecodeString(string(match[1]))
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	if got, want := FromSeed(vector("agent_ed25519_priv")).Namespace(), vector("namespace_id"); !slices.Equal(got, want) {
		t.Errorf("Namespace = %x, want %x", got, want)
	}
	if got, want := FromSeed(vector("client_ed25519_priv")).Sign(vector("CHALLENGE_NONCE")), vector("auth_sig_client"); !slices.Equal(got, want) {
		t.Errorf("Sign = %x, want %x", got, want)
	}
}
