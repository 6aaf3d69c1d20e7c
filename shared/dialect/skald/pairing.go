package skald

import (
	"context"
	"encoding/hex"
	"errors"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/relay/quota"
)

// This file handles the Auth of a client that pairs (section 4.2). The connection joins no member: the client closes
// it, and connects as a client once the agent has authorised it.

// pairer opens and closes pairing windows (window.go), and registers the clients that pair (register.go).
type pairer struct {
	*base
	mail  *mailbox.Mailbox
	lists *clientLists
	quota *clientQuota
}

// authPairing registers a client that has the token of an open window, or refuses it.
func (pr *pairer) authPairing(ctx context.Context, c *core.Conn, auth *skaldpb.Auth) error {
	a := auth.GetPairing()
	if fault := pairingFault(a); fault != "" {
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, fault)
	}
	group := groupOf(a.GetNamespaceId())
	key := hex.EncodeToString(a.GetClientEd25519Pub())
	root, err := pr.namespace(ctx, group)
	switch {
	case err != nil:
		return err
	case root == nil:
		return pr.refuse(ctx, c, rolePairing, codeNotFound, "there is no such namespace")
	case key == root.Key:
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "the agent cannot pair with itself")
	}
	release, err := pr.deps.Members.Lock(ctx, group, key)
	if err != nil {
		return err
	}
	defer release()
	hasRoom := pr.deps.Storage.AllowNewOn(c)
	if !hasRoom {
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, noRoomText)
	}
	p, err := pr.register(ctx, c, root, key, auth)
	over, isQuota := errors.AsType[*quota.Error](err)
	switch {
	case isQuota:
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, over.Error())
	case limit.IsFull(err):
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, noRoomText)
	case errors.Is(err, errSuspended), errors.Is(err, errNoWindow) && root.Suspended:
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, suspendedText)
	case errors.Is(err, errNoWindow):
		return pr.refuse(ctx, c, rolePairing, codePairingClosed, errNoWindow.Error())
	case err != nil:
		return err
	}
	return pr.acceptPairing(ctx, c, a, p)
}

// pairingFault says why the Auth of a pairing is malformed, or "" if it is not.
func pairingFault(a *skaldpb.AuthPairing) string {
	switch {
	case len(a.GetNamespaceId()) != keySize:
		return "a namespace id must be 32 bytes"
	case len(a.GetClientX25519Pub()) != keySize:
		return "a public key must be 32 bytes"
	case len(a.GetPairingToken()) != tokenSize:
		return "a pairing token must be 32 bytes"
	case !validDevice(a.GetDeviceToken(), a.GetPlatform()):
		return "platform or device token is not valid"
	}
	return ""
}

// acceptPairing tells the agent and the client of a registration, and completes the handshake of c. The caller has
// locked the client.
func (pr *pairer) acceptPairing(ctx context.Context, c *core.Conn, a *skaldpb.AuthPairing, p *registration) error {
	group := groupOf(a.GetNamespaceId())
	key := hex.EncodeToString(a.GetClientEd25519Pub())
	pr.deps.Observer.Authenticated(pr.Name(), rolePairing, "ok")
	pr.deps.LogState(ctx, group, key, "paired")
	answer := func() error { return pr.post(ctx, c, authOk(a.GetNamespaceId())) }
	if err := pr.finishPairing(ctx, group, p, answer); err != nil {
		return err
	}
	if err := pr.correctPresence(ctx, group, key, p); err != nil {
		return err
	}
	// The client is to close this connection. The job does so if it has not.
	if err := pr.deps.Jobs.Schedule(ctx, pr, jobLinger, []byte(c.ID), pr.deps.Now().Add(pairingLinger)); err != nil {
		return err
	}
	c.Role = rolePairing
	return pr.endHandshake(ctx, c)
}

// correctPresence announces a client again whose presence an earlier run may have left wrong. The client paired
// again, was authorised, and connected. Only then did that run announce that its former connection is offline,
// and it died before it could correct that. The others would take the client for offline while it is connected.
func (pr *pairer) correctPresence(ctx context.Context, group, key string, p *registration) error {
	if !p.wasMember || !p.hasConnected {
		return nil
	}
	return pr.deps.Sessions.Announce(ctx, group, key)
}

// finishPairing notifies the agent of a registration, and calls answer to reply to the client. If the client
// was a member before, its old connection is closed and its old mailbox purged. It is idempotent.
func (pr *pairer) finishPairing(ctx context.Context, group string, p *registration, answer func() error) error {
	// The token is used up, and not every front redelivers a frame. If a failed notice ended this function, the
	// client would get no answer and its old connection would stay open. So the other steps still run.
	var notifyErr error
	if p.notice != nil {
		notifyErr = pr.mail.DispatchNotice(ctx, p.notice)
	}
	if !p.wasMember {
		return errors.Join(notifyErr, answer())
	}
	finished, err := pr.deps.Groups.FinishRemovals(ctx, group)
	if err == nil {
		err = answer()
	}
	return errors.Join(notifyErr, err, pr.deps.Groups.AnnounceRemovals(ctx, finished))
}
