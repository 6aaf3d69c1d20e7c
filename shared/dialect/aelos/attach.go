package aelos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file adds an authenticated peer to the roster, and makes sure that it gets its welcome. A boat replaces its
// earlier connection, and a viewer needs a free seat.

// attachBoat makes c the boat's current connection. Viewers that were told of an earlier connection
// must be told again, because the boat may have lost its session keys along with it.
func (ah *attacher) attachBoat(ctx context.Context, c *core.Conn, sess session, redelivered bool) error {
	replaced := false
	_, _, err := ah.rosters.change(ctx, sess.group, func(r *roster) bool {
		before := r.Boat
		// The handler of this hello failed, the boat connected again, and now the hello is redelivered. It must not
		// take the place of the newer connection.
		hasNewer := before != nil && before.Conn != c.ID && before.At > c.At.UnixMilli()
		replaced = slices.Contains(r.Replaced, c.ID) || (redelivered && hasNewer)
		isAttached := before != nil && before.Conn == c.ID // by an earlier run
		if replaced || isAttached {
			return false
		}
		if before != nil {
			r.Replaced = append(r.Replaced, before.Conn) // settling closes it
		}
		r.Org = sess.org
		r.Boat = &boat{Conn: c.ID, Proto: sess.proto, At: c.At.UnixMilli()}
		for i := range r.Viewers {
			if v := &r.Viewers[i]; v.Said == saidOnline {
				v.setUncertain()
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	if replaced {
		return ah.close(ctx, c.ID, gateway.CloseReplaced, replacedText)
	}
	return ah.finishAttach(ctx, c, sess)
}

const replacedText = "replaced by a newer connection"

// attachViewer adds a viewer to the roster and welcomes it. If the boat is full, it first removes dead
// connections, and then pings the same user's other viewers to find one to evict. In that case a job
// sends the answer later.
func (ah *attacher) attachViewer(ctx context.Context, c *core.Conn, sess session) error {
	result, err := ah.addViewerOrPrune(ctx, c, sess)
	if err != nil {
		return err
	}
	if result != seated {
		waiting, err := ah.startSeatWait(ctx, c, sess)
		if err != nil || waiting {
			return err
		}
	}
	return ah.welcomeOrRefuse(ctx, c, sess, result)
}

// addViewerOrPrune calls addViewer. A full boat may have viewers whose connections have ended without the front
// reporting it, so it then removes those and tries once more.
func (ah *attacher) addViewerOrPrune(ctx context.Context, c *core.Conn, sess session) (seating, error) {
	result, err := ah.addViewer(ctx, c, sess, noProbe)
	if err != nil || result == seated {
		return result, err
	}
	if err := ah.settler.prune(ctx, sess.group); err != nil {
		return result, err
	}
	return ah.addViewer(ctx, c, sess, noProbe)
}

// addViewer adds a viewer to the roster. If no seat is free, it evicts the viewer that probe has pinged,
// unless that viewer has replied.
func (ah *attacher) addViewer(ctx context.Context, c *core.Conn, sess session, probe seatProbe) (result seating, err error) {
	var failed error
	_, _, err = ah.rosters.change(ctx, sess.group, func(r *roster) bool {
		if r.byConn(c.ID) != nil { // an earlier run has added it
			result = seated
			return false
		}
		result, failed = ah.takeSeat(ctx, r, c.ID, sess, probe)
		return failed == nil && result == seated
	})
	return result, errors.Join(err, failed)
}

// takeSeat makes the change of addViewer in r, which must be stored only if the result is seated.
func (ah *attacher) takeSeat(ctx context.Context, r *roster, c gateway.Conn, sess session, probe seatProbe) (seating, error) {
	r.Org = cmp.Or(sess.org, r.Org)
	q, err := ah.deps.Quotas.Of(ctx, sess.group, r.Org)
	if err != nil {
		return "", err
	}
	result := ah.seatingFor(r, q, sess.sub)
	if result != seated && probe.isUnanswered(r) {
		r.remove(probe.Conn)
		r.Silent = append(r.Silent, probe.Conn) // settling closes it
		result = ah.seatingFor(r, q, sess.sub)  // one seat is not enough if the limit was lowered
	}
	if result != seated {
		return result, nil
	}
	t, err := ah.newTag(r)
	if err != nil {
		return "", err
	}
	r.Viewers = append(r.Viewers, viewer{Tag: t, Conn: c, Proto: sess.proto, Sub: sess.sub})
	return seated, nil
}

// newTag returns a random tag that is neither in use nor remembered by the boat.
func (ah *attacher) newTag(r *roster) (tag, error) {
	for {
		var t tag
		if err := ah.deps.Random(t[:]); err != nil {
			return tag{}, err
		}
		if r.tagAvailable(t) {
			return t, nil
		}
	}
}

// welcomeOrRefuse welcomes a viewer that has a seat, and refuses one that has not.
func (ah *attacher) welcomeOrRefuse(ctx context.Context, c *core.Conn, sess session, result seating) error {
	switch result {
	case seated:
		return ah.finishAttach(ctx, c, sess)
	case viewerLimitReached:
		return ah.respond.refuse(ctx, c, sess.role, codeLimit, "the boat already has the maximum number of viewers")
	}
	return ah.respond.refuse(ctx, c, sess.role, codeLimit, ah.deps.Quotas.Exceeded(sess.group, string(result)).Error())
}

// errViewerWaits fails the handler of a frame, because an earlier post to its viewer has failed. A queue then redelivers
// the frame. The binary front repeats only some frames, and otherwise closes the connection; see Dialect.Frame.
var errViewerWaits = fmt.Errorf("failed to bring a viewer up to date: %w", table.ErrBusy)

// finishAttach posts the welcome and the current state to a peer that is in the roster. It then logs
// the connection and counts it in the metrics, unless an earlier run has done so.
func (ah *attacher) finishAttach(ctx context.Context, c *core.Conn, sess session) error {
	if err := ah.settler.settleFor(ctx, sess.group, c.ID); err != nil {
		return err
	}
	r, err := ah.rosters.loadShared(ctx, sess.group)
	if err != nil {
		return err
	}
	// Settling skips a viewer for a while after a post to it has failed, and reports no error for that. The hello
	// would then count as handled although the viewer has had no answer.
	if v := r.byConn(c.ID); v != nil && (!v.isWelcomed() || v.inBackoff(ah.deps.Now())) {
		return errViewerWaits
	}
	if r.Boat != nil && r.Boat.Conn == c.ID && !r.Boat.Welcome {
		// Slow posts to viewers have used up the time of the lease, so the boat has no welcome yet. The hello must fail,
		// as with errViewerWaits.
		return fmt.Errorf("failed to bring a boat up to date: %w", table.ErrBusy)
	}
	if sess.counted {
		return nil
	}
	ah.deps.Observer.Authenticated(name, sess.role, "ok")
	ah.deps.Observer.Joined(name, sess.role)
	const logAsReplacement = false
	ah.deps.LogConnected(ctx, sess.group, sess.sub, sess.role, logAsReplacement)
	ah.deps.Conns.Reserve(c) // the token service vouches for it, so a full front keeps sockets free for its address
	sess.counted = true
	return ah.saveSession(ctx, c, sess)
}
