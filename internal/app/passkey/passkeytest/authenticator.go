// Package passkeytest plays a browser with an authenticator, for tests. It shares no code with package passkey.
package passkeytest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"

	"blindpost/internal/app/passkey"
)

// Authenticator holds one credential. A copy with a changed field misbehaves in that respect.
type Authenticator struct {
	Signer crypto.Signer
	ID     []byte
	// Origin is the page's, and Host the relying party's id.
	Origin, Host string
	Flags        byte
	// ClientData has members that are added to the client data, or replace its own.
	ClientData map[string]any
}

// The flags of authenticator data.
const (
	Present  = 1
	Verified = 4
)

// New makes a credential for a page at https://app.example.
func New() Authenticator {
	return Authenticator{
		Signer: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		ID:     []byte(rand.Text()),
		Origin: "https://app.example",
		Host:   "app.example",
		Flags:  Present | Verified,
	}
}

// Key returns what a computer pins.
func (a Authenticator) Key() *passkey.Key {
	return &passkey.Key{ID: a.ID, PublicKey: must(x509.MarshalPKIXPublicKey(a.Signer.Public())), Origin: a.Origin}
}

// Create is navigator.credentials.create. The authenticator data lacks the COSE key, which the computer does not read.
func (a Authenticator) Create(challenge []byte) *passkey.Credential {
	var model [16]byte
	length := []byte{0, byte(len(a.ID))}
	return &passkey.Credential{
		ID:                a.ID,
		PublicKey:         a.Key().PublicKey,
		ClientData:        a.clientData("webauthn.create", challenge),
		AuthenticatorData: slices.Concat(a.header(), model[:], length, a.ID),
	}
}

// Get is navigator.credentials.get.
func (a Authenticator) Get(challenge []byte) *passkey.Assertion {
	clientData := a.clientData("webauthn.get", challenge)
	hash := sha256.Sum256(clientData)
	digest := sha256.Sum256(append(a.header(), hash[:]...))
	return &passkey.Assertion{ClientData: clientData, AuthenticatorData: a.header(), Signature: must(a.Signer.Sign(rand.Reader, digest[:], crypto.SHA256))}
}

// header has the counter of a synced passkey, which stays 0.
func (a Authenticator) header() []byte {
	hash := sha256.Sum256([]byte(a.Host))
	return append(hash[:], a.Flags, 0, 0, 0, 0)
}

func (a Authenticator) clientData(kind string, challenge []byte) []byte {
	data := map[string]any{"type": kind, "challenge": base64.RawURLEncoding.EncodeToString(challenge), "origin": a.Origin, "crossOrigin": false}
	maps.Copy(data, a.ClientData)
	return must(json.Marshal(data))
}

// Faults change an authenticator so that a computer must refuse its assertions.
var Faults = []struct {
	Name  string
	Plant func(*Authenticator)
}{
	{"another key", func(a *Authenticator) { a.Signer = New().Signer }},
	{"no verification", func(a *Authenticator) { a.Flags = Present }},
	{"no presence", func(a *Authenticator) { a.Flags = Verified }},
	{"another port", func(a *Authenticator) { a.Origin += ":8443" }},
	{"the parent domain", func(a *Authenticator) { a.Host = "example" }},
	{"a frame", func(a *Authenticator) { a.ClientData = map[string]any{"crossOrigin": true} }},
	{"a top origin", func(a *Authenticator) { a.ClientData = map[string]any{"topOrigin": "https://other.example"} }},
	{"another ceremony", func(a *Authenticator) { a.ClientData = map[string]any{"type": "payment.get"} }},
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
