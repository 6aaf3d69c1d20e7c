package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"blindpost/shared/gateway"
	"blindpost/shared/settings"
)

// A pipe joins two connections, its sides, so that the server forwards data between them without
// calling the handler. The handler sees only the first message of each, authenticates it and calls
// Pipe. This file matches the sides and ends the pipe; splice.go forwards the data.

// PipeEnd is the reason why a pipe has ended. It is a metric label.
type PipeEnd string

// The reasons.
const (
	PipeClosed     PipeEnd = "closed"     // one side has left, or the relay has closed it
	PipeIdle       PipeEnd = "idle"       // no data was forwarded for too long
	PipeHalfOpen   PipeEnd = "half_open"  // the second side did not connect in time
	PipeMismatched PipeEnd = "mismatched" // the second side was not the expected peer
)

// PipeLimits bound pipes. See the settings of the same names.
type PipeLimits struct {
	// HalfOpen is how long a connection may take to become a side, and then how long it waits for
	// the other. Idle is how long a pipe may go without forwarding data, and how long a side may
	// take to read a part.
	HalfOpen, Idle time.Duration
	// PerGroup is how many pipes a group may have, waiting ones included; a negative value allows none.
	PerGroup int
	// MaxFrame is the bytes of one message, Rate the bytes per second and direction; 0 is no
	// limit.
	MaxFrame, Rate int64
}

// PipesFrom reads the limits.
func PipesFrom(v settings.Values) PipeLimits {
	return PipeLimits{
		HalfOpen: settings.PipeHalfOpen.Of(v), Idle: settings.PipeIdle.Of(v), PerGroup: orNone(settings.PipesPerNamespace.Of(v)),
		MaxFrame: settings.PipeMaxFrame.Of(v), Rate: settings.PipeRate.Of(v),
	}
}

// pipes are the pipes of a server. A pipe is known by its key from its first side to its
// end, so that a third connection cannot take the place of a side.
type pipes struct {
	srv  *Server
	open atomic.Int32

	mu      sync.Mutex
	byKey   map[pipeKey]*pipe
	byGroup map[string]int
}

type pipeKey struct{ group, id string }

// pipe is two connections that are joined, or one that waits for the other.
type pipe struct {
	key    pipeKey
	first  *conn
	side   gateway.Side  // of first
	second *conn         // set before joined is closed
	joined chan struct{} // closed when there are two
	active atomic.Int64  // when something was last passed on, since srv.base

	mismatched bool // guarded by pipes.mu
}

// pipeSide is the extra state of a connection that is, or is about to become, one side of a pipe.
type pipeSide struct {
	// ctx ends when the connection closes.
	ctx    context.Context
	cancel context.CancelFunc
	// ready is closed when pipe is set. pipe is written under pipes.mu.
	ready chan struct{}
	pipe  *pipe
	// writeLock is held while whole frames are written to the transport: by the write goroutine, or
	// by the read goroutine of the other side. (A mutex would stop the time of a synctest bubble.)
	writeLock chan struct{}
	// taken is when the peer's transport last accepted forwarded data, since srv.base.
	taken atomic.Int64

	delivery

	// owned by the read goroutine
	firstHandled bool          // the handler has had the first message; later ones are forwarded
	size         int64         // of the message that is being passed on, so far
	rate         *rate.Limiter // nil for no limit
}

func newPipes(s *Server) *pipes {
	return &pipes{srv: s, byKey: make(map[pipeKey]*pipe), byGroup: make(map[string]int)}
}

func newPipeSide(s *Server) *pipeSide {
	e := &pipeSide{ready: make(chan struct{}), writeLock: make(chan struct{}, 1)}
	e.init()
	e.ctx, e.cancel = context.WithCancel(s.ctx)
	if bps := s.o.Pipes.Rate; bps > 0 {
		e.rate = rate.NewLimiter(rate.Limit(bps), int(min(max(bps, pipeBlock), 1<<30)))
	}
	return e
}

var _ gateway.Piper = (*Server)(nil)

// Pipes implements [gateway.Piper].
func (s *Server) Pipes(gateway.Conn) bool { return true }

// Pipe implements [gateway.Piper].
func (s *Server) Pipe(_ context.Context, id gateway.Conn, side gateway.Side) error {
	c := s.conns.get(id)
	switch {
	case c == nil || c.state() != stateOpen || !c.started():
		return gateway.ErrGone
	case c.side == nil:
		return gateway.ErrNoPipes
	}
	s.pipes.add(c, side)
	return nil
}

// add makes c a side of the pipe that side names, and creates the pipe if c is the first.
func (ps *pipes) add(c *conn, side gateway.Side) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if c.side.pipe != nil {
		return // this is a repeated call
	}
	k := pipeKey{side.Group, side.ID}
	p := ps.byKey[k]
	switch {
	case p == nil && ps.byGroup[k.group] >= ps.srv.o.Pipes.PerGroup:
		ps.srv.o.Observer.PipeRefused()
		_ = c.close(gateway.CloseTryLater, "too many pipes")
	case p == nil:
		p = &pipe{key: k, first: c, side: side, joined: make(chan struct{})}
		ps.byKey[k] = p
		ps.byGroup[k.group]++
		ps.open.Add(1)
		ps.srv.o.Observer.PipeOpened()
		c.side.setPipe(p)
		go ps.run(p)
	case p.second != nil:
		_ = c.close(gateway.ClosePolicy, "this pipe already has two sides")
	case p.side.Self != side.Peer || p.side.Peer != side.Self:
		p.mismatched = true
		_ = c.close(gateway.ClosePolicy, "the sides do not match")
		_ = p.first.close(gateway.ClosePolicy, "the sides do not match")
	default:
		p.second = c
		p.active.Store(int64(ps.srv.now()))
		c.side.setPipe(p)
		close(p.joined)
	}
}

func (e *pipeSide) setPipe(p *pipe) {
	e.pipe = p
	close(e.ready)
}

// run waits for the end of a pipe, and ends both sides.
func (ps *pipes) run(p *pipe) {
	why, closedSide := ps.await(p)
	ps.mu.Lock()
	delete(ps.byKey, p.key)
	ps.open.Add(-1)
	ps.byGroup[p.key.group]--
	if ps.byGroup[p.key.group] == 0 {
		delete(ps.byGroup, p.key.group)
	}
	second := p.second
	if p.mismatched {
		why = PipeMismatched
	}
	ps.mu.Unlock()
	code, reason := why.close()
	if closedSide != nil {
		code, reason = closedSide.closeForOtherSide()
	}
	for _, c := range []*conn{p.first, second} {
		switch {
		case c == nil:
		case closedSide != nil && closedSide.endedByPeer():
			c.closeAfter(closedSide, code, reason)
		default:
			_ = c.close(code, reason) // fails only if this side is closed already
		}
	}
	ps.srv.o.Observer.PipeEnded(why)
}

// await blocks until the pipe ends, and returns the reason. If a side has closed, it returns that side too.
func (ps *pipes) await(p *pipe) (PipeEnd, *conn) {
	o := &ps.srv.o.Pipes
	t := time.NewTimer(o.HalfOpen)
	defer t.Stop()
	select {
	case <-p.joined:
	case <-p.first.side.ctx.Done():
		return PipeClosed, p.first
	case <-t.C:
		return PipeHalfOpen, nil
	}
	for {
		left := o.Idle - (ps.srv.now() - ps.srv.sinceResume(time.Duration(p.active.Load())))
		if left <= 0 {
			return PipeIdle, nil
		}
		t.Reset(left)
		select {
		case <-p.first.side.ctx.Done():
			return PipeClosed, p.first
		case <-p.second.side.ctx.Done():
			return PipeClosed, p.second
		case <-t.C:
		}
	}
}

// joinDeadline returns the deadline by which the connection must join a pipe. It reports false if it has
// joined one.
func (e *pipeSide) joinDeadline(c *conn) (time.Duration, bool) {
	return c.srv.sinceResume(time.Duration(c.openedAt.Load())) + c.srv.o.Pipes.HalfOpen, !e.hasPipe()
}

// hasPipe reports whether the connection has been added to a pipe. From then on Post refuses messages for it,
// because they could land between the fragments of a forwarded message.
func (e *pipeSide) hasPipe() bool {
	select {
	case <-e.ready:
		return true
	default:
		return false
	}
}

// close returns the close code and reason for an end that neither side has caused.
func (e PipeEnd) close() (gateway.CloseCode, string) {
	if e == PipeHalfOpen {
		return gateway.CloseGoingAway, "the other side did not connect"
	}
	return gateway.CloseGoingAway, "idle"
}

// closeForOtherSide returns the close code and reason that tell the other side that c has ended.
// 1000 means that c's peer closed after a complete message, so no data is missing. Every other case
// is 1001: there may have been more.
func (c *conn) closeForOtherSide() (gateway.CloseCode, string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch w := c.cause; {
	case w.midMessage:
		return gateway.CloseGoingAway, "the other side left in the middle of a message"
	case w.byPeer && orderly(w.code):
		return gateway.CloseNormal, "the other side has left"
	case w.byPeer: // do not pass the peer's own reason off as the relay's
		return gateway.CloseGoingAway, fmt.Sprintf("the other side ended with %d", w.code)
	case w.reason == "":
		return gateway.CloseGoingAway, "the other side: closed by the relay"
	default:
		return gateway.CloseGoingAway, "the other side: " + w.reason
	}
}

// other is the other side of c; nil if c waits for it.
func (p *pipe) other(c *conn) *conn {
	if c == p.first {
		return p.second
	}
	return p.first
}
