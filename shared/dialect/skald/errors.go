package skald

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// Error codes of section 12.
const (
	codeChallengeTimeout = "challenge_timeout"
	codeInvalidSignature = "invalid_signature"
	codeUnauthorized     = "unauthorized"
	codeNotFound         = "not_found"
	codePairingClosed    = "pairing_closed"
	codeRateLimited      = "rate_limited"
	codePayloadTooLarge  = "payload_too_large"
	codeQueueFull        = "queue_full"
	codeBadRequest       = "bad_request"
)

// noRoom is the error text for a peer that is refused because the database is full; see limit.Space.
const noRoom = "the relay is out of storage space"

// suspendedText is the error text for the members of a suspended namespace. It is sent with
// rate_limited, so that they retry later.
const suspendedText = "the operator of the relay has suspended this namespace"

// notAdmitted is the error text for an agent that the operator has not admitted. It is sent with
// rate_limited, so that the agent retries later.
const notAdmitted = "the operator of the relay has not admitted this namespace yet"

func encode(f *skaldpb.RelayFrame) (core.Frame, error) {
	b, err := proto.Marshal(f)
	if err != nil {
		return core.Frame{}, fmt.Errorf("failed to encode a frame: %w", err)
	}
	return core.Frame{Data: b}, nil
}

func peerOffline(pub []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PeerOffline{
		PeerOffline: &skaldpb.PeerOffline{Peer: pub},
	}}
}

// post sends a frame to the peer of this connection. A connection that is gone is no
// error: its Disconnect follows.
func (d *base) post(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame) error {
	out, err := encode(f)
	if err != nil {
		return err
	}
	_, err = d.deps.Front.Post(ctx, c.ID, gateway.Message{Data: out.Data})
	return d.afterPost(ctx, c, err)
}

// afterPost handles the error of a post to the peer of this connection.
func (d *base) afterPost(ctx context.Context, c *core.Conn, err error) error {
	if errors.Is(err, gateway.ErrGone) {
		err = d.deps.Runtime.CloseIfOpen(ctx, c.ID)
		// API Gateway may be wrong about the close too, and then no Disconnect follows.
		if d.deps.Distributed && c.Joined() {
			d.deps.Sessions.ReportLost(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
		}
	}
	if err != nil {
		return fmt.Errorf("failed to reply: %w", err)
	}
	return nil
}

func errorFrame(code, message string) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: code, Message: message}}}
}

// refuse answers with an AuthError and closes (section 12).
func (d *base) refuse(ctx context.Context, c *core.Conn, role, code, message string) error {
	d.deps.Observer.Authenticated(d.Name(), role, code)
	err := d.post(ctx, c, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthError{
		AuthError: &skaldpb.AuthError{Code: code, Message: message},
	}})
	closeCode := gateway.ClosePolicy
	if code == codePayloadTooLarge {
		closeCode = gateway.CloseTooLarge
	}
	return errors.Join(err, d.close(ctx, c, closeCode, code))
}

func (d *base) close(ctx context.Context, c *core.Conn, code gateway.CloseCode, reason string) error {
	return d.deps.Conns.Close(ctx, c.ID, code, reason)
}
