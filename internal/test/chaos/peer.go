package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// peer is one connection of an agent or a phone. Its reader records arriving messages in the ledger,
// which checks for loss and order. The relay follows stored messages with a numbered ping, and the
// pong confirms them. The relay handles frames in order, so the answer to a PresenceRequest shows that
// it has handled the pong and all other earlier frames.
type peer struct {
	s      *scenario
	m      *member
	w      *wire
	connID uint32
	// arrived, if set, hears of every message, in the reader's goroutine.
	arrived func(Message)

	asking sync.Mutex // keeps asked in the order in which the requests are sent
	mu     sync.Mutex
	asked  []func() // a callback for each unanswered PresenceRequest
	calls  []*call
	// Since the beginning of the connection:
	refused int // Errors queue_full
	offline int // PeerOffline

	// Owned by the reader. Stored messages move from unpinged to pinged when a pong has been sent for
	// them.
	unpinged, pinged []Message
	confirming       bool
	unconfirmed      int64 // messages that have come and are not confirmed

	done chan struct{} // closed when the reader has ended
	err  error         // why it has; readable when done is closed
}

// call waits for one frame.
type call struct {
	is    func(*skaldpb.RelayFrame) bool
	reply chan *skaldpb.RelayFrame
}

// authError is the refusal of an Auth.
type authError struct{ code string }

func (e *authError) Error() string { return "the relay refuses: " + e.code }

// refusedWith reports whether err is the refusal of an Auth with this code.
func refusedWith(err error, code string) bool {
	var refusal *authError
	return errors.As(err, &refusal) && refusal.code == code
}

var errSilent = errors.New("the relay does not answer")

var lastConnID atomic.Uint32

// handshake answers the challenge of a new connection with auth, which signer signs. It registers the
// challenge as a secret.
func (s *scenario) handshake(w *wire, signer *member, auth *skaldpb.Auth) error {
	if err := w.nc.SetReadDeadline(time.Now().Add(stepTimeout)); err != nil {
		return fmt.Errorf("failed to begin: %w", err)
	}
	f, err := w.readFrame()
	if err != nil {
		return err
	}
	nonce := f.GetChallenge().GetNonce()
	if len(nonce) != 32 {
		return fmt.Errorf("the first frame is %T, want a challenge", f.GetFrame())
	}
	s.secrets.Add("a challenge", nonce)
	if err := w.send(signer.Answer(nonce, auth)); err != nil {
		return err
	}
	if f, err = w.readFrame(); err != nil {
		return err
	}
	switch {
	case f.GetAuthError() != nil:
		return &authError{f.GetAuthError().GetCode()}
	case f.GetAuthOk() == nil:
		return fmt.Errorf("the answer to Auth is %T, want AuthOk or AuthError", f.GetFrame())
	}
	return w.nc.SetDeadline(time.Time{})
}

// readFrame returns the next frame that is no ping.
func (w *wire) readFrame() (*skaldpb.RelayFrame, error) {
	for {
		op, payload, err := w.read()
		switch {
		case err != nil:
			return nil, err
		case op == ws.OpPing:
			if err := w.write(ws.NewPongFrame(payload)); err != nil {
				return nil, err
			}
		case op == ws.OpBinary:
			return decode(payload)
		}
	}
}

func decode(b []byte) (*skaldpb.RelayFrame, error) {
	f := &skaldpb.RelayFrame{}
	if err := proto.Unmarshal(b, f); err != nil {
		return nil, errors.New("the relay sent a malformed frame")
	}
	return f, nil
}

func (w *wire) send(f *skaldpb.RelayFrame) error {
	return w.write(ws.NewBinaryFrame(rawpeer.Marshal(f)))
}

// login connects and authenticates, and reads no further.
func (s *scenario) login(ctx context.Context, m *member, v dialOptions) (*peer, error) {
	w, err := dialWire(ctx, s.relay.Address, s.relay.TLS, v)
	if err != nil {
		return nil, err
	}
	return s.loginOver(w, m)
}

// loginOver is like login, for a connection that is open. It ends that connection on an error.
func (s *scenario) loginOver(w *wire, m *member) (*peer, error) {
	p := &peer{s: s, m: m, w: w, connID: lastConnID.Add(1), done: make(chan struct{})}
	if err := s.handshake(w, m, m.auth()); err != nil {
		w.abort()
		return nil, err
	}
	return p, nil
}

// connect connects, authenticates, and reads from then on.
func (s *scenario) connect(ctx context.Context, m *member, v dialOptions) (*peer, error) {
	p, err := s.login(ctx, m, v)
	if err != nil {
		return nil, err
	}
	p.listen()
	return p, nil
}

// listen starts the reader.
func (p *peer) listen() {
	go func() {
		defer close(p.done)
		p.err = p.read()
		_ = p.w.nc.Close()
		p.s.unconfirmed.Add(-p.unconfirmed) // these will never be confirmed
	}()
}

func (p *peer) read() error {
	for {
		op, payload, err := p.w.read()
		if err != nil {
			return err
		}
		switch op {
		case ws.OpPing:
			err = p.ping(payload)
		case ws.OpBinary:
			err = p.frame(payload)
		}
		if err != nil {
			return err
		}
	}
}

// ping answers. Only the ping with a number asks for a confirmation.
func (p *peer) ping(payload []byte) error {
	if err := p.w.write(ws.NewPongFrame(payload)); err != nil {
		return err
	}
	if len(payload) == 0 {
		return nil
	}
	p.pinged = append(p.pinged, p.unpinged...)
	p.unpinged = nil
	return p.confirm()
}

// confirm sends a request after the pong. When the answer is there the relay has handled the pong,
// and what it confirms must never come again.
func (p *peer) confirm() error {
	if p.confirming || len(p.pinged) == 0 {
		return nil
	}
	batch := p.pinged
	p.confirming = true
	p.pinged = nil
	return p.ask(func() {
		p.s.ledger.confirm(batch...)
		p.unconfirmed -= int64(len(batch))
		p.s.unconfirmed.Add(-int64(len(batch)))
		p.confirming = false
		_ = p.confirm() // if it fails, the reader will see that as well
	})
}

func (p *peer) frame(b []byte) error {
	f, err := decode(b)
	if err != nil {
		return err
	}
	switch {
	case f.GetMessage() != nil:
		p.message(f.GetMessage())
	case f.GetPresenceList() != nil:
		p.mu.Lock()
		if len(p.asked) == 0 {
			p.mu.Unlock()
			return errors.New("the relay sent a PresenceList that was not requested")
		}
		answered := p.asked[0]
		p.asked = p.asked[1:]
		p.mu.Unlock()
		answered()
	case f.GetPresenceEvent() != nil:
	case f.GetPeerOffline() != nil:
		p.mu.Lock()
		p.offline++
		p.mu.Unlock()
	case f.GetError().GetCode() == "queue_full":
		p.mu.Lock()
		p.refused++
		p.mu.Unlock()
	default:
		return p.answer(f)
	}
	return nil
}

func (p *peer) message(m *skaldpb.Message) {
	l, err := p.s.codec.decode(m.GetCiphertext(), m.GetNonce())
	switch sender := p.s.memberByKey(m.GetPeer()); {
	case err != nil:
		p.s.ledger.ReportFault("%s got a message that has changed: %v", p.m, err)
		return
	case l.To != p.m.id || l.Live != m.GetLive() || sender == nil || sender.id != l.From:
		p.s.ledger.ReportFault("%s got %v, with another address", p.m, l)
		return
	}
	p.s.ledger.Arrive(p.connID, l)
	if !l.Live {
		p.unpinged = append(p.unpinged, l)
		p.unconfirmed++
		p.s.unconfirmed.Add(1)
	}
	if p.arrived != nil {
		p.arrived(l)
	}
}

// answer passes a frame to the first call that waits for it. An Error without a waiting call is
// recorded as a fault.
func (p *peer) answer(f *skaldpb.RelayFrame) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range p.calls {
		if c.is(f) || f.GetError() != nil {
			p.calls = append(p.calls[:i:i], p.calls[i+1:]...)
			c.reply <- f
			return nil
		}
	}
	if e := f.GetError(); e != nil {
		p.s.ledger.ReportFault("%s got an Error %s", p.m, e.GetCode())
	}
	return nil // ClientPaired comes again after each Auth of the agent
}

// expect waits for a frame from now on.
func (p *peer) expect(is func(*skaldpb.RelayFrame) bool) *call {
	c := &call{is, make(chan *skaldpb.RelayFrame, 1)}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, c)
	return c
}

// await returns the frame. An Error in its place is an error.
func (p *peer) await(c *call) (*skaldpb.RelayFrame, error) {
	timeout := time.NewTimer(stepTimeout)
	defer timeout.Stop()
	select {
	case f := <-c.reply:
		if e := f.GetError(); e != nil {
			return nil, fmt.Errorf("the relay answers with %s", e.GetCode())
		}
		return f, nil
	case <-p.done:
		return nil, p.err
	case <-timeout.C:
		return nil, errSilent
	}
}

// request sends a frame and waits for its answer.
func (p *peer) request(f *skaldpb.RelayFrame, is func(*skaldpb.RelayFrame) bool) (*skaldpb.RelayFrame, error) {
	c := p.expect(is)
	if err := p.w.send(f); err != nil {
		return nil, err
	}
	return p.await(c)
}

// ask sends a PresenceRequest. answered is called by the reader.
func (p *peer) ask(answered func()) error {
	p.asking.Lock()
	defer p.asking.Unlock()
	p.mu.Lock()
	p.asked = append(p.asked, answered)
	p.mu.Unlock()
	return p.w.send(rawpeer.PresenceRequest())
}

// barrier waits until the relay has handled all that was sent before. It returns
// how many messages it has refused since the connection began.
func (p *peer) barrier() (refused int, err error) {
	answered := make(chan int, 1)
	if err := p.ask(func() { answered <- p.refusals() }); err != nil {
		return 0, err
	}
	timeout := time.NewTimer(stepTimeout)
	defer timeout.Stop()
	select {
	case n := <-answered:
		return n, nil
	case <-p.done:
		select { // the answer may have been the last frame
		case n := <-answered:
			return n, nil
		default:
			return 0, p.err
		}
	case <-timeout.C:
		return 0, errSilent
	}
}

// refusals returns how many messages the relay has refused with queue_full since the connection began.
func (p *peer) refusals() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}

// post writes messages. Nothing is known about them before the next barrier.
func (p *peer) post(size int, messages ...Message) error {
	frames := make([]ws.Frame, 0, len(messages))
	for _, l := range messages {
		frames = append(frames, p.s.encode(l, size))
	}
	return p.w.write(frames...)
}

// leave says goodbye and waits for the end.
func (p *peer) leave() {
	p.w.sendClose()
	timeout := time.NewTimer(stepTimeout)
	defer timeout.Stop()
	select {
	case <-p.done:
	case <-timeout.C:
		p.abort()
	}
}

// abort breaks the connection off. Nothing is read from it after that.
func (p *peer) abort() {
	p.w.abort()
	<-p.done
}
