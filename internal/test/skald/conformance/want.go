package conformance

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"blindpost/shared/dialect/skald/skaldpb"
)

// want takes the next frame, which has to be there.
func (p *peer) want(what string) *skaldpb.RelayFrame {
	p.t.Helper()
	f, err := p.frame()
	if err != nil {
		p.t.Fatalf("%s wants %s: %v%s", p.name, what, err, p.unread())
	}
	return f
}

// failUnexpected fails the test because f arrived instead of what.
func (p *peer) failUnexpected(what string, f *skaldpb.RelayFrame) {
	p.t.Helper()
	p.t.Fatalf("%s wants %s, gets %s%s", p.name, what, describe(f), p.unread())
}

func (p *peer) wantChallenge() {
	p.t.Helper()
	f := p.want("Challenge")
	if f.GetChallenge() == nil {
		p.failUnexpected("Challenge", f)
	}
	p.nonce = f.GetChallenge().GetNonce()
}

func (p *peer) wantAuthOk(namespace []byte) {
	p.t.Helper()
	f := p.want("AuthOk")
	if f.GetAuthOk() == nil || !bytes.Equal(f.GetAuthOk().GetNamespaceId(), namespace) {
		p.failUnexpected("AuthOk with its namespace", f)
	}
}

// wantRefusal wants AuthError and the end of the connection.
func (p *peer) wantRefusal(code string) {
	p.t.Helper()
	what := "AuthError " + code
	f := p.want(what)
	if f.GetAuthError().GetCode() != code {
		p.failUnexpected(what, f)
	}
	p.wantClosed(websocket.StatusPolicyViolation, websocket.StatusMessageTooBig, websocket.StatusTryAgainLater)
}

func (p *peer) wantError(code string) {
	p.t.Helper()
	what := "Error " + code
	f := p.want(what)
	if f.GetError().GetCode() != code {
		p.failUnexpected(what, f)
	}
}

// wantClosed expects the relay to close the connection before any further frame. If the front has
// close codes and codes is not empty, the code must be one of them.
func (p *peer) wantClosed(codes ...websocket.StatusCode) {
	p.t.Helper()
	e, err := p.next(waitTimeout)
	switch {
	case err != nil:
		p.t.Fatalf("%s wants to be hung up on: %v", p.name, err)
	case e.end == nil:
		p.failUnexpected("to be hung up on", e.frame)
	}
	if !p.r.CloseCodes {
		return
	}
	var closeErr websocket.CloseError
	if !errors.As(e.end, &closeErr) {
		p.t.Fatalf("%s wants a close frame, gets: %v", p.name, e.end)
	}
	if len(codes) > 0 && !slices.Contains(codes, closeErr.Code) {
		p.t.Fatalf("%s wants close code %v, gets %v %q", p.name, codes, closeErr.Code, closeErr.Reason)
	}
	if what := p.r.secrets.In([]byte(closeErr.Reason)); what != "" {
		p.t.Fatalf("%s: the close reason leaks %s", p.name, what)
	}
}

// wantEnd wants the connection to be over, in whatever way.
func (p *peer) wantEnd() {
	p.t.Helper()
	e, err := p.next(waitTimeout)
	switch {
	case err != nil:
		p.t.Fatalf("%s wants the end of the connection: %v", p.name, err)
	case e.end == nil:
		p.failUnexpected("the end of the connection", e.frame)
	}
}

// wantMessage wants m, byte for byte, from the peer with that key.
func (p *peer) wantMessage(from *identity, m message) {
	p.t.Helper()
	what := labelOf(m.ciphertext) + " from " + from.name
	f := p.want(what)
	got := f.GetMessage()
	switch {
	case got == nil:
		p.failUnexpected(what, f)
	case !bytes.Equal(got.GetPeer(), from.key):
		p.t.Fatalf("%s wants %s, gets %q from another sender", p.name, what, labelOf(got.GetCiphertext()))
	case !bytes.Equal(got.GetCiphertext(), m.ciphertext):
		p.t.Fatalf("%s wants %s, gets %q", p.name, what, labelOf(got.GetCiphertext()))
	case !bytes.Equal(got.GetNonce(), m.nonce):
		p.t.Fatalf("%s gets %s with another nonce", p.name, what)
	case got.GetLive() != m.live:
		p.t.Fatalf("%s gets %s with live=%v", p.name, what, got.GetLive())
	}
}

// wantMessages wants all of them in this order.
func (p *peer) wantMessages(from *identity, ms ...message) {
	p.t.Helper()
	for _, m := range ms {
		p.wantMessage(from, m)
	}
}

func (p *peer) wantPeerOffline(id *identity) {
	p.t.Helper()
	what := "PeerOffline for " + id.name
	f := p.want(what)
	if f.GetPeerOffline() == nil || !bytes.Equal(f.GetPeerOffline().GetPeer(), id.key) {
		p.failUnexpected(what, f)
	}
}

func (p *peer) wantOnline(id *identity) { p.t.Helper(); p.wantStatus(id, skaldpb.Status_STATUS_ONLINE) }

func (p *peer) wantOffline(id *identity) {
	p.t.Helper()
	p.wantStatus(id, skaldpb.Status_STATUS_OFFLINE)
}

func (p *peer) wantStatus(id *identity, status skaldpb.Status) {
	p.t.Helper()
	what := status.String() + " of " + id.name
	f := p.want(what)
	got := f.GetPresenceEvent()
	if got == nil || !bytes.Equal(got.GetPubkey(), id.key) || got.GetStatus() != status {
		p.failUnexpected(what, f)
	}
}

// wantPresence requests the presence list, and expects exactly ids.
func (p *peer) wantPresence(ids ...*identity) {
	p.t.Helper()
	p.wantListed(p.list(), ids)
}

// wantListed wants the keys of a PresenceList to be exactly those of ids.
func (p *peer) wantListed(online [][]byte, ids []*identity) {
	p.t.Helper()
	var want [][]byte
	var names []string
	for _, id := range ids {
		want = append(want, id.key)
		names = append(names, id.name)
	}
	slices.SortFunc(online, bytes.Compare)
	slices.SortFunc(want, bytes.Compare)
	if !slices.EqualFunc(online, want, bytes.Equal) {
		p.t.Fatalf("%s wants %s to be online, is told %d keys", p.name, strings.Join(names, ", "), len(online))
	}
}

// list requests and returns the presence list.
func (p *peer) list() [][]byte {
	p.t.Helper()
	p.send(framePresenceRequest())
	f := p.want("PresenceList")
	if f.GetPresenceList() == nil {
		p.failUnexpected("nothing but PresenceList", f)
	}
	return f.GetPresenceList().GetOnline()
}

// wantNothing is a barrier. It waits until the relay has handled this peer's frames, and fails if
// the peer has received any frame that the test has not read.
func (p *peer) wantNothing() { p.t.Helper(); p.list() }

// confirmDelay is slightly more than the time after which a front without pings takes a frame from
// the recipient as confirmation of a message.
const confirmDelay = 2200 * time.Millisecond

// confirmByActivity confirms everything received so far on a front without pings, by sending a
// frame after confirmDelay. Otherwise the peer's next connection would get it all again.
func (p *peer) confirmByActivity() {
	p.t.Helper()
	if p.r.KnowsDelivery {
		return
	}
	p.wantNothing() // the relay has handled the peer's earlier frames
	time.Sleep(confirmDelay)
	p.wantNothing()
}

// wantConfirmed returns when the relay knows that this peer has what it was sent so far, and has
// sent nothing else.
func (p *peer) wantConfirmed() {
	p.t.Helper()
	if !p.r.KnowsDelivery {
		time.Sleep(confirmDelay)
	} else if err := p.await(waitTimeout, func() bool { return !p.awaitsPing }); err != nil {
		p.t.Fatalf("%s wants a ping after the messages: %v", p.name, err)
	}
	// The first answer shows that the pong is written, since one goroutine does
	// both; the second that the relay has read it.
	p.wantNothing()
	p.wantNothing()
}

func (p *peer) wantAuthorizeOk(n int) {
	p.t.Helper()
	f := p.want("AuthorizeOk")
	if f.GetAuthorizeOk() == nil || int(f.GetAuthorizeOk().GetAuthorized()) != n {
		p.t.Fatalf("%s wants AuthorizeOk for %d clients, gets %s", p.name, n, describe(f))
	}
}

func (p *peer) wantPairingReady(ttl uint32) {
	p.t.Helper()
	f := p.want("PairingReady")
	if f.GetPairingReady() == nil || f.GetPairingReady().GetTtl() != ttl {
		p.t.Fatalf("%s wants PairingReady for %d s, gets %s", p.name, ttl, describe(f))
	}
}

func (p *peer) wantPairingStopOk() {
	p.t.Helper()
	if f := p.want("PairingStopOk"); f.GetPairingStopOk() == nil {
		p.failUnexpected("PairingStopOk", f)
	}
}

func (p *peer) wantClientPaired(id *identity) {
	p.t.Helper()
	what := "ClientPaired for " + id.name
	f := p.want(what)
	got := f.GetClientPaired()
	if got == nil || !bytes.Equal(got.GetClientEd25519Pub(), id.key) ||
		!bytes.Equal(got.GetClientX25519Pub(), id.exchange) || got.GetPlatform() != id.platform {
		p.failUnexpected(what, f)
	}
}
