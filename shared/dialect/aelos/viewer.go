package aelos

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// fromViewer handles a frame of a viewer. A command or identify frame that passes the limits is
// forwarded to the boat with the viewer's tag, the id by which the boat knows it. The returned string
// is the frame's kind, for metrics.
func (ro *router) fromViewer(ctx context.Context, c *core.Conn, sess session, r *roster, e gateway.FrameEvent) (string, error) {
	r, err := ro.afterWelcome(ctx, r, c.ID)
	if err != nil {
		return kindUnexpected, err
	}
	v := r.byConn(c.ID)
	if v == nil {
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseGoingAway, lostText)
	}
	if v.Asked != "" { // the relay has pinged this viewer, and any frame shows that it is alive
		if err := ro.attacher.recordProbeReply(ctx, r, c.ID); err != nil {
			return kindUnexpected, err
		}
	}
	if e.Text {
		return ro.viewerControl(ctx, c, sess, r, e.Data, v.Asked != "")
	}
	kind := kindOf(e.Data, false)
	switch kind {
	case kindUndecodable:
		if !ro.limiter.allow(rateFrames, string(c.ID), ro.lim().ViewerFrames) {
			return kind, ro.respond.tooMany(ctx, c)
		}
		ro.drop(dropUndecodable)
		return kind, nil
	case kindSnapshot, kindResult:
		return ro.respond.wrongDirection(ctx, c)
	}
	if sess.proto < 2 {
		return ro.respond.wrongDirection(ctx, c) // version 1 has no commands
	}
	if !ro.limiter.allow(rateCommands, string(c.ID), closeFactor*ro.lim().Commands) {
		return kind, ro.respond.tooMany(ctx, c)
	}
	ok, err := ro.deps.Conns.TakeMessageOf(ctx, c, ro.lim().Commands)
	switch {
	case err != nil:
		return kind, err
	case !ok:
		return kind, ro.refuseCommand(ctx, c, kind, dropRate)
	case !sess.ctl && kind == kindCommand:
		return kind, ro.refuseCommand(ctx, c, kind, dropRole)
	case !ro.limiter.rates.Take(rateKey{rateBytes, sess.group + sess.sub}, ro.deps.Now(), int64(len(e.Data)), ro.commandBytes()):
		return kind, ro.refuseCommand(ctx, c, kind, dropRate)
	}
	if ok, err := ro.chargeQuota(ctx, r, kind, len(e.Data)); err != nil {
		return kind, err
	} else if !ok {
		return kind, ro.refuseCommand(ctx, c, kind, dropRate)
	}
	reason, err := ro.toBoat(ctx, r, c, 2, func(b gateway.Conn, t tag) error {
		return withTag(t, e.Data, func(out []byte) error {
			_, err := ro.deps.Front.Post(ctx, b, gateway.Message{Data: out})
			return err
		})
	})
	if err != nil {
		return kind, err
	}
	if reason != "" {
		return kind, ro.refuseCommand(ctx, c, kind, reason)
	}
	ro.deps.Observer.Message(core.ClassLive, core.Delivered)
	return kind, nil
}

// afterWelcome makes sure that a viewer has had its welcome, and returns the current roster. A viewer
// that had to wait for room is added by a job, so its frames can arrive before the welcome is posted.
// No reply may overtake the welcome, and the boat does not know the viewer until then.
func (ro *router) afterWelcome(ctx context.Context, r *roster, c gateway.Conn) (*roster, error) {
	early := func() bool { v := r.byConn(c); return v != nil && v.Said == saidNothing }
	if !early() {
		return r, nil
	}
	err := ro.settler.settleFor(ctx, r.group, c)
	if err == nil {
		r, err = ro.rosters.loadShared(ctx, r.group)
	}
	if err == nil && early() {
		err = errViewerWaits
	}
	return r, err
}

// commandBytes is how many bytes of commands a user may send per minute: at least one
// frame of the largest size.
func (ro *router) commandBytes() int64 {
	l := ro.lim()
	if l.CommandBytes == 0 {
		return 0
	}
	return max(l.CommandBytes, l.MaxFrame)
}

// closeFactor is the multiple of the command rate limit at which a viewer is disconnected. Below
// that, each command over the limit gets an error result.
const closeFactor = 10

// refuseCommand counts a command that does not reach the boat, and answers with a result:
// the viewer must not believe that it was carried out. An identify has no answer.
func (ro *router) refuseCommand(ctx context.Context, c *core.Conn, kind, reason string) error {
	ro.drop(reason)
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

// viewerControl handles a control frame. asked says that the relay has asked for a pong, which is
// then exempt from the rate limit.
func (ro *router) viewerControl(ctx context.Context, c *core.Conn, sess session, r *roster, data []byte, asked bool) (string, error) {
	m, err := parseControl(data)
	within := (asked && m.t == typePong) || ro.limiter.allow(rateFrames, string(c.ID), ro.lim().ViewerFrames)
	if err != nil {
		return ro.respond.unreadable(ctx, c)
	}
	switch m.t {
	case typeHs1, typePing, typePong:
		if !within {
			return m.t, ro.respond.tooMany(ctx, c)
		}
	default:
		return ro.respond.wrongDirection(ctx, c)
	}
	switch m.t {
	case typeHs1:
		if ro.respond.largeHandshake(data) {
			return m.t, ro.respond.tooLargeHandshake(ctx, c)
		}
		return m.t, ro.hs1(ctx, c, sess, r, m)
	case typePing:
		return m.t, ro.respond.pong(ctx, c)
	}
	return m.t, nil
}

// hs1 forwards the beginning of a handshake to the boat, with the tag from the roster.
func (ro *router) hs1(ctx context.Context, c *core.Conn, sess session, r *roster, m control) error {
	if r.Boat != nil && !ro.limiter.takeHandshake(sess) {
		ro.drop(dropRate)
		return ro.respond.reply(ctx, c, errorFrame{T: typeError, Code: codeLimit, Msg: "too many handshakes with this boat"})
	}
	reason, err := ro.toBoat(ctx, r, c, 1, func(b gateway.Conn, t tag) error {
		return ro.post(ctx, b, hs1Frame{T: typeHs1, VS: t.String(), E: json.RawMessage(m.e)})
	})
	if err != nil || reason == "" {
		return err
	}
	return ro.respond.reply(ctx, c, errorFrame{T: typeError, Code: codeBoatOffline, Msg: "the boat cannot be reached"})
}

// toBoat posts a frame of a viewer to the boat, if the boat speaks at least version
// proto. A reason other than "" says why the frame did not reach the boat.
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
		if r.Boat.Listed && slices.Contains(r.Told, v.Tag) {
			err = post(r.Boat.Conn, v.Tag)
			if errors.Is(err, gateway.ErrTooLarge) {
				return dropTooLarge, nil
			}
			if err == nil || !errors.Is(err, gateway.ErrGone) {
				return "", err
			}
			// Lost, or replaced since the roster was read.
			err = ro.settler.removeLost(ctx, r.group, r.Boat.Conn)
		} else {
			// The boat must know the tag before it gets frames with it.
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
