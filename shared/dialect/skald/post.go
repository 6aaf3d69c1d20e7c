package skald

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file encodes and decodes frames, and answers the peer whose frame is being handled.

func encode(f *skaldpb.RelayFrame) (core.Frame, error) {
	b, err := proto.Marshal(f)
	if err != nil {
		return core.Frame{}, fmt.Errorf("failed to encode a frame: %w", err)
	}
	return core.Frame{Data: b}, nil
}

// decode decodes a frame. For malformed data it returns nil, whose getters all return zero values.
func decode(data []byte) (_ *skaldpb.RelayFrame, ok bool) {
	f := &skaldpb.RelayFrame{}
	err := proto.Unmarshal(data, f)
	if err != nil {
		return nil, false
	}
	return f, true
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
		// API Gateway may call an open connection gone. Its peer has then missed this frame, and would take later
		// ones as a sign that it has missed nothing. So the connection is closed.
		err = d.deps.Runtime.CloseIfOpen(ctx, c.Dialect, c.ID)
		// It may be wrong about the close too. No Disconnect follows then, and the member would stay online.
		if d.deps.Distributed && c.Joined() {
			d.deps.Sessions.ReportLost(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
		}
	}
	if err != nil {
		return fmt.Errorf("failed to reply: %w", err)
	}
	return nil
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

// close closes c, if it is still open.
func (d *base) close(ctx context.Context, c *core.Conn, code gateway.CloseCode, reason string) error {
	return d.deps.Conns.Close(ctx, c.ID, code, reason)
}
