package aelos

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file answers frames. Most errors of Aelos are fatal: the functions whose names begin with fail post an error
// frame, close the connection and take the peer out of its roster.

// Error codes of section 3.
const (
	codeAuth        = "auth"
	codeProto       = "proto"
	codeBoatOffline = "boat-offline"
	codeLimit       = "limit"
)

// Status codes of the result frames that the relay itself sends.
const (
	statusTooMany     = 429
	statusUnavailable = 503
)

// refusedText is all that a peer is told about a refused token.
const refusedText = "the token is not valid"

// lostText is the close reason for a peer that is not in the roster, although its connection is open.
const lostText = "connection was taken for lost"

// closeCodes maps an error code to the close code that follows it. boat-offline does not close the
// connection.
var closeCodes = map[string]gateway.CloseCode{
	codeAuth:  gateway.ClosePolicy,
	codeProto: gateway.ClosePolicy,
	codeLimit: gateway.CloseTryLater,
}

// responder answers a frame, and ends the connection after a fatal error.
type responder struct {
	*base
	settler *settler
}

// post sends a control frame to a connection.
func (d *base) post(ctx context.Context, c gateway.Conn, v any) error {
	f, err := encode(v)
	if err != nil {
		return err
	}
	if _, err := d.deps.Front.Post(ctx, c, gateway.Message{Data: f.Data, Text: true}); err != nil {
		return fmt.Errorf("failed to post: %w", err)
	}
	return nil
}

// reply sends a control frame to the peer of this connection. A connection that is gone is not an error.
func (rp *responder) reply(ctx context.Context, c *core.Conn, v any) error {
	return ignoreGone(rp.post(ctx, c.ID, v))
}

// fail answers with an error and closes.
func (rp *responder) fail(ctx context.Context, c *core.Conn, code, msg string) error {
	return rp.failWith(ctx, c, code, msg, closeCodes[code])
}

// failWith is fail with a close code of the caller's choice.
func (rp *responder) failWith(ctx context.Context, c *core.Conn, code, msg string, cc gateway.CloseCode) error {
	err := rp.reply(ctx, c, errorFrame{T: typeError, Code: code, Msg: msg})
	if failed := rp.close(ctx, c.ID, cc, code); failed != nil {
		// The peer is removed below, and a second run of this frame may not come here again. The connection would
		// then stay open outside the roster, so a job ends it.
		rp.deps.Runtime.EndLost(ctx, name, c.ID)
		err = errors.Join(err, failed)
	}
	// The peer may be slow to close its end, so remove it from the roster now.
	if sess, authenticated := sessionOf(c); authenticated {
		err = errors.Join(err, rp.settler.leave(ctx, sess.group, c.ID))
	}
	return err
}

// refuse is fail for a hello. It also counts the failed authentication.
func (rp *responder) refuse(ctx context.Context, c *core.Conn, role, code, msg string) error {
	rp.deps.Observer.Authenticated(name, role, code)
	return rp.fail(ctx, c, code, msg)
}

// close closes a connection. One that is gone is not an error.
func (d *base) close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	err := d.deps.Conns.ForceClose(ctx, c, code, reason)
	if errors.Is(err, gateway.ErrGone) {
		d.deps.Runtime.EndLost(ctx, name, c) // API Gateway may call an open connection gone, so a job closes it again
		return nil
	}
	if err != nil {
		return fmt.Errorf("failed to close: %w", err)
	}
	return nil
}

// Metric labels for the reasons why a payload frame is dropped.
const (
	notDropped = "" // no label: the frame is forwarded

	dropUndecodable = "undecodable"
	dropNotFound    = "not_found"
	dropSlow        = "slow_reader"
	dropRate        = "rate_limited"
	dropRole        = "forbidden"
	dropProto       = "proto"
	dropOffline     = "peer_offline"
	dropTooLarge    = "too_large"
	dropLost        = "connection_lost"
)

// countDrop counts a frame that is not forwarded.
func (d *base) countDrop(reason string) { d.deps.Observer.Dropped(core.ClassLive, reason, 1) }

// ignoreGone drops the error of a connection that is gone: its Disconnect follows.
func ignoreGone(err error) error {
	if errors.Is(err, gateway.ErrGone) {
		return nil
	}
	return err
}

// failWrongDirection answers a frame that its sender must not send (section 3).
func (rp *responder) failWrongDirection(ctx context.Context, c *core.Conn) (string, error) {
	return kindUnexpected, rp.fail(ctx, c, codeProto, "this role must not send this frame")
}

// failUnreadable answers a control frame that cannot be read.
func (rp *responder) failUnreadable(ctx context.Context, c *core.Conn) (string, error) {
	return kindUndecodable, rp.fail(ctx, c, codeProto, "the frame cannot be read")
}

// failTooFast closes the connection of a peer that has exceeded a rate limit with frames that must not
// be dropped silently.
func (rp *responder) failTooFast(ctx context.Context, c *core.Conn) error {
	return rp.fail(ctx, c, codeLimit, "too many frames on this connection")
}

// isLargeHandshake reports whether a handshake is larger than allowed. A real one has a few
// hundred bytes; a sender must not make the recipient read much more.
func (rp *responder) isLargeHandshake(data []byte) bool {
	most := rp.lim().MaxHandshake
	return most > 0 && int64(len(data)) > most
}

func (rp *responder) failLargeHandshake(ctx context.Context, c *core.Conn) error {
	rp.countDrop(dropTooLarge)
	return rp.failWith(ctx, c, codeLimit, "the handshake is larger than allowed", gateway.CloseTooLarge)
}

func (rp *responder) pong(ctx context.Context, c *core.Conn) error {
	return rp.reply(ctx, c, bareFrame{T: typePong})
}
