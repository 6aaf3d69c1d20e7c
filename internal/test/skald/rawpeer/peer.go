// Package rawpeer is the Skald peer of tests that speak the protocol frame by frame.
//
// An [Identity] has the keys, and builds the Auth of each role. Functions such as [Authorize] build the
// other frames. A [Peer] says which frame must come next, on a connection that the rig provides, because
// a WebSocket in real time, one in fake time and API Gateway's text frames need different readers.
//
// The package follows the specification, and imports only the generated frames. It must not use the
// client library or the relay's code, because the tests check those against it.
package rawpeer

import (
	"bytes"
	"fmt"
	"testing"

	"blindpost/shared/dialect/skald/skaldpb"
)

// Peer is the client end of one connection, in any role. Its Want methods take the next frame, and fail
// the test if that is another. Only the test's own goroutine may call them.
type Peer struct {
	Nonce []byte // of the challenge

	t    testing.TB
	name string
	send func(*skaldpb.RelayFrame)
	next func(what string) *skaldpb.RelayFrame
}

// Over returns the peer of a connection. send writes a frame, and next returns the next one that has
// come, which the test expects to be what. Each fails the test if it cannot.
func Over(t testing.TB, name string, send func(*skaldpb.RelayFrame), next func(what string) *skaldpb.RelayFrame) *Peer {
	return &Peer{t: t, name: name, send: send, next: next}
}

// Member is an [Identity], or a test's fixture that embeds one.
type Member interface{ identity() *Identity }

func (id *Identity) identity() *Identity { return id }

// want returns the next frame, and fails the test unless matches accepts it.
func (p *Peer) want(what string, matches func(*skaldpb.RelayFrame) bool) *skaldpb.RelayFrame {
	p.t.Helper()
	f := p.next(what)
	if !matches(f) {
		p.t.Fatalf("%s got %s, want %s", p.name, Describe(f), what)
	}
	return f
}

// WantChallenge wants the first frame of a connection, and keeps its nonce.
func (p *Peer) WantChallenge() {
	p.t.Helper()
	f := p.want("a Challenge of 32 bytes", func(f *skaldpb.RelayFrame) bool { return len(f.GetChallenge().GetNonce()) == 32 })
	p.Nonce = f.GetChallenge().GetNonce()
}

// Login signs the challenge with the key of m, and sends auth. The caller reads the answer.
func (p *Peer) Login(m Member, auth *skaldpb.Auth) {
	p.t.Helper()
	p.send(m.identity().Answer(p.Nonce, auth))
}

// WantAuthOk wants to be let into a namespace.
func (p *Peer) WantAuthOk(namespace []byte) {
	p.t.Helper()
	p.want("AuthOk with its namespace", func(f *skaldpb.RelayFrame) bool {
		return f.GetAuthOk() != nil && bytes.Equal(f.GetAuthOk().GetNamespaceId(), namespace)
	})
}

// WantAuthError wants a refusal with a code. It leaves the end of the connection to the caller.
func (p *Peer) WantAuthError(code string) {
	p.t.Helper()
	p.want("AuthError "+code, func(f *skaldpb.RelayFrame) bool { return f.GetAuthError().GetCode() == code })
}

// WantError wants an Error with a code.
func (p *Peer) WantError(code string) {
	p.t.Helper()
	p.want("Error "+code, func(f *skaldpb.RelayFrame) bool { return f.GetError().GetCode() == code })
}

// WantMessages wants these messages of one sender, in order and byte for byte.
func (p *Peer) WantMessages(from Member, contents ...Content) {
	p.t.Helper()
	sender := from.identity()
	for i, c := range contents {
		what := fmt.Sprintf("message %d of %d from %s, which begins with %.16q and has live=%t", i+1, len(contents), sender, c.Ciphertext, c.Live)
		p.want(what, func(f *skaldpb.RelayFrame) bool {
			got := f.GetMessage()
			sameContent := bytes.Equal(got.GetCiphertext(), c.Ciphertext) && bytes.Equal(got.GetNonce(), c.Nonce) && got.GetLive() == c.Live
			return sameContent && bytes.Equal(got.GetPeer(), sender.Pub)
		})
	}
}

// WantPeerOffline wants the answer to a live message that did not reach m.
func (p *Peer) WantPeerOffline(m Member) {
	p.t.Helper()
	id := m.identity()
	p.want("PeerOffline for "+id.Name, func(f *skaldpb.RelayFrame) bool { return bytes.Equal(f.GetPeerOffline().GetPeer(), id.Pub) })
}

// WantOnline wants the event that m has come.
func (p *Peer) WantOnline(m Member) {
	p.t.Helper()
	p.wantStatus(m.identity(), skaldpb.Status_STATUS_ONLINE)
}

// WantOffline wants the event that m has left.
func (p *Peer) WantOffline(m Member) {
	p.t.Helper()
	p.wantStatus(m.identity(), skaldpb.Status_STATUS_OFFLINE)
}

func (p *Peer) wantStatus(id *Identity, status skaldpb.Status) {
	p.t.Helper()
	p.want(status.String()+" of "+id.Name, func(f *skaldpb.RelayFrame) bool {
		return bytes.Equal(f.GetPresenceEvent().GetPubkey(), id.Pub) && f.GetPresenceEvent().GetStatus() == status
	})
}

// AskPresence returns the keys of those who are online. No other frame may come before the list.
func (p *Peer) AskPresence() [][]byte {
	p.t.Helper()
	p.send(PresenceRequest())
	f := p.want("PresenceList", func(f *skaldpb.RelayFrame) bool { return f.GetPresenceList() != nil })
	return f.GetPresenceList().GetOnline()
}

// WantAuthorizeOk wants the answer to a list of which the relay has accepted n clients.
func (p *Peer) WantAuthorizeOk(n int) {
	p.t.Helper()
	p.want(fmt.Sprintf("AuthorizeOk for %d clients", n), func(f *skaldpb.RelayFrame) bool {
		return f.GetAuthorizeOk() != nil && int(f.GetAuthorizeOk().GetAuthorized()) == n
	})
}

// WantPairingReady wants a pairing window of ttl seconds.
func (p *Peer) WantPairingReady(ttl uint32) {
	p.t.Helper()
	p.want(fmt.Sprintf("PairingReady for %d s", ttl), func(f *skaldpb.RelayFrame) bool {
		return f.GetPairingReady() != nil && f.GetPairingReady().GetTtl() == ttl
	})
}

// WantPairingStopOk wants the answer to PairingStop.
func (p *Peer) WantPairingStopOk() {
	p.t.Helper()
	p.want("PairingStopOk", func(f *skaldpb.RelayFrame) bool { return f.GetPairingStopOk() != nil })
}

// WantClientPaired wants the notice that m has paired, with both its keys and its platform.
func (p *Peer) WantClientPaired(m Member) {
	p.t.Helper()
	id := m.identity()
	p.want("ClientPaired for "+id.Name, func(f *skaldpb.RelayFrame) bool {
		got := f.GetClientPaired()
		return bytes.Equal(got.GetClientEd25519Pub(), id.Pub) && bytes.Equal(got.GetClientX25519Pub(), id.Exchange) && got.GetPlatform() == id.Platform
	})
}
