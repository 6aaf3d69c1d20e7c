package skald

import (
	"context"
	"encoding/hex"
	"errors"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/internal/core"
)

// finishLate completes a pairing whose Lambda function died after it had registered the client, and does
// nothing for any other frame. The queue redelivers the Auth frame only after the challenge has timed out, so
// the frame is refused. But the pairing token is already used, and a phone that has paired again would stay
// locked out unless the agent is notified.
//
// No signature is checked: the client's item names the frame, so the earlier run has done that.
func (pr *pairer) finishLate(ctx context.Context, c *core.Conn, frame []byte) error {
	a := pairingIn(frame)
	if c.FrameID() == "" || len(a.GetNamespaceId()) != keySize || len(a.GetClientEd25519Pub()) != keySize {
		return nil
	}
	group := groupOf(a.GetNamespaceId())
	key := hex.EncodeToString(a.GetClientEd25519Pub())
	root, err := pr.namespace(ctx, group)
	if err != nil || root == nil {
		return err
	}
	release, err := pr.deps.Members.Lock(ctx, group, key)
	if err != nil {
		return err
	}
	defer release()
	p, err := pr.findRegistrationByFrame(ctx, c, root, key)
	if err != nil || p == nil {
		return err
	}
	err = pr.finishPairing(ctx, group, p, func() error { return nil })
	if p.wasMember && p.hasConnected { // as in authPairing
		err = errors.Join(err, pr.deps.Sessions.Announce(ctx, group, key))
	}
	return err
}

// pairingIn returns the pairing of an Auth frame, and nil for any other frame.
func pairingIn(frame []byte) *skaldpb.AuthPairing {
	var f skaldpb.RelayFrame
	if proto.Unmarshal(frame, &f) != nil {
		return nil
	}
	return f.GetAuth().GetPairing()
}
