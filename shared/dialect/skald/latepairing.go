package skald

import (
	"context"
	"encoding/hex"
	"errors"

	"blindpost/shared/relay/core"
)

// finishLatePairing completes a pairing whose Lambda function died after it had registered the client, and does
// nothing for any other frame. The queue redelivers the Auth frame only after the challenge has timed out, so the
// frame is refused. But the pairing token is already used, and a phone that has paired again would stay locked out
// unless the agent is notified.
//
// No signature is checked: the client's item names the frame, so the earlier run has done that.
func (pr *pairer) finishLatePairing(ctx context.Context, c *core.Conn, frame []byte) error {
	f, _ := decode(frame)
	a := f.GetAuth().GetPairing()
	if !mayBeRedelivered(c) || len(a.GetNamespaceId()) != keySize || len(a.GetClientEd25519Pub()) != keySize {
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
	if err != nil {
		return err
	}
	if p == nil {
		return nil // the frame is simply late
	}
	noAnswer := func() error { return nil } // the caller refuses the frame
	err = pr.finishPairing(ctx, group, p, noAnswer)
	return errors.Join(err, pr.correctPresence(ctx, group, key, p))
}
