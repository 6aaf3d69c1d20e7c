package skald

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/relay/mailbox"
)

// Frame decodes one frame and gives it to its handler.
func (d *Dialect) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	if e.Redelivered && !awaitsAuth(c) && sometimes.True(c.WasDone(), "skald: a handled frame is redelivered") {
		return gateway.FrameResult{ReadLimit: d.readLimit(c)}, nil
	}
	start := time.Now()
	kind, res, err := d.frame(ctx, c, e)
	d.deps.Observer.Frame(d.Name(), kind, time.Since(start))
	return res, err
}

// awaitsAuth reports whether c has not authenticated yet. Conn.Private holds the challenge until it has.
func awaitsAuth(c *core.Conn) bool { return c.Private != nil }

// frame handles one frame, and returns its kind for the metrics.
func (d *Dialect) frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, gateway.FrameResult, error) {
	if awaitsAuth(c) {
		return d.firstFrame(ctx, c, e)
	}
	kind, o, err := d.nextFrame(ctx, c, e)
	if err == nil {
		err = d.respond(ctx, c, o)
	}
	if err == nil && e.Followed && mustNotRunLate(c, kind, o) {
		err = d.deps.Conns.SaveDone(ctx, c)
	}
	// Every result has the limit, because the settings may have changed.
	return kind, gateway.FrameResult{ReadLimit: d.readLimit(c)}, err
}

// mustNotRunLate reports whether a handled frame would do harm if a redelivered batch ran it again after later frames.
// Without acknowledged delivery, a mailbox recognises only a sender's last message, live messages are not recorded, and
// answers have no ids. Frames that are ignored or over a rate limit are left out, so that a flood causes no writes.
func mustNotRunLate(c *core.Conn, kind string, o outcome) bool {
	return !c.Acknowledges() && !o.retry && (kind == "message" || o.answer != nil)
}

// firstFrame handles the only frame that is accepted before AuthOk, an Auth.
func (d *Dialect) firstFrame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, gateway.FrameResult, error) {
	const kind = "auth"
	refuse := func(code, message string) (string, gateway.FrameResult, error) {
		return kind, gateway.FrameResult{}, d.refuse(ctx, c, "", code, message)
	}
	var f skaldpb.RelayFrame
	switch {
	case e.Oversize || int64(len(e.Data)) > d.lim().MaxFrame:
		return refuse(codePayloadTooLarge, "the frame is larger than allowed")
	case d.deps.Now().Sub(c.At) >= d.lim().ChallengeTimeout:
		if err := d.authenticator.pairer.finishLate(ctx, c, e.Data); err != nil {
			return kind, gateway.FrameResult{}, err
		}
		return refuse(codeChallengeTimeout, "no Auth within the time allowed")
	case e.Text:
		return refuse(codeBadRequest, "frames must be binary")
	case proto.Unmarshal(e.Data, &f) != nil:
		return refuse(codeBadRequest, "the frame cannot be decoded")
	case f.GetAuth() == nil:
		return refuse(codeBadRequest, "the first frame must be Auth")
	}
	ok, err := d.authenticator.auth(ctx, c, f.GetAuth())
	res := gateway.FrameResult{}
	if ok {
		res.ReadLimit = d.readLimit(c)
	}
	return kind, res, err
}

// readLimit is the largest frame that an authenticated peer may send.
func (d *base) readLimit(c *core.Conn) int64 {
	if !c.Joined() {
		return d.lim().MaxFrame // a connection for pairing
	}
	limit := max(d.lim().MaxFrame, d.lim().MaxLiveFrame)
	if c.Acknowledges() {
		return max(limit, minAckedReadLimit)
	}
	return limit
}

// nextFrame handles a frame of an authenticated peer (section 13).
func (d *Dialect) nextFrame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (kind string, o outcome, err error) {
	if e.Oversize {
		return "oversize", failure(codePayloadTooLarge, "the frame is larger than allowed"), nil
	}
	if e.Text {
		return "text", outcome{}, nil // ignored: the transport is binary
	}
	size := int64(len(e.Data))
	if peer := canonicalLive(e.Data); peer != nil && c.Joined() && size <= d.lim().MaxLiveFrame {
		o, err = d.forward(ctx, c, e.Data, peer)
		return "message", o, err
	}
	var f skaldpb.RelayFrame
	switch {
	case proto.Unmarshal(e.Data, &f) != nil:
		o, err = d.reject(ctx, c, "the frame cannot be decoded")
		return "undecodable", o, err
	case f.GetMessage() != nil:
		o, err = d.message(ctx, c, &f, size, &mailbox.Message{})
		return "message", o, err
	case c.Acknowledges() && f.GetFrame() == nil && (f.GetAck() != 0 || f.GetEnvelope() != nil):
		return d.ackedFrame(ctx, c, &f, e)
	case c.Acknowledges() && f.GetAuth() != nil:
		return "auth", outcome{}, nil // a proxy has repeated it
	case c.Role == roleAgent && isControl(&f) && size <= d.lim().MaxFrame:
		return commandKind(&f), outcome{}, d.controlOnce(ctx, c, &f)
	}
	return d.command(ctx, c, &f, size)
}

// kindRelayOnly is the kind of a frame that only the relay may send.
const kindRelayOnly = "relay_only"

// commandKind returns the metric label of a frame other than a Message.
func commandKind(f *skaldpb.RelayFrame) string {
	switch f.GetFrame().(type) {
	case *skaldpb.RelayFrame_PresenceRequest:
		return "presence_request"
	case *skaldpb.RelayFrame_Authorize:
		return "authorize"
	case *skaldpb.RelayFrame_PairingStart:
		return "pairing_start"
	case *skaldpb.RelayFrame_PairingStop:
		return "pairing_stop"
	case *skaldpb.RelayFrame_Auth:
		return "auth"
	case nil:
		return "empty"
	}
	return kindRelayOnly
}

// command handles a frame other than a Message. It ignores one that only the relay may send.
func (d *Dialect) command(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, size int64) (kind string, o outcome, err error) {
	switch {
	case size > d.lim().MaxFrame:
		return "oversize", failure(codePayloadTooLarge, "the frame is larger than allowed"), nil
	case f.GetPresenceRequest() != nil:
		o, err = d.presenceRequest(ctx, c)
	case isControl(f):
		o, err = d.control(ctx, c, f)
	case f.GetAuth() != nil && !sometimes.True(c.WasDone(), "skald: an accepted Auth comes again"):
		o, err = d.reject(ctx, c, "the connection is already authenticated")
	case f.GetFrame() == nil:
		o, err = d.reject(ctx, c, "the frame is empty")
	}
	return commandKind(f), o, err
}

// isControl reports whether a frame is one of those that only the agent may send.
func isControl(f *skaldpb.RelayFrame) bool {
	return f.GetAuthorize() != nil || f.GetPairingStart() != nil || f.GetPairingStop() != nil
}

func (d *Dialect) control(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame) (outcome, error) {
	switch {
	case c.Role != roleAgent:
		return d.reject(ctx, c, "only the agent may send this frame")
	case f.GetAuthorize() != nil:
		return d.pauseOverLimit(ctx, c, func() (outcome, error) { return d.lists.authorize(ctx, c, f.GetAuthorize()) })
	case f.GetPairingStart() != nil:
		return d.refuseOverLimit(ctx, c, func() (outcome, error) { return d.pairer.pairingStart(ctx, c, f.GetPairingStart()) })
	}
	return d.pauseOverLimit(ctx, c, func() (outcome, error) { return d.pairer.pairingStop(ctx, c) })
}

// controlOnce handles and answers a plain control frame, unless it was handled before: an old list would
// revoke clients on a newer one, and an old token would be valid again. In an envelope, the envelope's
// number prevents that.
func (d *Dialect) controlOnce(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame) error {
	if sometimes.True(c.WasDone(), "skald: a control frame comes again") {
		return nil
	}
	o, err := d.control(ctx, c, f)
	if err == nil {
		err = d.respond(ctx, c, o)
	}
	if err != nil || o.retry {
		return err
	}
	if o.answer.GetAuthorizeOk() != nil {
		c.Marked = true // see rejectOmitted
	}
	return d.deps.Conns.SaveDone(ctx, c) // after the answer, so that a crash cannot lose the answer
}

// reject answers an invalid frame with bad_request. The frame counts against the rate limit for
// control frames.
func (d *Dialect) reject(ctx context.Context, c *core.Conn, message string) (outcome, error) {
	return d.refuseOverLimit(ctx, c, func() (outcome, error) { return failure(codeBadRequest, message), nil })
}

// refuseOverLimit calls handle if c is within the rate limit for control frames, and answers rate_limited otherwise.
func (d *Dialect) refuseOverLimit(ctx context.Context, c *core.Conn, handle func() (outcome, error)) (outcome, error) {
	ok, err := d.deps.Conns.TakeControl(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if !ok {
		return tooFast(d.deps.Conns.ControlBudgetIn(c), "too many frames on this connection"), nil
	}
	return handle()
}

// authorizePause is how long an agent over its rate waits after an Authorize or a PairingStop.
const authorizePause = time.Second

// pauseOverLimit always calls handle. If c is over the rate limit for control frames, its following frames
// are delayed. It is used for frames that must not be refused, because the published agent only
// logs an Error and assumes that its list is in force.
func (d *Dialect) pauseOverLimit(ctx context.Context, c *core.Conn, handle func() (outcome, error)) (outcome, error) {
	ok, err := d.deps.Conns.TakeControl(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if !ok {
		c.Pause(authorizePause)
	}
	return handle()
}
