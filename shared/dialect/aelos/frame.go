package aelos

import (
	"context"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file is the entry point for frames. It sorts out redelivered, oversized and late ones, and passes the others to
// hello.go, boat.go or viewer.go.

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
	// An earlier run has handled this command; see SaveDone below.
	if e.Redelivered && sometimes.True(c.WasDone(), "aelos: a handled frame is redelivered") {
		return gateway.FrameResult{ReadLimit: d.lim().MaxFrame}, nil
	}
	// The binary front retries a frame whose handler has failed, perhaps after it forwarded the frame. With this
	// error the connection is closed instead.
	if e.Retried && !isSafeToRepeat(e) {
		return gateway.FrameResult{}, frameretry.ErrUnsafe
	}
	start := time.Now()
	kind, err := d.frame(ctx, c, e)
	// A command is refused because the boat is offline. Then the handler dies at a later frame of the same batch
	// (e.Followed), and the queue redelivers all of it. If the boat is back by then, it would carry out a command whose
	// viewer was told that it failed. The reverse is possible too, so the command is recorded as done.
	if err == nil && e.Followed && kind == kindCommand {
		err = d.deps.Conns.SaveDone(ctx, c)
	}
	d.deps.Observer.Frame(name, kind, time.Since(start))
	// Every result has the limit, because the settings may have changed.
	return gateway.FrameResult{ReadLimit: d.lim().MaxFrame}, err
}

// isSafeToRepeat reports whether a second run of a frame does less harm than closing its connection. A repeated handshake
// can leave the ends with different keys, and a repeated command can be both forwarded and refused. A viewer drops the
// duplicate of a boat's payload by its counter.
func isSafeToRepeat(e gateway.FrameEvent) bool {
	if e.Text {
		m, err := parseControl(e.Data)
		return err == nil && (m.t == typePing || m.t == typePong)
	}
	kind := kindOf(e.Data, hasTag)
	return kind == kindSnapshot || kind == kindResult
}

// frame dispatches a frame, and returns its kind for metrics. The first frame of a connection, and any
// redelivery of it, is handled as the hello.
func (d *Dialect) frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, error) {
	sess, authenticated := sessionOf(c)
	isHelloAgain := e.ID != "" && e.ID == sess.hello
	if !authenticated || isHelloAgain {
		return typeHello, d.attacher.hello(ctx, c, e)
	}
	if e.Oversize || int64(len(e.Data)) > d.lim().MaxFrame {
		d.countDrop(dropTooLarge)
		return kindOversize, d.respond.failWith(ctx, c, codeLimit, "the frame is larger than allowed", gateway.CloseTooLarge)
	}
	if !d.deps.Now().Before(d.attacher.closeTime(sess.expires)) { // the token has expired, and jobExpiry has not run yet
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
