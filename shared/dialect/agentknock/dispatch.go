package agentknock

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// Every frame enters here. This file checks its rate, size and form, and passes it on to client.go or device.go.

// frameHandler turns the frames of clients and devices into commands, and answers them.
type frameHandler struct {
	deps      *deps
	limits    *atomic.Pointer[Limits]
	store     *store
	outbox    *outbox
	exchanges *exchanges
	registry  *registry
}

// Frame handles one frame of a peer.
func (d *Dialect) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	// An earlier run has handled this frame; see SaveDone below.
	if e.Redelivered && sometimes.True(c.WasDone(), "agentknock: a handled frame is redelivered") {
		return gateway.FrameResult{}, nil
	}
	start := time.Now()
	kind, err := d.frames.handle(ctx, c, e)
	// A device suspends a client and activates it again, and both frames are in one batch (e.Followed). If the invocation
	// dies, SQS delivers both again, and the first would close the client's connections once more. So it is recorded as
	// done. Other frames need no such record, because an exchange only moves forward.
	if err == nil && e.Followed && kind == typeSetClientState {
		err = d.deps.Conns.SaveDone(ctx, c)
	}
	d.deps.Observer.Frame(name, kind, time.Since(start))
	return gateway.FrameResult{}, err
}

// Metric labels for frames that are refused before their type is known.
const (
	kindOversize    = "oversize"
	kindUndecodable = "undecodable"
	kindFlood       = "rate_limited"
)

// handle validates a frame and dispatches it by the sender's role. It returns the frame's metric
// label.
func (fh *frameHandler) handle(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, error) {
	s, err := sessionOf(c)
	if err != nil {
		return kindUndecodable, err
	}
	ok, err := fh.deps.Conns.TakeMessageOf(ctx, c, fh.limits.Load().FramesPerMinute)
	switch {
	case err != nil:
		return kindFlood, err
	case !ok:
		f := &fault{code: codeRateLimited, message: "too many frames on this connection", retryAfter: rate.Length}
		return kindFlood, fh.outbox.failAndClose(ctx, c, scope{}, f, gateway.CloseTryLater)
	case e.Oversize || len(e.Data) > MaxFrame:
		return kindOversize, fh.outbox.close(ctx, c.ID, gateway.CloseTooLarge, "the frame is larger than 256 KiB")
	case !e.Text:
		return kindUndecodable, fh.outbox.rejectFrame(ctx, c, scope{}, "frames must be text")
	}
	rules := clientRules
	if s.role() == roleDevice {
		rules = deviceRules
	}
	f, err := decode(e.Data, rules)
	if err != nil {
		return kindUndecodable, fh.outbox.rejectFrame(ctx, c, s.visible(f.scope), err.Error())
	}
	if s.role() == roleDevice {
		return f.Type, fh.deviceFrame(ctx, c, s, f)
	}
	// A connection serves one client. That of a pairing also serves only one exchange, whose id is the client's id.
	if f.Client != s.Client || (s.Pairing != nil && f.Request != s.Client) {
		return f.Type, fh.outbox.rejectFrame(ctx, c, scope{}, "the frame names a client or request that does not belong to this connection")
	}
	// The core locks the device only for the device's own frames, because a client is no member.
	release, err := fh.store.lockDevice(ctx, s.keys())
	if err != nil {
		return f.Type, err
	}
	defer release()
	err = fh.clientFrame(ctx, c, s, f, cmp.Or(e.At, fh.deps.Now()))
	if err != nil && f.Type == typeMessage {
		// The message may be stored and acked, but not posted to the device. The client will not send it again, and on
		// Lambda the queue gives up on a frame that keeps failing. So a job posts the message later, if it still waits.
		err = errors.Join(err, fh.outbox.scheduleDeliveryCheck(ctx, s.keys(), f.scope))
	}
	return f.Type, err
}

// visible is the scope of an error as the peer may see it: without the ids of other
// clients.
func (s *session) visible(sc scope) scope {
	if s.Client != "" && sc.Client != s.Client {
		return scope{}
	}
	return sc
}
