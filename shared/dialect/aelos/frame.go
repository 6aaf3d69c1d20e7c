package aelos

import (
	"context"
	"time"

	"blindpost/internal/frameretry"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// router forwards the frames of attached peers between a boat and its viewers.
type router struct {
	*base
	rosters  *rosterStore
	settler  *settler
	respond  *responder
	limiter  *rateLimiter
	attacher *attacher
}

// Frame handles one frame.
func (d *Dialect) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	if e.Redelivered && sometimes.True(c.WasDone(), "aelos: a handled frame is redelivered") {
		return gateway.FrameResult{ReadLimit: d.lim().MaxFrame}, nil
	}
	if e.Retried && !isSafeToRepeat(e) {
		return gateway.FrameResult{}, frameretry.ErrUnsafe
	}
	start := time.Now()
	kind, err := d.frame(ctx, c, e)
	// A redelivered batch could otherwise forward a command that was refused, or refuse one that was forwarded.
	if err == nil && e.Followed && kind == kindCommand {
		err = d.deps.Conns.SaveDone(ctx, c)
	}
	d.deps.Observer.Frame(name, kind, time.Since(start))
	// Every result has the limit, because the settings may have changed.
	return gateway.FrameResult{ReadLimit: d.lim().MaxFrame}, err
}

// isSafeToRepeat reports whether a second run of a frame does less harm than closing its connection. A repeated handshake
// can leave the ends with different keys, and a repeated command can be both forwarded and refused. A viewer drops the copy
// of a boat's payload by its counter.
func isSafeToRepeat(e gateway.FrameEvent) bool {
	if e.Text {
		m, err := parseControl(e.Data)
		return err == nil && (m.t == typePing || m.t == typePong)
	}
	kind := kindOf(e.Data, true)
	return kind == kindSnapshot || kind == kindResult
}

// frame dispatches a frame, and returns its kind for metrics. The first frame of a connection, and any
// redelivery of it, is handled as the hello.
func (d *Dialect) frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, error) {
	sess, admitted := sessionOf(c)
	if !admitted || (e.ID != "" && e.ID == sess.hello) {
		return typeHello, d.attacher.hello(ctx, c, e)
	}
	if e.Oversize || int64(len(e.Data)) > d.lim().MaxFrame {
		d.drop(dropTooLarge)
		return kindOversize, d.respond.failWith(ctx, c, codeLimit, "the frame is larger than allowed", gateway.CloseTooLarge)
	}
	if !d.deps.Now().Before(d.attacher.closeTime(sess.expires)) {
		return kindUnexpected, d.respond.fail(ctx, c, codeAuth, refusedText)
	}
	r, err := d.rosters.loadShared(ctx, sess.group)
	if err != nil {
		return kindUnexpected, err
	}
	if sess.role == roleBoat {
		return d.router.fromBoat(ctx, c, sess, r, e)
	}
	return d.router.fromViewer(ctx, c, sess, r, e)
}

// wrongDirection answers a frame that its sender must not send (section 3).
func (rp *responder) wrongDirection(ctx context.Context, c *core.Conn) (string, error) {
	return kindUnexpected, rp.fail(ctx, c, codeProto, "this role must not send this frame")
}

// unreadable answers a control frame that cannot be read.
func (rp *responder) unreadable(ctx context.Context, c *core.Conn) (string, error) {
	return kindUndecodable, rp.fail(ctx, c, codeProto, "the frame cannot be read")
}

// tooMany closes the connection of a peer that has exceeded a rate limit with frames that must not
// be dropped silently.
func (rp *responder) tooMany(ctx context.Context, c *core.Conn) error {
	return rp.fail(ctx, c, codeLimit, "too many frames on this connection")
}

// largeHandshake reports whether a handshake is larger than allowed. A real one has a few
// hundred bytes; a sender must not make the recipient read much more.
func (rp *responder) largeHandshake(data []byte) bool {
	most := rp.lim().MaxHandshake
	return most > 0 && int64(len(data)) > most
}

func (rp *responder) tooLargeHandshake(ctx context.Context, c *core.Conn) error {
	rp.drop(dropTooLarge)
	return rp.failWith(ctx, c, codeLimit, "the handshake is larger than allowed", gateway.CloseTooLarge)
}

func (rp *responder) pong(ctx context.Context, c *core.Conn) error {
	return rp.reply(ctx, c, bareFrame{T: typePong})
}
