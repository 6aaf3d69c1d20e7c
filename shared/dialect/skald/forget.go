package skald

import (
	"context"
	"errors"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// codeForgotten answers an Auth with the flag forget, by which an agent deletes its own namespace. This
// extension lets a temporary agent clean up after a health check. It gives the agent no new power, because an
// agent can revoke all its clients anyway.
const codeForgotten = "forgotten"

var namespaceDeleted = core.Removal{Code: gateway.ClosePolicy, Reason: "the namespace was deleted", Rule: core.PurgeGroup}

// forgetAgent deletes the namespace of an agent that has proved its key. If there is none, it withdraws the agent's
// request for admission. What the operator has decided stays: an admission, and a suspension.
func (au *authenticator) forgetAgent(ctx context.Context, c *core.Conn, pub []byte) error {
	group := groupOf(namespaceID(pub))
	root, err := au.deps.Members.Root(ctx, group)
	switch {
	case err != nil:
		return err
	case root == nil:
		// The agent may be waiting for admission. Or an earlier deletion has removed the root and died, and has
		// left other items of the namespace behind.
		err = errors.Join(au.deps.Admission.Withdraw(ctx, group), au.deps.Groups.Remove(ctx, group, namespaceDeleted))
	case root.Suspended:
		// Deleting the namespace would lift its suspension. The protocol has no code for one, and with rate_limited
		// the agent tries again later.
		return au.refuse(ctx, c, roleAgent, codeRateLimited, suspendedText)
	default:
		if err = au.deps.Groups.Remove(ctx, group, namespaceDeleted); err == nil {
			au.deps.Log.InfoContext(ctx, "namespace deleted by its agent", "namespace", core.ShortGroup(group))
		}
	}
	if err != nil {
		return err
	}
	// Not through refuse, which would count a failed authentication.
	err = au.post(ctx, c, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthError{
		AuthError: &skaldpb.AuthError{Code: codeForgotten, Message: "the namespace is deleted"},
	}})
	return errors.Join(err, au.close(ctx, c, gateway.CloseNormal, codeForgotten))
}
