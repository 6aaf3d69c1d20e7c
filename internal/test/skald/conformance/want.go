package conformance

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/skald/rawpeer"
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
	p.t.Fatalf("%s wants %s, gets %s%s", p.name, what, rawpeer.Describe(f), p.unread())
}

// wantRefusal wants AuthError and the end of the connection.
func (p *peer) wantRefusal(code string) {
	p.t.Helper()
	p.WantAuthError(code)
	p.wantClosed(websocket.StatusPolicyViolation, websocket.StatusMessageTooBig, websocket.StatusTryAgainLater)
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

// wantPresence requests the presence list, and expects exactly ids.
func (p *peer) wantPresence(ids ...*rawpeer.Identity) {
	p.t.Helper()
	p.wantListed(p.AskPresence(), ids)
}

// wantListed wants the keys of a PresenceList to be exactly those of ids.
func (p *peer) wantListed(online [][]byte, ids []*rawpeer.Identity) {
	p.t.Helper()
	var want [][]byte
	var names []string
	for _, id := range ids {
		want = append(want, id.Pub)
		names = append(names, id.Name)
	}
	slices.SortFunc(online, bytes.Compare)
	slices.SortFunc(want, bytes.Compare)
	if !slices.EqualFunc(online, want, bytes.Equal) {
		p.t.Fatalf("%s wants %s to be online, is told %d keys", p.name, strings.Join(names, ", "), len(online))
	}
}

// wantNothing is a barrier. It waits until the relay has handled this peer's frames, and fails if
// the peer has received any frame that the test has not read.
func (p *peer) wantNothing() { p.t.Helper(); p.AskPresence() }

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
