package skald

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/quota"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// authenticator checks an Auth frame, and joins its connection to a member. In this file, root is the
// member of the agent that owns the namespace, and a "section" is one of the Skald specification.
type authenticator struct {
	*base
	mail   *mailbox.Mailbox
	pairer *pairer
	lists  *clientLists
	quota  *clientQuota
	verify func(pub, msg, signature []byte) bool
}

// auth checks an Auth and admits the peer in its role. It reports whether the
// peer is admitted as a member.
func (au *authenticator) auth(ctx context.Context, c *core.Conn, a *skaldpb.Auth) (bool, error) {
	var role string
	var pub []byte
	switch r := a.GetRole().(type) {
	case *skaldpb.Auth_Agent:
		role = roleAgent
		pub = r.Agent.GetAgentEd25519Pub()
	case *skaldpb.Auth_Client:
		role = roleClient
		pub = r.Client.GetClientEd25519Pub()
	case *skaldpb.Auth_Pairing:
		role = rolePairing
		pub = r.Pairing.GetClientEd25519Pub()
	default:
		return false, au.refuse(ctx, c, "", codeBadRequest, "Auth has no role")
	}
	if len(pub) != keySize {
		return false, au.refuse(ctx, c, role, codeBadRequest, "a public key must be 32 bytes")
	}
	if len(a.GetSignature()) != signatureSize {
		return false, au.refuse(ctx, c, role, codeBadRequest, "a signature must be 64 bytes")
	}
	// The signature comes before any other logic.
	var valid bool
	known := func() (string, error) { return au.known(ctx, groupOf(claimedNamespace(a)), hex.EncodeToString(pub)) }
	ok, err := au.deps.Throttle.Do(ctx, au.deps.Conns.Address(c.ID), known, func() { valid = au.verify(pub, challengeText(c.Private), a.GetSignature()) })
	switch {
	case err != nil:
		return false, err
	case !ok:
		return false, au.refuse(ctx, c, role, codeRateLimited, "too many concurrent signature checks from this address")
	case !valid:
		return false, au.refuse(ctx, c, role, codeInvalidSignature, "the signature of the challenge is not valid")
	}
	c.WantsCloseNotice = wantsCloseNotice(a)
	switch role {
	case roleAgent:
		if a.GetForget() {
			return false, au.forgetAgent(ctx, c, pub)
		}
		return au.authAgent(ctx, c, a)
	case roleClient:
		return au.authClient(ctx, c, a)
	default:
		return false, au.pairer.authPairing(ctx, c, a.GetPairing())
	}
}

// claimedNamespace returns the id of the namespace that an Auth claims to belong to.
func claimedNamespace(a *skaldpb.Auth) []byte {
	if agent := a.GetAgent(); agent != nil {
		return namespaceID(agent.GetAgentEd25519Pub())
	}
	return a.GetClient().GetNamespaceId() // a client that pairs is not known yet
}

// authAgent admits the owner of a namespace, which is created here if it does
// not exist (section 4.1).
func (au *authenticator) authAgent(ctx context.Context, c *core.Conn, auth *skaldpb.Auth) (bool, error) {
	pub := auth.GetAgent().GetAgentEd25519Pub()
	namespace := namespaceID(pub)
	group := groupOf(namespace)
	key := hex.EncodeToString(pub)
	release, err := au.deps.Members.Lock(ctx, group, key)
	if err != nil {
		return false, err
	}
	defer release()
	for range au.deps.attempts(ctx) {
		root, err := au.deps.Members.Root(ctx, group)
		if err != nil {
			return false, err
		}
		if root != nil {
			if root, err = au.dropExpired(ctx, root); err != nil {
				return false, err
			}
		}
		if root != nil && root.Suspended {
			return false, au.refuse(ctx, c, roleAgent, codeRateLimited, suspendedText)
		}
		if root != nil && hasUnfinishedList(root) {
			// Finish the stored list first, so that any list from this connection is applied after it.
			if err := au.lists.completeList(ctx, root); err != nil {
				return false, err
			}
			continue
		}
		isNew := root == nil
		if isNew {
			may, err := au.deps.Admission.AllowNewGroup(ctx, group, au.deps.Conns.Address(c.ID))
			if err != nil {
				return false, err
			}
			if !may {
				return false, au.refuse(ctx, c, roleAgent, codeRateLimited, notAdmitted)
			}
		}
		if isNew && !au.deps.Storage.AllowNewOn(c) {
			return false, au.refuse(ctx, c, roleAgent, codeRateLimited, noRoom)
		}
		if isNew {
			root, err = au.createNamespace(ctx, group, key)
			if sometimes.True(errors.Is(err, table.ErrCondition), "skald: another handler created the namespace") {
				continue
			}
			if limit.IsFull(err) {
				return false, au.refuse(ctx, c, roleAgent, codeRateLimited, noRoom)
			}
			if err != nil {
				return false, err
			}
			au.deps.Storage.CreatedOn(group, c)
		}
		if root.Key != key {
			return false, au.refuse(ctx, c, roleAgent, codeNotFound, "the namespace belongs to another key")
		}
		joined, err := au.deps.Sessions.Join(ctx, c, core.Joining{Member: root, Change: askForReports(root, auth), Acknowledges: auth.GetAcks()})
		if sometimes.True(errors.Is(err, table.ErrCondition), "skald: an agent changed during its join") {
			continue
		}
		if sometimes.True(errors.Is(err, core.ErrReplaced), "skald: the Auth of a replaced agent comes again") {
			return false, au.close(ctx, c, gateway.CloseReplaced, "replaced by a newer connection")
		}
		if err != nil {
			return false, err
		}
		if isNew {
			au.deps.Log.InfoContext(ctx, "namespace created", "namespace", core.ShortGroup(group))
		}
		return true, au.welcome(ctx, c, auth, root, joined)
	}
	return false, fmt.Errorf("failed to admit an agent: %w", table.ErrBusy)
}

// dropExpired deletes an expired namespace without waiting for the sweeper. It returns the current
// root, or nil if there is none.
func (au *authenticator) dropExpired(ctx context.Context, root *core.Member) (*core.Member, error) {
	expired, _, err := au.deps.Groups.Expired(ctx, root, au.lim().NamespaceTTL)
	if err != nil || !expired {
		return root, err
	}
	if _, err := au.deps.Groups.DeleteIdle(ctx, root); err != nil {
		return nil, err
	}
	return au.deps.Members.Root(ctx, root.Group)
}

func (au *authenticator) createNamespace(ctx context.Context, group, key string) (*core.Member, error) {
	// The deletion of an earlier namespace of this key may have been interrupted.
	if err := au.deps.Groups.Clean(ctx, group); err != nil {
		return nil, err
	}
	generation := au.deps.NewID()
	err := au.deps.Table.Transact(ctx, []table.Op{
		au.deps.Members.CreateOp(group, key, core.NewMember{Generation: generation, Role: roleAgent}, table.IfAbsent()),
		au.deps.Members.RootOp(group, generation, key),
		core.DueOp(au.deps.Now().Add(max(au.lim().NamespaceTTL, time.Minute)), group),
	})
	if err != nil {
		return nil, fmt.Errorf("failed to create a namespace: %w", err)
	}
	m, err := au.deps.Members.Get(ctx, group, key)
	if err == nil && m == nil {
		return nil, table.ErrCondition
	}
	return m, err
}

// authClient admits an authorised client (section 4.3).
func (au *authenticator) authClient(ctx context.Context, c *core.Conn, auth *skaldpb.Auth) (bool, error) {
	a := auth.GetClient()
	if len(a.GetNamespaceId()) != keySize {
		return false, au.refuse(ctx, c, roleClient, codeBadRequest, "a namespace id must be 32 bytes")
	}
	if !validDevice(a.GetDeviceToken(), a.GetPlatform()) {
		return false, au.refuse(ctx, c, roleClient, codeBadRequest, "platform or device token is not valid")
	}
	group := groupOf(a.GetNamespaceId())
	key := hex.EncodeToString(a.GetClientEd25519Pub())
	root, m, err := au.namespaceAndClient(ctx, group, key)
	if err != nil {
		return false, err
	}
	if root == nil {
		return false, au.refuse(ctx, c, roleClient, codeNotFound, "there is no such namespace")
	}
	if root.Suspended {
		return false, au.refuse(ctx, c, roleClient, codeRateLimited, suspendedText)
	}
	if err := au.lists.completeListIfPending(ctx, root, key); err != nil {
		return false, err
	}
	release, err := au.deps.Members.Lock(ctx, group, key)
	if err != nil {
		return false, err
	}
	defer release()
	for range au.deps.attempts(ctx) {
		if !isAuthorised(root, m) { // m is nil, or was read before completeListIfPending may have authorised it
			if m, err = au.deps.Members.Get(ctx, group, key); err != nil {
				return false, err
			}
		}
		if !isAuthorised(root, m) {
			return false, au.refuse(ctx, c, roleClient, codeUnauthorized, "the client is not authorised")
		}
		joined, err := au.quota.joinClient(ctx, c, core.Joining{
			Member: m,
			Conds:  []table.Cond{core.IfState(stateAuthorised)},
			Change: au.pushTokenChange(m, a),

			Acknowledges: auth.GetAcks(),
		})
		if over, ok := errors.AsType[*quota.Error](err); ok {
			return false, au.refuse(ctx, c, roleClient, codeRateLimited, over.Error())
		}
		if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a client changed during its join") {
			m = nil
			continue
		}
		if sometimes.True(errors.Is(err, core.ErrReplaced), "skald: the Auth of a replaced client comes again") {
			return false, au.close(ctx, c, gateway.CloseReplaced, "replaced by a newer connection")
		}
		if err != nil {
			return false, err
		}
		return true, au.welcome(ctx, c, auth, m, joined)
	}
	return false, fmt.Errorf("failed to admit a client: %w", table.ErrBusy)
}

// namespace reads the agent's member of a namespace, nil if there is none or it has
// expired.
func (d *base) namespace(ctx context.Context, group string) (*core.Member, error) {
	root, err := d.deps.Members.Root(ctx, group)
	if err != nil {
		return nil, err
	}
	return d.unexpired(ctx, root)
}

// namespaceAndClient is like namespace, but also returns the client with the given key if that
// needs no extra read.
func (d *base) namespaceAndClient(ctx context.Context, group, key string) (root, client *core.Member, err error) {
	if root, client, err = d.agentAndClient(ctx, group, key); err == nil {
		root, err = d.unexpired(ctx, root)
	}
	return root, client, err
}

// agentAndClient is namespaceAndClient without the check for expiry.
func (d *base) agentAndClient(ctx context.Context, group, key string) (root, client *core.Member, _ error) {
	members, err := d.deps.Runtime.ListSmall(ctx, group)
	if err != nil {
		return nil, nil, err
	}
	if members == nil {
		root, err = d.deps.Members.Root(ctx, group)
		return root, nil, err
	}
	for _, m := range members {
		if m.Role == roleAgent {
			root = m
		} else if m.Key == key {
			client = m
		}
	}
	return root, client, nil
}

func (d *base) unexpired(ctx context.Context, root *core.Member) (*core.Member, error) {
	if root == nil {
		return nil, nil
	}
	expired, _, err := d.deps.Groups.Expired(ctx, root, d.lim().NamespaceTTL)
	if err != nil || expired {
		return nil, err
	}
	return root, nil
}

// welcome completes an authentication. It posts AuthOk, then the pending clients if the peer is the
// agent, then the mailbox, and opens the connection to new traffic. The challenge is cleared last.
// So an Auth that is redelivered after a crash before that point is handled again, and a later one
// is ignored.
func (au *authenticator) welcome(ctx context.Context, c *core.Conn, auth *skaldpb.Auth, self *core.Member, joined core.Joined) error {
	au.deps.Observer.Authenticated(au.Name(), c.Role, "ok")
	ok := authOk(claimedNamespace(auth))
	if answer := ok.GetAuthOk(); c.Acknowledges() {
		answer.Acks = true
		answer.MessageLimit = au.messageLimit()
		answer.ClientStates = wantsClientStates(auth)
		answer.Tracking = answer.ClientStates
		answer.Alarms = auth.GetAlarms() && c.Role == roleAgent
	}
	if err := au.answerWebPush(ctx, auth, self, ok.GetAuthOk()); err != nil {
		return err
	}
	if err := au.post(ctx, c, ok); err != nil {
		return err
	}
	if c.Role == roleAgent {
		if err := au.pairer.resendPaired(ctx, c, self); err != nil {
			return err
		}
	}
	var current *core.Member
	if joined.First {
		var err error
		if current, err = au.deps.Sessions.AnnounceJoined(ctx, c); err != nil {
			return err
		}
	}
	if err := au.mail.DrainFrom(ctx, c, current); err != nil {
		return err
	}
	c.Private = nil
	c.Admitted = true
	c.Done()
	return au.deps.Conns.Save(ctx, c)
}

// messageLimit is AuthOk.message_limit.
func (d *base) messageLimit() uint32 {
	if limit := d.deps.Limits().MessagesPerMinute; limit > 0 && limit < math.MaxUint32 {
		return uint32(limit)
	}
	return math.MaxUint32
}

func authOk(namespace []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{
		AuthOk: &skaldpb.AuthOk{NamespaceId: namespace},
	}}
}

// pushTokenChange returns the change that stores a client's push token. A phone may connect before it has
// a token, and the stored one is then kept.
func (au *authenticator) pushTokenChange(m *core.Member, a *skaldpb.AuthClient) core.MemberChange {
	token := au.usableToken(m, a.GetDeviceToken())
	platform := int64(a.GetPlatform())
	if token == "" {
		return core.MemberChange{}
	}
	return core.MemberChange{Token: &token, TokenAt: au.deps.Now(), Platform: &platform}
}

func validDevice(token string, p skaldpb.Platform) bool {
	return len(token) <= maxDeviceToken &&
		(p == skaldpb.Platform_PLATFORM_IOS || p == skaldpb.Platform_PLATFORM_ANDROID)
}
