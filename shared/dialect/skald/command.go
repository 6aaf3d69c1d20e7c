package skald

import (
	"context"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
)

// This file dispatches commands, which are all frames of an authenticated peer but messages, and applies the rate limit
// for control frames. A PresenceRequest counts against the limit for messages instead (presence.go).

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
		// Only a second Auth is an error. The first may be redelivered after it has succeeded, and is then ignored.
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

// control handles a frame that only the agent may send.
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

// controlOnce handles and answers a plain control frame, unless an earlier run has done so. The agent sends list 1 and
// then list 2, and the queue redelivers list 1 with its batch. That would revoke the clients that only list 2 has. A
// redelivered PairingStart would likewise make an old token valid again. In an envelope, the envelope's number
// prevents both.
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
		setHasSentList(c) // only later lists can reject a pending client (rejection.go) or confirm its notice (pairednotice.go)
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
		return tooFast(limit.ControlRate, d.deps.Conns.ControlBudgetIn(c), "too many frames on this connection"), nil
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
