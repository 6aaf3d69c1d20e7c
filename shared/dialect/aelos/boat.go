package aelos

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file handles the frames of a boat after its hello. Snapshots, results and hs2 go to the viewer whose tag they
// carry.

// fromBoat handles a frame of a boat, and returns its kind for the metrics.
func (ro *router) fromBoat(ctx context.Context, c *core.Conn, sess session, r *roster, e gateway.FrameEvent) (string, error) {
	// A connection that was taken for lost, or replaced, may still have frames on their way. Viewers are
	// told that it is offline, so those frames are not forwarded.
	switch {
	case r.Boat == nil:
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseGoingAway, lostText)
	case r.Boat.Conn != c.ID:
		return kindUnexpected, ro.close(ctx, c.ID, gateway.CloseReplaced, replacedText)
	case e.Text:
		return ro.boatControl(ctx, c, r, e.Data)
	}
	return ro.boatPayload(ctx, c, sess, r, e.Data)
}

// boatPayload handles a payload frame of a boat, and returns its kind for the metrics.
func (ro *router) boatPayload(ctx context.Context, c *core.Conn, sess session, r *roster, data []byte) (string, error) {
	kind := kindOf(data, hasTag)
	switch kind {
	case kindUndecodable:
		ro.countDrop(dropUndecodable)
		return kind, nil
	case kindCommand, kindIdentify:
		return ro.respond.failWrongDirection(ctx, c)
	case kindSnapshot:
		// A snapshot over the limit is only dropped, because the next one replaces it. A result has no successor, so too
		// many of those close the connection.
		within := ro.limiter.take(rateSnapshots, string(c.ID), ro.lim().BoatFrames)
		if !within {
			ro.countDrop(dropRate)
			return kind, nil
		}
	case kindResult:
		if sess.proto < protoWithCommands {
			return ro.respond.failWrongDirection(ctx, c)
		}
		within := ro.limiter.take(rateFrames, string(c.ID), ro.lim().BoatFrames)
		if !within {
			return kind, ro.respond.failTooFast(ctx, c)
		}
	}
	return kind, ro.toViewer(ctx, r, kind, data)
}

// toViewer forwards a snapshot or a result to the viewer with its tag, if that viewer can take it and the quota
// allows it. Otherwise it drops the frame.
func (ro *router) toViewer(ctx context.Context, r *roster, kind string, data []byte) error {
	v := r.byTag(tagOf(data))
	if v == nil {
		ro.countDrop(dropNotFound)
		return nil
	}
	if kind == kindResult && v.Proto < protoWithCommands {
		ro.countDrop(dropProto)
		return nil
	}
	within, err := ro.chargeQuota(ctx, r, kind, len(data))
	if err != nil {
		return err
	}
	if !within {
		ro.countDrop(dropRate)
		return nil
	}
	return ro.forward(ctx, r, v, data, kind == kindSnapshot)
}

// boatControl handles a control frame of a boat, and returns its kind for the metrics.
func (ro *router) boatControl(ctx context.Context, c *core.Conn, r *roster, data []byte) (string, error) {
	m, err := parseControl(data)
	if err != nil {
		return ro.respond.failUnreadable(ctx, c)
	}
	switch m.t {
	case typeHs2:
		if ro.respond.isLargeHandshake(data) {
			return m.t, ro.respond.failLargeHandshake(ctx, c)
		}
		within := ro.limiter.take(rateHs2, string(c.ID), hs2PerHs1*ro.lim().Handshakes)
		if !within {
			// Viewers cause these replies, so an excess must not get the boat disconnected.
			ro.countDrop(dropRate)
			return m.t, nil
		}
		return m.t, ro.forwardHs2(ctx, r, m)
	case typePing, typePong:
		within := ro.limiter.take(rateFrames, string(c.ID), ro.lim().BoatFrames)
		if !within {
			return m.t, ro.respond.failTooFast(ctx, c)
		}
		if m.t == typePing {
			return m.t, ro.respond.pong(ctx, c)
		}
		return m.t, nil
	}
	return ro.respond.failWrongDirection(ctx, c)
}

// forwardHs2 routes the answer of a handshake to the viewer with its tag.
func (ro *router) forwardHs2(ctx context.Context, r *roster, m control) error {
	t, ok := parseTag(m.vs)
	if !ok {
		ro.countDrop(dropUndecodable)
		return nil
	}
	v := r.byTag(t)
	if v == nil {
		ro.countDrop(dropNotFound)
		return nil
	}
	err := ro.post(ctx, v.Conn, handshakeFrame{t: typeHs2, vs: m.vs, e: m.e, s: m.s})
	if err != nil {
		const isSnapshot = false
		return ro.handleFailedPost(ctx, r, v, err, isSnapshot)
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
		return ro.handleFailedPost(ctx, r, v, err, snapshot)
	case outcome == gateway.Dropped:
		ro.countDrop(dropSlow)
		return nil
	}
	ro.deps.Observer.Message(core.ClassLive, core.Delivered)
	return nil
}

// handleFailedPost handles a failed post to a viewer. A viewer must never hold up its boat's frames.
func (ro *router) handleFailedPost(ctx context.Context, r *roster, v *viewer, err error, snapshot bool) error {
	switch {
	case errors.Is(err, gateway.ErrGone):
		ro.countDrop(dropLost)
		return ro.settler.removeLost(ctx, r.group, v.Conn)
	case errors.Is(err, gateway.ErrTooLarge):
		ro.countDrop(dropTooLarge)
	case snapshot:
		ro.countDrop(dropLost)
	default:
		// A result or an hs2 has no successor, so it must not be dropped in silence. But API Gateway refuses posts
		// for as long as a viewer does not read, and a retry would hold up the boat's frames for all other viewers.
		// So the viewer is closed, and starts over when it reconnects.
		if err := ro.deps.Sessions.CloseSlowReader(ctx, name, v.Conn, err); err != nil {
			return err
		}
		ro.countDrop(dropSlow)
		return ro.settler.leave(ctx, r.group, v.Conn)
	}
	return nil
}
