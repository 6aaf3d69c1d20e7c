package passkey_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"testing"

	"blindpost/internal/app/passkey"
	"blindpost/internal/app/passkey/passkeytest"
)

var challenge = []byte("a challenge")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestOnlyAFaultlessAssertionIsAccepted(t *testing.T) {
	withRSA := passkeytest.New()
	withRSA.Signer = must(rsa.GenerateKey(rand.Reader, 2048))
	for _, honest := range []passkeytest.Authenticator{passkeytest.New(), withRSA} {
		honest.ClientData = map[string]any{"other_keys_can_be_added_here": "as Chromium does"}
		key := must(honest.Create(challenge).Check(challenge))
		if err := key.Verify(honest.Get(challenge), challenge); err != nil {
			t.Error(err)
		}
		if key.Verify(nil, challenge) == nil || key.Verify(honest.Get([]byte("another")), challenge) == nil {
			t.Error("an assertion that is missing, or for another challenge, is accepted")
		}
		for _, fault := range passkeytest.Faults {
			faulty := honest
			fault.Plant(&faulty)
			if key.Verify(faulty.Get(challenge), challenge) == nil {
				t.Errorf("Verify accepted an assertion with %s, want an error", fault.Name)
			}
		}
	}
}

func TestEveryByteOfAnAssertionMatters(t *testing.T) {
	honest := passkeytest.New()
	a := honest.Get(challenge)
	for _, part := range []*[]byte{&a.ClientData, &a.AuthenticatorData, &a.Signature} {
		whole := *part
		for i := range whole {
			whole[i] ^= 0x20
			changed := honest.Key().Verify(a, challenge)
			whole[i] ^= 0x20
			*part = whole[:i]
			cut := honest.Key().Verify(a, challenge)
			*part = whole
			if changed == nil || cut == nil {
				t.Fatalf("byte %d of %q: Verify = %v if it is changed and %v if it is cut, want two errors", i, whole, changed, cut)
			}
		}
	}
}

func TestAnUnfitCredentialIsRefused(t *testing.T) {
	at := func(origin, host string) func(*passkeytest.Authenticator) {
		return func(a *passkeytest.Authenticator) {
			a.Origin = origin
			a.Host = host
		}
	}
	for name, plant := range map[string]func(*passkeytest.Authenticator){
		"no verification":   func(a *passkeytest.Authenticator) { a.Flags = passkeytest.Present },
		"no id":             func(a *passkeytest.Authenticator) { a.ID = nil },
		"P-224":             func(a *passkeytest.Authenticator) { a.Signer = must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)) },
		"a short RSA key":   func(a *passkeytest.Authenticator) { a.Signer = must(rsa.GenerateKey(rand.Reader, 1024)) },
		"the parent domain": at("https://pi.tail1234.ts.net", "tail1234.ts.net"),
		"an IP address":     at("https://192.0.2.1", "192.0.2.1"),
		"an IPv6 address":   at("https://[2001:db8::1]", "2001:db8::1"),
		"no TLS":            at("http://app.example", "app.example"),
		"a user's name":     at("https://bank.example@app.example", "app.example"),
	} {
		a := passkeytest.New()
		plant(&a)
		if _, err := a.Create(challenge).Check(challenge); err == nil {
			t.Errorf("Check accepted %s, want an error", name)
		}
	}
	otherID, short := passkeytest.New().Create(challenge), passkeytest.New().Create(challenge)
	otherID.ID = []byte("another")
	short.AuthenticatorData = short.AuthenticatorData[:40]
	for i, c := range []*passkey.Credential{nil, otherID, short, passkeytest.New().Create([]byte("another"))} {
		if _, err := c.Check(challenge); err == nil {
			t.Errorf("Check accepted credential %d, want an error", i)
		}
	}
}
