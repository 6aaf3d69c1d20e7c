package rawpeer

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
)

// Identity holds the keys and the push token of an agent or a client. The methods do not check
// the fields, so a test may set them to what no real peer would have.
type Identity struct {
	Name     string // for failure messages
	Private  ed25519.PrivateKey
	Pub      []byte // the Ed25519 public key
	Exchange []byte // the X25519 public key, which is opaque to the relay
	Token    string // the push token
	Platform skaldpb.Platform
}

// New returns the identity of an iPhone, with random keys and a random push token. It can be an agent too.
func New(name string) *Identity {
	id := FromSeed(Random(ed25519.SeedSize))
	id.Name = name
	id.Token = "device-" + hex.EncodeToString(Random(16))
	return id
}

// FromSeed is like New, but derives the keys from 32 bytes, and sets neither a name nor a push token.
func FromSeed(seed []byte) *Identity {
	private := ed25519.NewKeyFromSeed(seed)
	exchange := sha256.Sum256(seed)
	return &Identity{
		Private:  private,
		Pub:      private.Public().(ed25519.PublicKey),
		Exchange: exchange[:],
		Platform: skaldpb.Platform_PLATFORM_IOS,
	}
}

// Random returns n random bytes.
func Random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

func (id *Identity) String() string { return id.Name }

// Namespace is the id of a namespace.
type Namespace []byte

// Hex returns the id as the operator sees it.
func (n Namespace) Hex() string { return hex.EncodeToString(n) }

// Namespace returns the namespace that id owns as an agent.
func (id *Identity) Namespace() Namespace {
	sum := sha256.Sum256(slices.Concat([]byte("skald-namespace-v1\x00"), id.Pub))
	return sum[:]
}

// ChallengeText returns the text that a peer signs to answer a challenge.
func ChallengeText(nonce []byte) []byte {
	return slices.Concat([]byte("skald-relay-auth-v1\x00"), nonce)
}

// Sign returns the signature that answers a challenge.
func (id *Identity) Sign(nonce []byte) []byte { return ed25519.Sign(id.Private, ChallengeText(nonce)) }

// Answer puts the signature for a challenge into auth, and returns its frame.
func (id *Identity) Answer(nonce []byte, auth *skaldpb.Auth) *skaldpb.RelayFrame {
	auth.Signature = id.Sign(nonce)
	return Auth(auth)
}

// AsAgent returns the Auth of an agent, without a signature.
func (id *Identity) AsAgent() *skaldpb.Auth {
	return &skaldpb.Auth{Role: &skaldpb.Auth_Agent{Agent: &skaldpb.AuthAgent{AgentEd25519Pub: id.Pub}}}
}

// AsClient returns the Auth of an authorised client, without a signature.
func (id *Identity) AsClient(namespace []byte) *skaldpb.Auth {
	return &skaldpb.Auth{Role: &skaldpb.Auth_Client{Client: &skaldpb.AuthClient{
		NamespaceId:      namespace,
		ClientEd25519Pub: id.Pub,
		DeviceToken:      id.Token,
		Platform:         id.Platform,
	}}}
}

// AsPairing returns the Auth of a client that pairs with a token, without a signature.
func (id *Identity) AsPairing(namespace, token []byte) *skaldpb.Auth {
	return &skaldpb.Auth{Role: &skaldpb.Auth_Pairing{Pairing: &skaldpb.AuthPairing{
		NamespaceId:      namespace,
		ClientEd25519Pub: id.Pub,
		ClientX25519Pub:  id.Exchange,
		PairingToken:     token,
		DeviceToken:      id.Token,
		Platform:         id.Platform,
	}}}
}
