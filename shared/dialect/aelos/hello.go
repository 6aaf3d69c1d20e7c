package aelos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// attacher handles hello, the first frame of a connection. It checks the token, adds the peer to the
// roster (the stored state of a boat and its viewers), and settles the roster, which means telling all
// peers of the change. A viewer needs a seat, one of the boat's limited viewer slots.
type attacher struct {
	*base
	rosters *rosterStore
	settler *settler
	respond *responder
	limiter *rateLimiter
	tokens  *tokenChecker
}

// hello admits a peer by its first frame. A frame that is delivered again has the same
// outcome as the first time.
func (ah *attacher) hello(ctx context.Context, c *core.Conn, e gateway.FrameEvent) error {
	if e.Oversize || int64(len(e.Data)) > ah.lim().MaxFrame {
		ah.deps.Observer.Authenticated(name, "", codeLimit)
		return ah.respond.failWith(ctx, c, codeLimit, "the frame is larger than allowed", gateway.CloseTooLarge)
	}
	admitted := c.Private != nil
	if ah.deps.Now().Sub(c.At) >= ah.lim().HelloTimeout && !admitted {
		return ah.respond.refuse(ctx, c, "", codeProto, "no hello within the time allowed")
	}
	if !e.Text {
		return ah.respond.refuse(ctx, c, "", codeProto, "the first frame must be hello")
	}
	m, err := parseControl(e.Data)
	switch {
	case err != nil:
		return ah.respond.refuse(ctx, c, "", codeProto, "the frame cannot be read")
	case m.t != typeHello:
		return ah.respond.refuse(ctx, c, "", codeProto, "the first frame must be hello")
	case m.role != roleBoat && m.role != roleViewer:
		return ah.respond.refuse(ctx, c, "", codeProto, "the role must be boat or viewer")
	case m.proto == 0:
		return ah.respond.refuse(ctx, c, m.role, codeProto, "the protocol version must be 1 or 2")
	}
	a, err := ah.tokens.admit(ctx, ah.deps.Conns.Address(c.ID), m.role, m.token)
	switch {
	case errors.Is(err, errBusy):
		return ah.respond.refuse(ctx, c, m.role, codeLimit, "too many tokens from this address are being checked")
	case errors.Is(err, errRefused):
		return ah.respond.refuse(ctx, c, m.role, codeAuth, refusedText)
	case err != nil:
		return err
	}
	before, redelivered := sessionOf(c)
	if before.counted && before.role == roleViewer {
		return nil // an earlier run has finished, and a viewer that has lost its seat since must not get another
	}
	if !sometimes.True(redelivered, "aelos: a hello comes again") {
		switch allowed, err := ah.deps.Admission.AllowNewGroup(ctx, orgID(a.org), ah.deps.Conns.Address(c.ID)); {
		case err != nil:
			return err
		case !allowed:
			return ah.respond.refuse(ctx, c, m.role, codeLimit, "the operator of the relay has not admitted this organisation yet")
		}
	}
	sess := session{
		role: m.role, proto: m.proto, group: a.group, sub: a.sub, ctl: a.ctl, expires: a.expires,
		hello: e.ID, counted: before.counted, org: ah.orgForQuota(a.org),
	}
	// The record comes first: if the handler dies after the next step, Disconnected finds
	// the roster that the connection is in.
	if err := ah.saveSession(ctx, c, sess); err != nil {
		return err
	}
	if err := ah.closeAtExpiry(ctx, c.ID, sess); err != nil {
		return err
	}
	if err := ah.settler.settleLater(ctx, sess.group, ah.deps.Now().Add(settleAfter)); err != nil {
		return err
	}
	if sess.role == roleBoat {
		return ah.attachBoat(ctx, c, sess, redelivered)
	}
	return ah.attachViewer(ctx, c, sess)
}

// orgID returns the id of an organisation for admission control. A name that an operator could not
// type is replaced by its digest.
func orgID(org string) string {
	if len(org) > maxOrg || strings.ContainsFunc(org, unicode.IsControl) {
		org = digest(org)
	}
	return Partition + org
}

// maxOrg is the length in bytes of the longest organisation name that orgID uses as it is.
const maxOrg = 200

func (ah *attacher) saveSession(ctx context.Context, c *core.Conn, sess session) error {
	sess.put(c)
	return ah.deps.Conns.Save(ctx, c)
}

// errViewerWaits causes a frame to be retried, because an earlier post to its viewer has failed.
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
	if v := r.byConn(c.ID); v != nil && (v.Said == saidNothing || v.inBackoff(ah.deps.Now())) {
		return errViewerWaits
	}
	if r.Boat != nil && r.Boat.Conn == c.ID && !r.Boat.Welcome {
		// The posts to viewers used up this handler's time for posting (see lease), so the boat has no
		// welcome yet.
		return fmt.Errorf("failed to bring a boat up to date: %w", table.ErrBusy)
	}
	if sess.counted {
		return nil
	}
	ah.deps.Observer.Authenticated(name, sess.role, "ok")
	ah.deps.Observer.Joined(name, sess.role)
	ah.deps.LogConnected(ctx, sess.group, sess.sub, sess.role, false)
	ah.deps.Conns.Reserve(c) // the token service vouches for it
	sess.counted = true
	return ah.saveSession(ctx, c, sess)
}

// attachBoat makes c the boat's current connection. Viewers that were told of an earlier connection
// must be told again, because the boat may have lost its session keys along with it.
func (ah *attacher) attachBoat(ctx context.Context, c *core.Conn, sess session, redelivered bool) error {
	replaced := false
	_, _, err := ah.rosters.change(ctx, sess.group, func(r *roster) bool {
		before := r.Boat
		// A hello that is delivered again may come after a newer connection.
		replaced = slices.Contains(r.Replaced, c.ID) ||
			(redelivered && before != nil && before.Conn != c.ID && before.At > c.At.UnixMilli())
		if replaced || (before != nil && before.Conn == c.ID) {
			return false
		}
		if before != nil {
			r.Replaced = append(r.Replaced, before.Conn)
		}
		r.Org = sess.org
		r.Boat = &boat{Conn: c.ID, Proto: sess.proto, At: c.At.UnixMilli()}
		for i := range r.Viewers {
			if v := &r.Viewers[i]; v.Said == saidOnline {
				v.markUncertain()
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
	refusal, err := ah.addViewer(ctx, c, sess, seatProbe{})
	if err == nil && refusal != "" {
		// Some viewers may have lost their connections without the front reporting it.
		if err = ah.settler.prune(ctx, sess.group); err == nil {
			refusal, err = ah.addViewer(ctx, c, sess, seatProbe{})
		}
	}
	if err == nil && refusal != "" {
		var waiting bool
		waiting, err = ah.waitForSeat(ctx, c, sess)
		if waiting {
			return err
		}
	}
	if err != nil {
		return err
	}
	return ah.welcomeOrRefuse(ctx, c, sess, refusal)
}

// welcomeOrRefuse welcomes a viewer that has a seat, and refuses one that has not.
func (ah *attacher) welcomeOrRefuse(ctx context.Context, c *core.Conn, sess session, refusal string) error {
	switch refusal {
	case "":
		return ah.finishAttach(ctx, c, sess)
	case viewerLimitReached:
		return ah.respond.refuse(ctx, c, sess.role, codeLimit, "the boat already has the maximum number of viewers")
	}
	return ah.respond.refuse(ctx, c, sess.role, codeLimit, ah.deps.Quotas.Exceeded(sess.group, refusal).Error())
}

// addViewer adds a viewer to the roster. If no seat is free, it evicts the viewer that probe has pinged,
// unless that viewer has replied. A zero probe evicts nobody. refusal is "" on success; see noSeatReason.
func (ah *attacher) addViewer(ctx context.Context, c *core.Conn, sess session, probe seatProbe) (refusal string, err error) {
	var failed error
	_, _, err = ah.rosters.change(ctx, sess.group, func(r *roster) bool {
		refusal = ""
		if r.byConn(c.ID) != nil {
			return false
		}
		r.Org = cmp.Or(sess.org, r.Org)
		var q core.Quota
		q, failed = ah.deps.Quotas.Of(ctx, sess.group, r.Org)
		if failed != nil {
			return false
		}
		refusal = ah.noSeatReason(r, q, sess.sub)
		if refusal != "" {
			if v := r.byConn(probe.Conn); v == nil || v.Asked != probe.Asked {
				return false
			}
			r.remove(probe.Conn)
			r.Silent = append(r.Silent, probe.Conn)
			refusal = ah.noSeatReason(r, q, sess.sub)
			if refusal != "" { // the limit was lowered
				return false
			}
		}
		var t tag
		t, failed = ah.newTag(r)
		if failed != nil {
			return false
		}
		r.Viewers = append(r.Viewers, viewer{Tag: t, Conn: c.ID, Proto: sess.proto, Sub: sess.sub})
		return true
	})
	return refusal, errors.Join(err, failed)
}

// newTag returns a random viewer id that is neither in use nor remembered by the boat.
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
