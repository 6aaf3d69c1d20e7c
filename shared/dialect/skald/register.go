package skald

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/relay/wake"
	"blindpost/shared/table"
)

// This file stores a client that pairs as pending. On Lambda a frame can be redelivered, so an earlier run of the same
// Auth may already have done that. The second run must then neither refuse the client for its used token, nor give the
// agent a second ClientPaired.

// registration is the result of registering a client as pending.
type registration struct {
	// notice is the ClientPaired frame that is queued for the agent, or nil if the agent has received it.
	notice *mailbox.Notice
	// wasMember says that the client was a member before.
	wasMember bool
	// hasConnected says that the client has connected since an earlier run registered it.
	hasConnected bool
}

// register consumes the token, records the client as pending and queues a ClientPaired for the
// agent, in one transaction: of two phones that race with one token, one is registered. It returns
// errNoWindow if no window is open for this token, and errSuspended if one is but the namespace is suspended.
//
// A client that was a member starts over, even if it was authorised: its connection ends, and its
// stored messages are dropped. They were encrypted with counters that both ends now reset.
func (pr *pairer) register(ctx context.Context, c *core.Conn, agent *core.Member, key string, auth *skaldpb.Auth) (*registration, error) {
	for range pr.deps.attempts(ctx) {
		p, err := pr.tryRegister(ctx, c, agent, key, auth)
		switch {
		case err == nil:
			return p, nil
		case errors.Is(err, errNoWindow), errors.Is(err, errSuspended):
			return nil, err
		case errors.Is(err, errUnfinishedList):
			// A stored list may have this client's key from an earlier pairing. Applied after the registration, it
			// would authorise the client before the agent has heard of the new pairing. So it is finished first.
			err = pr.lists.resume(ctx, agent.Group)
		case sometimes.True(errors.Is(err, table.ErrCondition), "skald: a pairing lost a race"):
			continue // another phone has used the token, or the agent's or the client's item has changed
		}
		if err != nil {
			return nil, fmt.Errorf("failed to register a client: %w", err)
		}
	}
	return nil, fmt.Errorf("failed to register a client: %w", table.ErrBusy)
}

// pairedAgain reports whether m is a client that has paired again, and is not authorised yet.
func pairedAgain(m *core.Member) bool {
	return m.State == statePending && m.Attr(attrAgain).Num() == 1
}

var (
	errNoWindow       = errors.New("no pairing window is open for this token")
	errSuspended      = errors.New(suspendedText)
	errUnfinishedList = errors.New("a list is being applied")
)

// tryRegister is one attempt of register.
func (pr *pairer) tryRegister(ctx context.Context, c *core.Conn, agent *core.Member, key string, auth *skaldpb.Auth) (*registration, error) {
	a := auth.GetPairing()
	// The lock only keeps handlers of this process from failing each other's conditions.
	unlock, err := pr.mail.LockMailbox(ctx, agent.Group, agent.Key)
	if err != nil {
		return nil, err
	}
	defer unlock()
	root, err := pr.namespace(ctx, agent.Group)
	switch {
	case err != nil:
		return nil, err
	case root == nil:
		return nil, errNoWindow
	case hasUnfinishedList(root):
		return nil, errUnfinishedList
	}
	windowKey := core.GroupItem(root.Group, windowItem)
	hash := sha256.Sum256(a.GetPairingToken())
	window, found, err := pr.deps.Find(ctx, windowKey, "a pairing window")
	if err != nil {
		return nil, err
	}
	if !found || !pr.acceptsToken(window, root, c, hash[:]) {
		// An earlier run may have registered the client and died, and the agent, told of the client, has closed the window.
		earlier, err := pr.findRegistrationByFrame(ctx, c, root, key)
		if err == nil && earlier == nil {
			return nil, errNoWindow
		}
		return earlier, err
	}
	m, err := pr.deps.Members.Get(ctx, root.Group, key)
	if err != nil {
		return nil, err
	}
	// An earlier run of this frame has registered the client and died. Usually the window shows that. But it looks
	// unused if the agent has opened it again with the same token, and then only the client's item does.
	if sometimes.True(isUsed(window) || registeredByFrame(c, root, m), "skald: an earlier run used the token") {
		return pr.restoreRegistration(ctx, root, m)
	}
	// A suspension stops only a new registration. One that an earlier run has made must still be finished, because
	// its token is used up.
	if root.Suspended {
		return nil, errSuspended
	}
	p, ops, err := pr.registerOps(c, root, m, key, auth)
	if err != nil {
		return nil, err
	}
	hasNewPushToken := p.wasMember && a.GetDeviceToken() != "" && a.GetDeviceToken() != m.Token
	if hasNewPushToken {
		// SNS stores the old token. A delayed job deletes it there, unless the transaction fails and the client keeps it.
		err = pr.deps.Runtime.ForgetTokens(ctx, m)
	} else if !p.wasMember {
		err = pr.quota.roomForClient(ctx, root)
	}
	if err != nil {
		return nil, err
	}
	return p, pr.deps.Table.Transact(ctx, append(ops, useTokenOp(windowKey, c, hash[:])))
}

// findRegistrationByFrame returns the registration that an earlier run of the frame that c is handling has made, or nil
// if there is none.
func (pr *pairer) findRegistrationByFrame(ctx context.Context, c *core.Conn, agent *core.Member, key string) (*registration, error) {
	if !mayBeRedelivered(c) {
		return nil, nil
	}
	m, err := pr.deps.Members.Get(ctx, agent.Group, key)
	if err != nil {
		return nil, err
	}
	if sometimes.True(registeredByFrame(c, agent, m), "skald: a pairing comes again after its window") {
		return pr.restoreRegistration(ctx, agent, m)
	}
	return nil, nil
}

// registeredByFrame reports whether an earlier run of the frame that c is handling has registered m, which may be nil.
func registeredByFrame(c *core.Conn, agent, m *core.Member) bool {
	if !mayBeRedelivered(c) || m == nil {
		return false
	}
	return m.Generation == agent.Generation && m.Attr(attrBy).Str() == c.FrameID()
}

// restoreRegistration reconstructs the result of register for a redelivered frame. m is the client,
// which may have paired again since, or nil if it has been removed.
func (pr *pairer) restoreRegistration(ctx context.Context, agent, m *core.Member) (*registration, error) {
	if m == nil {
		return &registration{}, nil
	}
	notice, err := pr.mail.FindNotice(ctx, agent, m.Attr(attrPaired).Num())
	return &registration{notice: notice, wasMember: m.Attr(attrAgain).Num() == 1, hasConnected: m.Epoch > 0}, err
}

// registerOps returns the operations that queue the agent's notice and store the client as pending. m is the
// client's existing item, which is replaced, or nil.
func (pr *pairer) registerOps(c *core.Conn, root, m *core.Member, key string, auth *skaldpb.Auth) (*registration, []table.Op, error) {
	a := auth.GetPairing()
	notice, ops, err := pr.noticeOps(root, a)
	if err != nil {
		return nil, nil, err
	}
	client := pr.pendingClient(c, root, m, a, notice.Seq())
	if auth.GetOperatorNotices() {
		client.Attrs[attrNotices] = table.Number(1)
	}
	// An item of another generation is left over from a deleted namespace.
	wasMember := m != nil && m.Generation == root.Generation
	var earlier *core.Member
	if wasMember {
		earlier = m
		client.Attrs[attrAgain] = table.Number(1)
		if client.Token == "" && a.GetDeviceToken() != noPush { // the phone has sent no usable push token, so keep the old one
			client.Token = m.Token
			client.TokenAt = m.TokenAt
			client.Platform = m.Platform
		}
	}
	if wasMember && m.State == stateAuthorised { // a pending client has had neither a connection nor messages
		// A message of the earlier pairing may still wait in a queue. It would reach the agent after ClientPaired
		// has reset the counters, and make the client's new messages look old. The fence stops it.
		ops[0] = mailbox.CloseFences(ops[0], m)
		ops = append(ops, core.RemovalOp(m, core.Removal{Code: gateway.ClosePolicy, Reason: "paired again", Rule: core.PurgeRepaired}))
	}
	// If the client has connected or changed its state since it was read, the removal item would name the wrong
	// connection, or be missing. The transaction must fail then.
	conds := []table.Cond{table.IfAbsent()}
	if m != nil {
		conds = append(m.IfUnchanged(), m.IfConn(), core.IfState(m.State))
	}
	create := pr.deps.Members.CreateOp(root.Group, key, client, conds...)
	if m != nil {
		wake.KeepStatus(create, m) // so that a push token that is known to be dead stays so
	}
	// With its first fences, the new incarnation refuses a delayed frame from an older connection of the agent.
	return &registration{notice: notice, wasMember: wasMember}, append(ops, mailbox.FirstFences(create, root, earlier)), nil
}

// noticeOps returns the operations that queue a ClientPaired for the agent. The first of them updates the agent's
// item. A transaction may name an item only once, so all conditions and changes for the agent are merged into it.
func (pr *pairer) noticeOps(root *core.Member, a *skaldpb.AuthPairing) (*mailbox.Notice, []table.Op, error) {
	f, err := encode(clientPaired(a.GetClientEd25519Pub(), a.GetClientX25519Pub(), a.GetPlatform()))
	if err != nil {
		return nil, nil, err
	}
	notice, ops := pr.mail.NoticeOps(root, f)
	ops[0].Conds = append(ops[0].Conds, core.IfNoAttr(attrListID)) // no list was stored meanwhile; see register
	latestPairing := core.MemberChange{Attrs: map[string]table.Value{attrPaired: table.Number(notice.Seq())}}
	maps.Copy(ops[0].Set, core.UpdateOp(root.Group, root.Key, latestPairing).Set) // see agentUnchangedOp
	return notice, ops, nil
}

// pendingClient returns the new member for a client that pairs. m is its existing item or nil, and noticeSeq the
// seq of its ClientPaired in the agent's mailbox.
func (pr *pairer) pendingClient(c *core.Conn, root, m *core.Member, a *skaldpb.AuthPairing, noticeSeq int64) core.NewMember {
	client := core.NewMember{
		Generation: root.Generation,
		Role:       roleClient,
		State:      statePending,
		Token:      pr.usableToken(m, a.GetDeviceToken()),
		TokenAt:    pr.deps.Now(),
		Platform:   int64(a.GetPlatform()),
		Attrs: map[string]table.Value{
			attrX25519: table.Bytes(a.GetClientX25519Pub()),
			attrPaired: table.Number(noticeSeq),
		},
	}
	if mayBeRedelivered(c) {
		client.Attrs[attrBy] = table.String(c.FrameID())
	}
	return client
}
