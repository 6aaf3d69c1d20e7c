package aelos

import (
	"context"
	"errors"
	"strings"
	"unicode"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// attacher handles hello, the first frame of a connection. It checks the token, adds the peer to the roster
// (attach.go), and tells all peers of the change.
type attacher struct {
	*base
	rosters *rosterStore
	settler *settler
	respond *responder
	limiter *rateLimiter
	tokens  *tokenChecker
}

// hello authenticates a peer by its first frame, and attaches it to its boat. A redelivered hello has its token checked
// again, and then finishes what the first run has left undone.
func (ah *attacher) hello(ctx context.Context, c *core.Conn, e gateway.FrameEvent) error {
	if e.Oversize || int64(len(e.Data)) > ah.lim().MaxFrame {
		ah.deps.Observer.Authenticated(name, roleUnknown, codeLimit)
		return ah.respond.failWith(ctx, c, codeLimit, "the frame is larger than allowed", gateway.CloseTooLarge)
	}
	// A hello came in time, its handler failed, and it is redelivered after the timeout. The peer may have its
	// welcome by now, so the timeout applies only while no run has saved a session.
	hasSession := c.Private != nil
	if !hasSession && ah.deps.Now().Sub(c.At) >= ah.lim().HelloTimeout {
		return ah.respond.refuse(ctx, c, roleUnknown, codeProto, "no hello within the time allowed")
	}
	m, fault := parseHello(e)
	if fault != "" {
		return ah.respond.refuse(ctx, c, roleUnknown, codeProto, fault)
	}
	if m.proto == unknownProto {
		return ah.respond.refuse(ctx, c, m.role, codeProto, "the protocol version must be 1 or 2")
	}
	g, err := ah.tokens.verify(ctx, ah.deps.Conns.Address(c.ID), m.role, m.token)
	switch {
	case errors.Is(err, errBusy):
		return ah.respond.refuse(ctx, c, m.role, codeLimit, "too many tokens from this address are being checked")
	case errors.Is(err, errRefused):
		return ah.respond.refuse(ctx, c, m.role, codeAuth, refusedText)
	case err != nil:
		return err
	}
	return ah.startSession(ctx, c, m, g, e.ID)
}

// parseHello reads the first frame of a connection. fault is the error text for the peer, or "" if the frame is
// a hello with a known role.
func parseHello(e gateway.FrameEvent) (_ control, fault string) {
	if !e.Text {
		return control{}, "the first frame must be hello"
	}
	m, err := parseControl(e.Data)
	switch {
	case err != nil:
		return control{}, "the frame cannot be read"
	case m.t != typeHello:
		return control{}, "the first frame must be hello"
	case m.role != roleBoat && m.role != roleViewer:
		return control{}, "the role must be boat or viewer"
	}
	return m, ""
}

// startSession attaches the peer of a hello with a valid token, if the operator has admitted its organisation.
func (ah *attacher) startSession(ctx context.Context, c *core.Conn, hello control, g grant, frameID string) error {
	before, redelivered := sessionOf(c)
	if before.counted && before.role == roleViewer {
		// An earlier run of this hello has finished. The viewer may have been evicted since, and would take a
		// second seat under a new tag.
		return nil
	}
	// An earlier run that saved a session has passed admission control.
	if !sometimes.True(redelivered, "aelos: a hello comes again") {
		admitted, err := ah.deps.Admission.AllowNewGroup(ctx, orgID(g.org), ah.deps.Conns.Address(c.ID))
		if err != nil {
			return err
		}
		if !admitted {
			return ah.respond.refuse(ctx, c, hello.role, codeLimit, "the operator of the relay has not admitted this organisation yet")
		}
	}
	sess := session{
		role: hello.role, proto: hello.proto, group: g.group, sub: g.sub, mayCommand: g.mayCommand, expires: g.expires,
		hello: frameID, counted: before.counted, org: ah.orgForQuota(g.org),
	}
	if err := ah.prepareAttach(ctx, c, sess); err != nil {
		return err
	}
	if sess.role == roleBoat {
		return ah.attachBoat(ctx, c, sess, redelivered)
	}
	return ah.attachViewer(ctx, c, sess)
}

// prepareAttach does what must precede the write to the roster, because the handler may die right after that
// write. Without the session, Disconnected would not find the roster, and the peer would keep its place. Without
// the jobs, the connection would outlast its token, and the other peers would not hear of it.
func (ah *attacher) prepareAttach(ctx context.Context, c *core.Conn, sess session) error {
	if err := ah.saveSession(ctx, c, sess); err != nil {
		return err
	}
	if err := ah.scheduleExpiry(ctx, c.ID, sess); err != nil {
		return err
	}
	return ah.settler.settleLater(ctx, sess.group, ah.deps.Now().Add(settleAfter))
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
