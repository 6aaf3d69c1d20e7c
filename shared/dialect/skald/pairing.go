package skald

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/base/clock"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/quota"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// pairer opens and closes pairing windows, and registers the clients that pair. A pairing window is a limited
// time in which one client may join the agent's namespace by presenting a one-time token.
type pairer struct {
	*base
	mail  *mailbox.Mailbox
	lists *clientLists
	quota *clientQuota
}

// pairingStart opens a window. It replaces an open window and its token (section 9.1).
func (pr *pairer) pairingStart(ctx context.Context, c *core.Conn, p *skaldpb.PairingStart) (outcome, error) {
	if len(p.GetPairingToken()) != tokenSize {
		return failure(codeBadRequest, "a pairing token must be 32 bytes"), nil
	}
	self, err := pr.deps.Members.Self(ctx, c)
	if err != nil || self == nil {
		return outcome{}, err
	}
	if !pr.deps.Storage.AllowNewOn(c) {
		return failure(codeRateLimited, noRoom), nil
	}
	ttl := pr.pairingTTL(p.GetTtl())
	ready := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingReady{
		PairingReady: &skaldpb.PairingReady{Ttl: uint32(ttl / time.Second)},
	}}
	again, err := pr.windowOpenedBy(ctx, c)
	if err != nil {
		return outcome{}, err
	}
	if sometimes.True(again, "skald: an earlier run opened the window") {
		return outcome{answer: ready}, nil
	}
	hash := sha256.Sum256(p.GetPairingToken())
	end := pr.deps.Now().Add(ttl)
	err = pr.deps.Table.Transact(ctx, []table.Op{
		core.StillCurrent(c),
		{
			Action: table.Put,
			Key:    core.GroupItem(c.Group, windowItem),
			Set: table.Attrs{
				core.AttrGeneration: table.String(self.Generation),
				windowHash:          table.Bytes(hash[:]),
				windowEnd:           table.Number(end.UnixMilli()),
				windowFrame:         table.String(c.FrameID()),
			},
			Expires: end,
		},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a replaced agent opens a window") {
		return outcome{}, nil // c was replaced: its frames no longer count
	}
	if limit.IsFull(err) {
		return failure(codeRateLimited, noRoom), nil
	}
	if err != nil {
		return outcome{}, fmt.Errorf("failed to open a pairing window: %w", err)
	}
	return outcome{answer: ready}, nil
}

// windowOpenedBy reports whether the frame that is being handled has opened the window,
// and is delivered again. The token may have been consumed since, and must not become
// valid again.
func (pr *pairer) windowOpenedBy(ctx context.Context, c *core.Conn) (bool, error) {
	if c.FrameID() == "" {
		return false, nil
	}
	it, ok, err := pr.deps.Find(ctx, core.GroupItem(c.Group, windowItem), "a pairing window")
	if err != nil || !ok {
		return false, err
	}
	return it.Attrs[windowFrame].Str() == c.FrameID(), nil
}

// pairingTTL clamps the time that the agent asks for: 0 means the default, the rest is
// kept between one second and the maximum.
func (pr *pairer) pairingTTL(seconds uint32) time.Duration {
	l := pr.lim()
	ttl := time.Duration(seconds) * time.Second
	if seconds == 0 {
		ttl = l.PairingTTL
	}
	return max(time.Second, min(ttl, l.PairingTTLMax))
}

// pairingStop closes the window (section 9.2).
func (pr *pairer) pairingStop(ctx context.Context, c *core.Conn) (outcome, error) {
	err := pr.deps.Table.Transact(ctx, []table.Op{
		core.StillCurrent(c),
		{Action: table.Delete, Key: core.GroupItem(c.Group, windowItem)},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a replaced agent closes a window") {
		return outcome{}, nil // c was replaced: its frames no longer count
	}
	if err != nil {
		return outcome{}, fmt.Errorf("failed to close a pairing window: %w", err)
	}
	return outcome{answer: &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStopOk{
		PairingStopOk: &skaldpb.PairingStopOk{},
	}}}, nil
}

// authPairing registers a client that has the token of an open window (section 4.2).
func (pr *pairer) authPairing(ctx context.Context, c *core.Conn, a *skaldpb.AuthPairing) error {
	switch {
	case len(a.GetNamespaceId()) != keySize:
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "a namespace id must be 32 bytes")
	case len(a.GetClientX25519Pub()) != keySize:
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "a public key must be 32 bytes")
	case len(a.GetPairingToken()) != tokenSize:
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "a pairing token must be 32 bytes")
	case !validDevice(a.GetDeviceToken(), a.GetPlatform()):
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "platform or device token is not valid")
	}
	group := groupOf(a.GetNamespaceId())
	key := hex.EncodeToString(a.GetClientEd25519Pub())
	root, err := pr.namespace(ctx, group)
	if err != nil {
		return err
	}
	if root == nil {
		return pr.refuse(ctx, c, rolePairing, codeNotFound, "there is no such namespace")
	}
	if key == root.Key {
		return pr.refuse(ctx, c, rolePairing, codeBadRequest, "the agent cannot pair with itself")
	}
	release, err := pr.deps.Members.Lock(ctx, group, key)
	if err != nil {
		return err
	}
	defer release()
	if !pr.deps.Storage.AllowNewOn(c) {
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, noRoom)
	}
	pairing, err := pr.register(ctx, c, root, key, a)
	if over, ok := errors.AsType[*quota.Error](err); ok {
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, over.Error())
	}
	if limit.IsFull(err) {
		return pr.refuse(ctx, c, rolePairing, codeRateLimited, noRoom)
	}
	if err != nil {
		return err
	}
	if pairing == nil {
		return pr.refuse(ctx, c, rolePairing, codePairingClosed, "no pairing window is open for this token")
	}
	pr.deps.Observer.Authenticated(pr.Name(), rolePairing, "ok")
	pr.deps.LogState(ctx, group, key, "paired")
	answer := func() error { return pr.post(ctx, c, authOk(a.GetNamespaceId())) }
	if err := pr.finishPairing(ctx, group, pairing, answer); err != nil {
		return err
	}
	if pairing.wasMember && pairing.hasConnected {
		// An earlier run may have announced OFFLINE after the client connected, and died before it
		// could correct that.
		if err := pr.deps.Sessions.Announce(ctx, group, key); err != nil {
			return err
		}
	}
	if err := pr.deps.Jobs.Schedule(ctx, pr, jobLinger, []byte(c.ID), pr.deps.Now().Add(pairingLinger)); err != nil {
		return err
	}
	// Clear the challenge last, so that an Auth that is redelivered after a crash is handled again.
	c.Private = nil
	c.Role = rolePairing
	c.Done()
	return pr.deps.Conns.Save(ctx, c)
}

// windowOpen reports whether a pairing window has not expired yet.
func (pr *pairer) windowOpen(window table.Item) bool {
	now := pr.deps.Now()
	return now.Before(clock.Bounded(time.UnixMilli(window.Attrs[windowEnd].Num()), now, pr.lim().PairingTTLMax))
}

// finishPairing notifies the agent of a registration, and calls answer to reply to the client. If the client
// was a member before, its old connection is closed and its old mailbox purged. It is idempotent.
func (pr *pairer) finishPairing(ctx context.Context, group string, p *registration, answer func() error) error {
	// One failed step must not prevent the others, because not every front redelivers a frame.
	var notifyErr error
	if p.notice != nil {
		notifyErr = pr.mail.PayOwed(ctx, p.notice)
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

// resendPaired sends an agent that has just connected a ClientPaired for every client that is still
// pending, unless the agent has rejected it. It skips clients whose ClientPaired is still in the
// agent's mailbox. It also skips former members that have paired again, because the published agent
// resets its counters on each ClientPaired, and its list may already include them. Their notice is
// delivered only until it has been confirmed once; see mailbox.Mailbox.Owe.
func (pr *pairer) resendPaired(ctx context.Context, c *core.Conn, agent *core.Member) error {
	members, err := pr.deps.Members.List(ctx, c.Group, agent.Generation)
	if err != nil {
		return err
	}
	for _, m := range members {
		if !awaitsDecision(m) {
			continue
		}
		if owed, err := pr.mail.FindOwed(ctx, agent, m.Attr(attrPaired).Num()); err != nil {
			return err
		} else if owed != nil {
			continue
		}
		pub, err := hex.DecodeString(m.Key)
		if err != nil {
			continue
		}
		f, err := encode(clientPaired(pub, m.Attr(attrX25519).Raw(), skaldpb.Platform(m.Platform)))
		if err != nil {
			return err
		}
		err = pr.mail.RepeatNotice(ctx, c, m.Attr(attrPaired).Num(), f)
		if err := pr.afterPost(ctx, c, err); err != nil {
			return err
		}
	}
	return nil
}

func clientPaired(ed25519Pub, x25519Pub []byte, p skaldpb.Platform) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: &skaldpb.ClientPaired{
		ClientEd25519Pub: ed25519Pub,
		ClientX25519Pub:  x25519Pub,
		Platform:         p,
	}}}
}
