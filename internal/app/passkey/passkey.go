// Package passkey checks what a browser's WebAuthn API returns: a new credential, and assertions by it.
//
// It takes no attestation. A key is trusted because a person has confirmed it at the computer, and so the browser's
// getPublicKey() replaces the parsing of CBOR. It ignores the signature counter, which synced passkeys leave at zero:
// no challenge is used twice.
//
// It uses no WebAuthn library. go-webauthn requires nine modules, among them CBOR, JWT and TPM, mostly for attestation.
package passkey

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// The layout of authenticator data: the hash of the relying party's id, flags and a counter. For a new credential, the
// authenticator's model, the length of the credential's id and that id follow.
const (
	flagsAt    = sha256.Size
	headerSize = flagsAt + 1 + 4
	idLengthAt = headerSize + 16

	userPresent  = 1 << 0
	userVerified = 1 << 2
)

const (
	// maxID is WebAuthn's bound for the id of a credential, in bytes.
	maxID = 1023
	// The sizes of RSA keys that are accepted. The upper one bounds the work that a phone can cause.
	minRSABits, maxRSABits = 2048, 8192
)

// Key is a credential as the computer pins it.
type Key struct {
	ID []byte `json:"id"`
	// PublicKey is a SubjectPublicKeyInfo in DER.
	PublicKey []byte `json:"public_key"`
	// Origin is that of the web app. Its whole host is the relying party's id.
	Origin string `json:"origin"`
}

// Credential is the result of navigator.credentials.create.
type Credential struct {
	ID                []byte `json:"id"`
	PublicKey         []byte `json:"public_key"`
	ClientData        []byte `json:"client_data"`
	AuthenticatorData []byte `json:"authenticator_data"`
}

// Assertion is the result of navigator.credentials.get.
type Assertion struct {
	ClientData        []byte `json:"client_data"`
	AuthenticatorData []byte `json:"authenticator_data"`
	Signature         []byte `json:"signature"`
}

// Check returns the key of a credential that was made for this challenge, with user verification.
func (c *Credential) Check(challenge []byte) (Key, error) {
	if c == nil {
		return Key{}, errors.New("it has no credential")
	}
	origin, err := checkCeremony("webauthn.create", challenge, c.ClientData, c.AuthenticatorData)
	if err != nil {
		return Key{}, err
	}
	if len(c.ID) == 0 || len(c.ID) > maxID || !hasID(c.AuthenticatorData, c.ID) {
		return Key{}, errors.New("the credential's id does not match the authenticator's")
	}
	if _, err := verifierOf(c.PublicKey); err != nil {
		return Key{}, err
	}
	return Key{ID: c.ID, PublicKey: c.PublicKey, Origin: origin}, nil
}

func hasID(authenticatorData, id []byte) bool {
	want := binary.BigEndian.AppendUint16(nil, uint16(len(id)))
	return len(authenticatorData) > idLengthAt && bytes.HasPrefix(authenticatorData[idLengthAt:], append(want, id...))
}

// Verify returns nil only if the key has signed this challenge, at its origin and with user verification.
func (k Key) Verify(a *Assertion, challenge []byte) error {
	if a == nil {
		return errors.New("it has no signature")
	}
	origin, err := checkCeremony("webauthn.get", challenge, a.ClientData, a.AuthenticatorData)
	if err != nil {
		return err
	}
	if origin != k.Origin {
		return errors.New("it was signed at another origin")
	}
	verifies, err := verifierOf(k.PublicKey)
	if err != nil {
		return err
	}
	clientDataHash := sha256.Sum256(a.ClientData)
	digest := sha256.Sum256(slices.Concat(a.AuthenticatorData, clientDataHash[:]))
	if !verifies(digest[:], a.Signature) {
		return errors.New("the signature was not made by this phone's passkey")
	}
	return nil
}

// checkCeremony checks what credentials and assertions have in common, and returns the origin.
func checkCeremony(kind string, challenge, clientData, authenticatorData []byte) (origin string, _ error) {
	var client struct {
		Type, Challenge, Origin, TopOrigin string
		CrossOrigin                        bool
	}
	switch {
	case json.Unmarshal(clientData, &client) != nil || client.Type != kind || len(authenticatorData) < headerSize:
		return "", errors.New("the passkey's data is malformed")
	case client.Challenge != base64.RawURLEncoding.EncodeToString(challenge):
		return "", errors.New("it was made for another request or answer")
	case client.CrossOrigin || client.TopOrigin != "":
		return "", errors.New("it was made inside another page")
	}
	host, err := hostOf(client.Origin)
	if err != nil {
		return "", err
	}
	// A page may also name a parent domain, which it shares with others on AWS and in a tailnet.
	if hostHash := sha256.Sum256([]byte(host)); !bytes.HasPrefix(authenticatorData, hostHash[:]) {
		return "", errors.New("the passkey is not for the app's whole host name")
	}
	const required = userPresent | userVerified
	if authenticatorData[flagsAt]&required != required {
		return "", errors.New("the phone has not verified its user")
	}
	return client.Origin, nil
}

// hostOf returns the relying party's id for an origin.
func hostOf(origin string) (string, error) {
	u, err := url.Parse(origin)
	if err != nil || u.Hostname() == "" || origin != u.Scheme+"://"+u.Host {
		return "", errors.New("the passkey's origin is malformed")
	}
	host := u.Hostname()
	isLocal := host == "localhost" || strings.HasSuffix(host, ".localhost")
	isSecure := u.Scheme == "https" || (u.Scheme == "http" && isLocal)
	if !isSecure {
		return "", errors.New("the passkey's origin is not secure")
	}
	return host, CheckHost(host)
}

// CheckHost returns why a web app on this host cannot have passkeys.
func CheckHost(host string) error {
	if _, err := netip.ParseAddr(host); err == nil {
		return errors.New("a passkey needs a host name, and cannot belong to an IP address")
	}
	return nil
}

// verifierOf accepts the two algorithms that the web app asks for, ES256 and RS256.
func verifierOf(publicKey []byte) (func(digest, signature []byte) bool, error) {
	parsed, _ := x509.ParsePKIXPublicKey(publicKey) // it is nil after an error
	switch key := parsed.(type) {
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P256() {
			return func(digest, signature []byte) bool { return ecdsa.VerifyASN1(key, digest, signature) }, nil
		}
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits >= minRSABits && bits <= maxRSABits {
			return func(digest, signature []byte) bool {
				return rsa.VerifyPKCS1v15(key, crypto.SHA256, digest, signature) == nil
			}, nil
		}
	}
	return nil, errors.New("the passkey is neither a P-256 key nor an RSA key of at least 2048 bits")
}

// Equal reports whether both are the same credential.
func (k Key) Equal(other Key) bool {
	return bytes.Equal(k.ID, other.ID) && bytes.Equal(k.PublicKey, other.PublicKey) && k.Origin == other.Origin
}

// Join encodes a list of texts so that no other list has the same bytes. Each is preceded by its length and a colon.
func Join(texts ...string) (joined []byte) {
	for _, text := range texts {
		joined = fmt.Appendf(joined, "%d:%s", len(text), text)
	}
	return joined
}

// Digits returns the 30 digits that a person compares between the phone and the computer.
func (k Key) Digits() string {
	encode := base64.StdEncoding.EncodeToString
	sum := sha256.Sum256(Join("blindpost-passkey-1", k.Origin, encode(k.ID), encode(k.PublicKey)))
	var groups []string
	for group := range slices.Chunk(sum[:6*4], 4) {
		groups = append(groups, fmt.Sprintf("%05d", binary.BigEndian.Uint32(group)%100_000))
	}
	return strings.Join(groups, " ")
}
