package aelos

import (
	"context"
	"errors"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file handles the frames of a viewer after its hello. Commands, identifies and hs1 go to the boat, with the
// viewer's tag added.

// fromViewer handles a frame of a viewer, and returns its kind for the metrics.
func (ro *router) fromViewer(ctx context.Context, c *core.Conn, sess session, r *roster, e gateway.FrameEvent) (string, error) {
	r, err := ro.ensureWelcome(ctx, r, c.ID)
	if err != nil {
		return kindUnexpected, err
	}
	v := r.byConn(c.ID)
	if v == nil { // it was evicted or taken for lost, or has no seat yet
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseGoingAway, lostText)
	}
	if v.isProbed() { // any frame shows that the viewer is alive
		if err := ro.attacher.recordProbeReply(ctx, r, c.ID); err != nil {
			return kindUnexpected, err
		}
	}
	if e.Text {
		return ro.viewerControl(ctx, c, sess, r, e.Data, v.isProbed())
	}
	return ro.viewerPayload(ctx, c, sess, r, e.Data)
}

// viewerPayload handles a payload frame of a viewer, and returns its kind for the metrics.
func (ro *router) viewerPayload(ctx context.Context, c *core.Conn, sess session, r *roster, data []byte) (string, error) {
	kind := kindOf(data, hasNoTag)
	switch {
	case kind == kindUndecodable:
		within := ro.limiter.take(rateFrames, string(c.ID), ro.lim().ViewerFrames)
		if !within {
			return kind, ro.respond.failTooFast(ctx, c)
		}
		ro.countDrop(dropUndecodable)
		return kind, nil
	case kind == kindSnapshot || kind == kindResult:
		return ro.respond.failWrongDirection(ctx, c)
	case sess.proto < protoWithCommands:
		return ro.respond.failWrongDirection(ctx, c)
	}
	// This higher limit ends a flood. chargeCommand applies the limit itself, and refuses only the frame.
	within := ro.limiter.take(rateCommands, string(c.ID), closeFactor*ro.lim().Commands)
	if !within {
		return kind, ro.respond.failTooFast(ctx, c)
	}
	return kind, ro.forwardCommand(ctx, c, sess, r, kind, data)
}

// forwardCommand posts a command or an identify to the boat, or refuses it.
func (ro *router) forwardCommand(ctx context.Context, c *core.Conn, sess session, r *roster, kind string, data []byte) error {
	reason, err := ro.chargeCommand(ctx, c, sess, r, kind, len(data))
	if err == nil && reason == notDropped {
		reason, err = ro.toBoat(ctx, r, c, protoWithCommands, func(b gateway.Conn, t tag) error {
			return withTag(t, data, func(out []byte) error {
				_, err := ro.deps.Front.Post(ctx, b, gateway.Message{Data: out})
				return err
			})
		})
	}
	if err != nil {
		return err
	}
	if reason != notDropped {
		return ro.refuseCommand(ctx, c, kind, reason)
	}
	ro.deps.Observer.Message(core.ClassLive, core.Delivered)
	return nil
}

// chargeCommand counts a command or an identify against the rate limits and the quota, and checks that the viewer
// may send it. It returns the reason to drop the frame, or notDropped.
func (ro *router) chargeCommand(ctx context.Context, c *core.Conn, sess session, r *roster, kind string, size int) (reason string, _ error) {
	within, err := ro.deps.Conns.TakeMessageOf(ctx, c, ro.lim().Commands)
	if err != nil || !within {
		return dropRate, err
	}
	if kind == kindCommand && !sess.mayCommand {
		return dropRole, nil
	}
	within = ro.limiter.takeCommandBytes(sess, size)
	if !within {
		return dropRate, nil
	}
	within, err = ro.chargeQuota(ctx, r, kind, size)
	if err != nil || !within {
		return dropRate, err
	}
	return notDropped, nil
}

// ensureWelcome makes sure that a viewer has had its welcome, and returns the current roster. A viewer
// that had to wait for room is added by a job, so its frames can arrive before the welcome is posted.
// No reply may overtake the welcome, and the boat does not know the viewer until then.
func (ro *router) ensureWelcome(ctx context.Context, r *roster, c gateway.Conn) (*roster, error) {
	early := func() bool { v := r.byConn(c); return v != nil && !v.isWelcomed() }
	if !early() {
		return r, nil
	}
	err := ro.settler.settleFor(ctx, r.group, c)
	if err == nil {
		r, err = ro.rosters.loadShared(ctx, r.group)
	}
	if err == nil && early() {
		err = errViewerWaits // an earlier post to the viewer has failed, so settling skips it for now; a queue redelivers the frame
	}
	return r, err
}

// closeFactor is the multiple of the command rate limit at which a viewer is disconnected. Below
// that, each command over the limit gets an error result.
const closeFactor = 10

// refuseCommand counts a command that does not reach the boat, and answers with a result:
// the viewer must not believe that it was carried out. An identify has no answer.
func (ro *router) refuseCommand(ctx context.Context, c *core.Conn, kind, reason string) error {
	ro.countDrop(reason)
	if kind != kindCommand {
		return nil
	}
	res := resultFrame{T: typeRelayResult, StatusCode: statusUnavailable, Message: "the boat cannot be reached"}
	switch reason {
	case dropRate:
		res.StatusCode = statusTooMany
		res.Message = "too many commands"
	case dropRole:
		res.Message = "this session may not send commands"
	case dropProto:
		res.Message = "the boat does not support commands"
	case dropTooLarge:
		res.Message = "the command is too large for the boat's connection"
	}
	return ro.respond.reply(ctx, c, res)
}

// viewerControl handles a control frame of a viewer, and returns its kind for the metrics. probed says that the
// relay has asked for a pong, which is then exempt from the rate limit.
func (ro *router) viewerControl(ctx context.Context, c *core.Conn, sess session, r *roster, data []byte, probed bool) (string, error) {
	m, err := parseControl(data)
	within := true
	if !probed || m.t != typePong {
		within = ro.limiter.take(rateFrames, string(c.ID), ro.lim().ViewerFrames)
	}
	switch {
	case err != nil:
		return ro.respond.failUnreadable(ctx, c)
	case m.t != typeHs1 && m.t != typePing && m.t != typePong:
		return ro.respond.failWrongDirection(ctx, c)
	case !within:
		return m.t, ro.respond.failTooFast(ctx, c)
	case m.t == typePing:
		return m.t, ro.respond.pong(ctx, c)
	case m.t == typePong:
		return m.t, nil
	case ro.respond.isLargeHandshake(data):
		return m.t, ro.respond.failLargeHandshake(ctx, c)
	}
	return m.t, ro.forwardHs1(ctx, c, sess, r, m)
}

// forwardHs1 forwards the beginning of a handshake to the boat, with the tag from the roster.
func (ro *router) forwardHs1(ctx context.Context, c *core.Conn, sess session, r *roster, m control) error {
	if r.Boat != nil { // the limit protects the boat, so nothing counts while it is offline
		within := ro.limiter.takeHandshake(sess)
		if !within {
			ro.countDrop(dropRate)
			return ro.respond.reply(ctx, c, errorFrame{T: typeError, Code: codeLimit, Msg: "too many handshakes with this boat"})
		}
	}
	reason, err := ro.toBoat(ctx, r, c, firstProto, func(b gateway.Conn, t tag) error {
		return ro.post(ctx, b, handshakeFrame{t: typeHs1, vs: t.String(), e: m.e})
	})
	if err != nil || reason == notDropped {
		return err
	}
	return ro.respond.reply(ctx, c, errorFrame{T: typeError, Code: codeBoatOffline, Msg: "the boat cannot be reached"})
}

// toBoat calls post with the boat's connection and the tag of the viewer c, if the boat speaks at least version proto.
// It returns the reason why the frame did not reach the boat, or notDropped.
func (ro *router) toBoat(ctx context.Context, r *roster, c *core.Conn, proto int, post func(gateway.Conn, tag) error) (reason string, _ error) {
	for range ro.deps.Retry.Attempts(ctx) {
		v := r.byConn(c.ID)
		switch {
		case v == nil || r.Boat == nil:
			return dropOffline, nil
		case r.Boat.Proto < proto:
			return dropProto, nil
		}
		var err error
		// Told has the tags that the boat was told of on any connection, and Listed says that its current one knows them.
		if r.Boat.Listed && slices.Contains(r.Told, v.Tag) {
			err = post(r.Boat.Conn, v.Tag)
			if errors.Is(err, gateway.ErrTooLarge) {
				return dropTooLarge, nil
			}
			if !errors.Is(err, gateway.ErrGone) {
				return notDropped, err
			}
			// The boat's connection has ended since the roster was read. If the boat has reconnected, the next
			// attempt finds its new connection, and the frame need not be refused.
			err = ro.settler.removeLost(ctx, r.group, r.Boat.Conn)
		} else {
			// The viewer or the boat has just connected, and that handler has not told the boat of this tag yet, or
			// has died. The boat must know the tag before it gets frames with it.
			err = ro.settler.settleFor(ctx, r.group, r.Boat.Conn)
		}
		if err != nil {
			return "", err
		}
		if r, err = ro.rosters.loadShared(ctx, r.group); err != nil {
			return "", err
		}
	}
	return dropOffline, nil
}
