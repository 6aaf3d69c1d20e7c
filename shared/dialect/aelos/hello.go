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

// attacher handles hello: it puts a boat or a viewer into the roster, and frees seats for viewers.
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
		ah.core.Observer.Authenticated(name, "", codeLimit)
		return ah.respond.failWith(ctx, c, codeLimit, "the frame is larger than allowed", gateway.CloseTooLarge)
	}
	if ah.core.Now().Sub(c.At) >= ah.lim().HelloTimeout && c.Private == nil {
		return ah.respond.refuse(ctx, c, "", codeProto, "no hello within the time allowed")
	}
	if !e.Text {
		return ah.respond.refuse(ctx, c, "", codeProto, "the first frame is hello")
	}
	m, err := parseControl(e.Data)
	switch {
	case err != nil:
		return ah.respond.refuse(ctx, c, "", codeProto, "the frame cannot be read")
	case m.t != typeHello:
		return ah.respond.refuse(ctx, c, "", codeProto, "the first frame is hello")
	case m.role != roleBoat && m.role != roleViewer:
		return ah.respond.refuse(ctx, c, "", codeProto, "there is no such role")
	case m.proto == 0:
		return ah.respond.refuse(ctx, c, m.role, codeProto, "the relay speaks versions 1 and 2")
	}
	a, err := ah.tokens.admit(ctx, ah.core.Conns.Address(c.ID), m.role, m.token)
	switch {
	case errors.Is(err, errBusy):
		return ah.respond.refuse(ctx, c, m.role, codeLimit, "too many tokens of this address are being checked")
	case errors.Is(err, errRefused):
		return ah.respond.refuse(ctx, c, m.role, codeAuth, refusedText)
	case err != nil:
		return err
	}
	before, again := privateOf(c)
	if !sometimes.True(again, "aelos: a hello comes again") {
		switch may, err := ah.core.Admission.AllowNewGroup(ctx, orgID(a.org), ah.core.Conns.Address(c.ID)); {
		case err != nil:
			return err
		case !may:
			return ah.respond.refuse(ctx, c, m.role, codeLimit, "the operator of the relay has not admitted this organisation yet")
		}
	}
	p := private{
		role: m.role, proto: m.proto, group: a.group, sub: a.sub, ctl: a.ctl, expires: a.expires,
		hello: e.ID, counted: before.counted, door: ah.doorOf(a.org),
	}
	// The record comes first: if the handler dies after the next step, Disconnected finds
	// the roster that the connection is in.
	if err := ah.savePrivate(ctx, c, p); err != nil {
		return err
	}
	if err := ah.closeAtExpiry(ctx, c.ID, p); err != nil {
		return err
	}
	if err := ah.settler.settleLater(ctx, p.group, ah.core.Now().Add(settleAfter)); err != nil {
		return err
	}
	if p.role == roleBoat {
		return ah.attachBoat(ctx, c, p, again)
	}
	return ah.attachViewer(ctx, c, p)
}

// orgID names an organisation at the door. One whose name is no word of a person has its digest.
func orgID(org string) string {
	if len(org) > maxOrg || strings.ContainsFunc(org, unicode.IsControl) {
		org = digest(org)
	}
	return Partition + org
}

// maxOrg is how long in bytes the name of an organisation may be that its operator can write.
const maxOrg = 200

func (ah *attacher) savePrivate(ctx context.Context, c *core.Conn, p private) error {
	p.put(c)
	return ah.core.Conns.Save(ctx, c)
}

// errViewerWaits has a frame handled again, because an earlier post to its viewer has failed.
var errViewerWaits = fmt.Errorf("failed to bring a viewer up to date: %w", table.ErrBusy)

// finishAttach brings a peer that is in the roster up to date, and counts it.
func (ah *attacher) finishAttach(ctx context.Context, c *core.Conn, p private) error {
	if err := ah.settler.settleFor(ctx, p.group, c.ID); err != nil {
		return err
	}
	r, err := ah.rosters.look(ctx, p.group)
	if err != nil {
		return err
	}
	if v := r.byConn(c.ID); v != nil && (v.Said == saidNothing || v.waits(ah.core.Now())) {
		return errViewerWaits
	}
	if r.Boat != nil && r.Boat.Conn == c.ID && !r.Boat.Welcome {
		// The posts to viewers took so long that the lease was over before the boat's turn.
		return fmt.Errorf("failed to bring a boat up to date: %w", table.ErrBusy)
	}
	if p.counted {
		return nil
	}
	ah.core.Observer.Authenticated(name, p.role, "ok")
	ah.core.Observer.Joined(name, p.role)
	ah.core.LogConnected(ctx, p.group, p.sub, p.role, false)
	ah.core.Conns.Reserve(c) // the token service vouches for it
	p.counted = true
	return ah.savePrivate(ctx, c, p)
}

// attachBoat makes c the connection of its boat. What viewers were told of an earlier one
// counts no more: its session keys may be gone with it.
func (ah *attacher) attachBoat(ctx context.Context, c *core.Conn, p private, again bool) error {
	replaced := false
	_, _, err := ah.rosters.change(ctx, p.group, func(r *roster) bool {
		before := r.Boat
		// A hello that is delivered again may come after a newer connection.
		replaced = slices.Contains(r.Replaced, c.ID) ||
			again && before != nil && before.Conn != c.ID && before.At > c.At.UnixMilli()
		if replaced || before != nil && before.Conn == c.ID {
			return false
		}
		if before != nil {
			r.Replaced = append(r.Replaced, before.Conn)
		}
		r.Door = p.door
		r.Boat = &boat{Conn: c.ID, Proto: p.proto, At: c.At.UnixMilli()}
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
	return ah.finishAttach(ctx, c, p)
}

const replacedText = "replaced by a newer connection"

// attachViewer gives a viewer a tag.
func (ah *attacher) attachViewer(ctx context.Context, c *core.Conn, p private) error {
	full, err := ah.addViewer(ctx, c, p, seat{})
	if err == nil && full != "" {
		// Some of the viewers may be lost without a report of their end.
		if err = ah.settler.prune(ctx, p.group); err == nil {
			full, err = ah.addViewer(ctx, c, p, seat{})
		}
	}
	if err == nil && full != "" {
		var asked bool
		if asked, err = ah.askForSeat(ctx, c, p); asked {
			return err
		}
	}
	if err != nil {
		return err
	}
	return ah.seated(ctx, c, p, full)
}

// seated welcomes a viewer that has a seat, and refuses one that has not.
func (ah *attacher) seated(ctx context.Context, c *core.Conn, p private, full string) error {
	switch full {
	case "":
		return ah.finishAttach(ctx, c, p)
	case allTaken:
		return ah.respond.refuse(ctx, c, p.role, codeLimit, "the boat has as many viewers as it may")
	}
	return ah.respond.refuse(ctx, c, p.role, codeLimit, ah.core.Quotas.Exceeded(p.group, full).Error())
}

// addViewer puts a viewer into the roster, and into the seat of old if there is no other and
// old has said nothing since it was asked. If there is no seat, it says why, see noSeat.
func (ah *attacher) addViewer(ctx context.Context, c *core.Conn, p private, old seat) (full string, err error) {
	var failed error
	_, _, err = ah.rosters.change(ctx, p.group, func(r *roster) bool {
		if full = ""; r.byConn(c.ID) != nil {
			return false
		}
		r.Door = cmp.Or(p.door, r.Door)
		var q core.Quota
		if q, failed = ah.core.Quotas.Of(ctx, p.group, r.Door); failed != nil {
			return false
		}
		if full = ah.noSeat(r, q, p.sub); full != "" {
			if v := r.byConn(old.Conn); v == nil || v.Asked != old.Asked {
				return false
			}
			r.remove(old.Conn)
			r.Silent = append(r.Silent, old.Conn)
			if full = ah.noSeat(r, q, p.sub); full != "" { // the limit was lowered
				return false
			}
		}
		var t tag
		if t, failed = ah.newTag(r); failed != nil {
			return false
		}
		r.Viewers = append(r.Viewers, viewer{Tag: t, Conn: c.ID, Proto: p.proto, Sub: p.sub})
		return true
	})
	return full, errors.Join(err, failed)
}

// newTag makes a tag that the roster does not hold.
func (ah *attacher) newTag(r *roster) (tag, error) {
	for {
		var t tag
		if err := ah.core.Random(t[:]); err != nil {
			return tag{}, err
		}
		if r.free(t) {
			return t, nil
		}
	}
}
