package aelos

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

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

func (rp *responder) failWith(ctx context.Context, c *core.Conn, code, msg string, cc gateway.CloseCode) error {
	err := rp.reply(ctx, c, errorFrame{T: typeError, Code: code, Msg: msg})
	if failed := rp.close(ctx, c.ID, cc, code); failed != nil {
		rp.deps.Runtime.EndLost(ctx, c.ID) // a retry of this frame might not close it, although the peer is removed below
		err = errors.Join(err, failed)
	}
	// The peer may be slow to close its end, so remove it from the roster now.
	if sess, admitted := sessionOf(c); admitted {
		err = errors.Join(err, rp.settler.leave(ctx, sess.group, c.ID))
	}
	return err
}

// refuse is fail for a peer that is not admitted.
func (rp *responder) refuse(ctx context.Context, c *core.Conn, role, code, msg string) error {
	rp.deps.Observer.Authenticated(name, role, code)
	return rp.fail(ctx, c, code, msg)
}

func (d *base) close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	err := d.deps.Conns.ForceClose(ctx, c, code, reason)
	if errors.Is(err, gateway.ErrGone) {
		d.deps.Runtime.EndLost(ctx, c) // the front may be wrong
		return nil
	}
	if err != nil {
		return fmt.Errorf("failed to close: %w", err)
	}
	return nil
}

// Metric labels for the reasons why a payload frame is dropped.
const (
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

func (d *base) drop(reason string) { d.deps.Observer.Dropped(core.ClassLive, reason, 1) }
