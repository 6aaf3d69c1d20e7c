package skald

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// Frame decodes one frame and gives it to its handler.
func (d *Dialect) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	start := time.Now()
	kind, res, err := d.frame(ctx, c, e)
	d.core.Observer.Frame(d.Name(), kind, time.Since(start))
	return res, err
}

func (d *Dialect) frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, gateway.FrameResult, error) {
	if c.Private != nil {
		return d.firstFrame(ctx, c, e)
	}
	kind, err := d.nextFrame(ctx, c, e)
	// Every result has the limit, because the settings may have changed.
	return kind, gateway.FrameResult{ReadLimit: d.readLimit(c)}, err
}

// firstFrame handles the only frame that is accepted before AuthOk, an Auth.
func (d *Dialect) firstFrame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, gateway.FrameResult, error) {
	const kind = "auth"
	no := func(code, message string) (string, gateway.FrameResult, error) {
		return kind, gateway.FrameResult{}, d.refuse(ctx, c, "", code, message)
	}
	var f skaldpb.RelayFrame
	switch {
	case e.Oversize || int64(len(e.Data)) > d.lim().MaxFrame:
		return no(codePayloadTooLarge, "the frame is larger than allowed")
	case d.core.Now().Sub(c.At) >= d.lim().ChallengeTimeout:
		return no(codeChallengeTimeout, "no Auth within the time allowed")
	case e.Text:
		return no(codeBadRequest, "frames are binary")
	case proto.Unmarshal(e.Data, &f) != nil:
		return no(codeBadRequest, "the frame cannot be decoded")
	case f.GetAuth() == nil:
		return no(codeBadRequest, "the first frame is Auth")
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
func (d *Dialect) nextFrame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (string, error) {
	if e.Oversize {
		return "oversize", d.fail(ctx, c, codePayloadTooLarge, "the frame is larger than allowed")
	}
	if e.Text {
		return "text", nil // ignored: the transport is binary
	}
	if peer := canonicalLive(e.Data); peer != nil && c.Joined() && int64(len(e.Data)) <= d.lim().MaxLiveFrame {
		return "message", d.forward(ctx, c, e.Data, peer)
	}
	var f skaldpb.RelayFrame
	if proto.Unmarshal(e.Data, &f) != nil {
		return "undecodable", d.reject(ctx, c, "the frame cannot be decoded")
	}
	size := int64(len(e.Data))
	switch {
	case f.GetMessage() != nil:
		return "message", d.message(ctx, c, &f, size)
	case c.Acknowledges() && f.GetFrame() == nil && (f.GetAck() != 0 || f.GetEnvelope() != nil):
		return d.ackedFrame(ctx, c, &f, e.ID)
	case c.Acknowledges() && f.GetAuth() != nil:
		return "auth", nil // a proxy has repeated it
	}
	return d.command(ctx, c, &f, size)
}

// command handles a frame that is no message.
func (d *Dialect) command(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, size int64) (kind string, _ error) {
	if size > d.lim().MaxFrame {
		return "oversize", d.fail(ctx, c, codePayloadTooLarge, "the frame is larger than allowed")
	}
	switch f := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_PresenceRequest:
		return "presence_request", d.presenceRequest(ctx, c)
	case *skaldpb.RelayFrame_Authorize:
		return "authorize", d.control(ctx, c, d.delayed, func() error { return d.lists.authorize(ctx, c, f.Authorize) })
	case *skaldpb.RelayFrame_PairingStart:
		return "pairing_start", d.control(ctx, c, d.limited, func() error { return d.pairer.pairingStart(ctx, c, f.PairingStart) })
	case *skaldpb.RelayFrame_PairingStop:
		return "pairing_stop", d.control(ctx, c, d.delayed, func() error { return d.pairer.pairingStop(ctx, c) })
	case *skaldpb.RelayFrame_Auth:
		if sometimes.True(c.WasDone(), "skald: an accepted Auth comes again") {
			return "auth", nil // the Auth that was accepted, delivered again
		}
		return "auth", d.reject(ctx, c, "the connection is authenticated already")
	case nil:
		return "empty", d.reject(ctx, c, "the frame is empty")
	default:
		if entryOf(ctx, c) != nil {
			return "relay_only", d.reject(ctx, c, "this frame is the relay's")
		}
		return "relay_only", nil // only the relay may send it: ignored
	}
}

// reject answers a frame that cannot be handled with bad_request, within the rate limit
// of frames that are no messages.
func (d *Dialect) reject(ctx context.Context, c *core.Conn, message string) error {
	return d.limited(ctx, c, func() error { return d.fail(ctx, c, codeBadRequest, message) })
}

func (d *Dialect) limited(ctx context.Context, c *core.Conn, handle func() error) error {
	ok, err := d.core.Conns.TakeControl(ctx, c)
	if err != nil {
		return err
	}
	if !ok {
		return d.tooFast(ctx, c, d.core.Conns.ControlBudgetIn(c), "too many frames on this connection")
	}
	return handle()
}

// authorizePause is how long an agent over its rate waits after an Authorize or a PairingStop.
const authorizePause = time.Second

// delayed is limited for a frame that is never refused: over the limit, the frames behind it
// wait. An agent only logs an Error, and believes that its list is in force.
func (d *Dialect) delayed(ctx context.Context, c *core.Conn, handle func() error) error {
	ok, err := d.core.Conns.TakeControl(ctx, c)
	if err != nil {
		return err
	}
	if !ok {
		c.Pause(authorizePause)
	}
	return handle()
}

// control runs the handler of a frame that only the agent may send, within the rate
// limit of frames that are no messages. A frame that was handled is not handled again:
// an old list would revoke clients on a newer one, and an old token would be valid again.
func (d *Dialect) control(ctx context.Context, c *core.Conn, within func(context.Context, *core.Conn, func() error) error, handle func() error) error {
	if c.Role != roleAgent {
		return d.reject(ctx, c, "this frame is for the agent")
	}
	if entryOf(ctx, c) != nil {
		return within(ctx, c, handle) // the number of its envelope keeps it from coming again
	}
	if sometimes.True(c.WasDone(), "skald: a control frame comes again") {
		return nil
	}
	return within(ctx, c, func() error {
		if err := handle(); err != nil {
			return err
		}
		return d.core.Conns.SaveDone(ctx, c)
	})
}
