package aelos

import (
	"context"
	"encoding/json"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// fromBoat handles a frame of a boat. A payload frame goes to the viewer whose tag (connection id) it
// carries. The returned string is the frame's kind, for metrics.
func (ro *router) fromBoat(ctx context.Context, c *core.Conn, sess session, r *roster, e gateway.FrameEvent) (string, error) {
	switch {
	case r.Boat == nil:
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseGoingAway, lostText)
	case r.Boat.Conn != c.ID:
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseReplaced, replacedText)
	}
	if e.Text {
		return ro.boatControl(ctx, c, r, e.Data)
	}
	kind := kindOf(e.Data, true)
	switch kind {
	case kindUndecodable:
		ro.drop(dropUndecodable)
		return kind, nil
	case kindCommand, kindIdentify:
		return ro.respond.wrongDirection(ctx, c)
	case kindSnapshot:
		if !ro.limiter.allow(rateSnapshots, string(c.ID), ro.lim().BoatFrames) {
			ro.drop(dropRate)
			return kind, nil
		}
	case kindResult:
		if sess.proto < 2 {
			return ro.respond.wrongDirection(ctx, c)
		}
		if !ro.limiter.allow(rateFrames, string(c.ID), ro.lim().BoatFrames) {
			return kind, ro.respond.tooMany(ctx, c)
		}
	}
	v := r.byTag(tagOf(e.Data))
	if v == nil {
		ro.drop(dropNotFound)
		return kind, nil
	}
	if kind == kindResult && v.Proto < 2 {
		ro.drop(dropProto)
		return kind, nil
	}
	if ok, err := ro.chargeQuota(ctx, r, kind, len(e.Data)); err != nil {
		return kind, err
	} else if !ok {
		ro.drop(dropRate)
		return kind, nil
	}
	return kind, ro.forward(ctx, r, v, e.Data, kind == kindSnapshot)
}

func (ro *router) boatControl(ctx context.Context, c *core.Conn, r *roster, data []byte) (string, error) {
	m, err := parseControl(data)
	if err != nil {
		return ro.respond.unreadable(ctx, c)
	}
	switch m.t {
	case typeHs2:
		switch {
		case ro.respond.largeHandshake(data):
			return m.t, ro.respond.tooLargeHandshake(ctx, c)
		case !ro.limiter.allow(rateHs2, string(c.ID), hs2PerHs1*ro.lim().Handshakes):
			// Viewers cause these replies, so an excess must not get the boat disconnected.
			ro.drop(dropRate)
			return m.t, nil
		}
		return m.t, ro.hs2(ctx, r, m)
	case typePing, typePong:
		if !ro.limiter.allow(rateFrames, string(c.ID), ro.lim().BoatFrames) {
			return m.t, ro.respond.tooMany(ctx, c)
		}
		if m.t == typePing {
			return m.t, ro.respond.pong(ctx, c)
		}
		return m.t, nil
	}
	return ro.respond.wrongDirection(ctx, c)
}

// hs2 routes the answer of a handshake to the viewer with its tag.
func (ro *router) hs2(ctx context.Context, r *roster, m control) error {
	t, ok := parseTag(m.vs)
	if !ok {
		ro.drop(dropUndecodable)
		return nil
	}
	v := r.byTag(t)
	if v == nil {
		ro.drop(dropNotFound)
		return nil
	}
	err := ro.post(ctx, v.Conn, hs2Frame{T: typeHs2, VS: m.vs, E: json.RawMessage(m.e), S: json.RawMessage(m.s)})
	if err != nil {
		return ro.notForwarded(ctx, r, v, err, false)
	}
	return nil
}

// forward posts a frame of the boat to a viewer, without the tag. A snapshot that
// cannot be posted now is dropped: the next one follows within a second.
func (ro *router) forward(ctx context.Context, r *roster, v *viewer, data []byte, snapshot bool) error {
	var outcome gateway.Outcome
	err := withoutTag(data, func(b []byte) (err error) {
		outcome, err = ro.deps.Front.Post(ctx, v.Conn, gateway.Message{Data: b, Droppable: snapshot})
		return err
	})
	switch {
	case err != nil:
		return ro.notForwarded(ctx, r, v, err, snapshot)
	case outcome == gateway.Dropped:
		ro.drop(dropSlow)
		return nil
	}
	ro.deps.Observer.Message(core.ClassLive, core.Delivered)
	return nil
}

// notForwarded handles a failed post to a viewer. A viewer must never hold up its boat's frames.
func (ro *router) notForwarded(ctx context.Context, r *roster, v *viewer, err error, snapshot bool) error {
	switch {
	case errors.Is(err, gateway.ErrGone):
		ro.drop(dropLost)
		return ro.settler.removeLost(ctx, r.group, v.Conn)
	case errors.Is(err, gateway.ErrTooLarge):
		ro.drop(dropTooLarge)
	case snapshot:
		ro.drop(dropLost)
	default:
		if err := ro.deps.Sessions.CloseSlowReader(ctx, v.Conn, err); err != nil {
			return err
		}
		ro.drop(dropSlow)
		return ro.settler.leave(ctx, r.group, v.Conn)
	}
	return nil
}
