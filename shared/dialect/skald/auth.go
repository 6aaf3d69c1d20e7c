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

// authenticator checks an Auth frame, and joins its connection to a member.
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
		role, pub = roleAgent, r.Agent.GetAgentEd25519Pub()
	case *skaldpb.Auth_Client:
		role, pub = roleClient, r.Client.GetClientEd25519Pub()
	case *skaldpb.Auth_Pairing:
		role, pub = rolePairing, r.Pairing.GetClientEd25519Pub()
	default:
		return false, au.refuse(ctx, c, "", codeBadRequest, "Auth has no role")
	}
	if len(pub) != keySize {
		return false, au.refuse(ctx, c, role, codeBadRequest, "a public key has 32 bytes")
	}
	if len(a.GetSignature()) != signatureSize {
		return false, au.refuse(ctx, c, role, codeBadRequest, "a signature has 64 bytes")
	}
	// The signature comes before any other logic.
	var valid bool
	known := func() (string, error) { return au.known(ctx, groupOf(claimedNamespace(a)), hex.EncodeToString(pub)) }
	ok, err := au.core.Throttle.Do(ctx, au.core.Conns.Address(c.ID), known, func() { valid = au.verify(pub, challengeText(c.Private), a.GetSignature()) })
	switch {
	case err != nil:
		return false, err
	case !ok:
		return false, au.refuse(ctx, c, role, codeRateLimited, "too many signatures of this address are being checked")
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

// claimedNamespace is the namespace that an Auth speaks of.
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
	group, key := groupOf(namespace), hex.EncodeToString(pub)
	release, err := au.core.Members.Lock(ctx, group, key)
	if err != nil {
		return false, err
	}
	defer release()
	for range au.core.attempts(ctx) {
		root, err := au.core.Members.Root(ctx, group)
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
		if root != nil && unfinished(root) {
			// What this connection declares comes after it.
			if err := au.lists.settle(ctx, root); err != nil {
				return false, err
			}
			continue
		}
		isNew := root == nil
		if isNew {
			may, err := au.core.Admission.AllowNewGroup(ctx, group, au.core.Conns.Address(c.ID))
			if err != nil {
				return false, err
			}
			if !may {
				return false, au.refuse(ctx, c, roleAgent, codeRateLimited, notAdmitted)
			}
		}
		if isNew && !au.core.Storage.AllowNewOn(c) {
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
			au.core.Storage.CreatedOn(group, c)
		}
		if root.Key != key {
			return false, au.refuse(ctx, c, roleAgent, codeNotFound, "the namespace belongs to another key")
		}
		joined, err := au.core.Sessions.Join(ctx, c, core.Joining{Member: root, Change: askForReports(root, auth), Acknowledges: auth.GetAcks()})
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
			au.core.Log.InfoContext(ctx, "namespace created", "namespace", core.ShortGroup(group))
		}
		return true, au.welcome(ctx, c, auth, root, joined)
	}
	return false, fmt.Errorf("failed to admit an agent: %w", table.ErrBusy)
}

// dropExpired deletes a namespace whose time is over, whether or not the sweeper
// has been there. It returns the root that is in force, nil if there is none.
func (au *authenticator) dropExpired(ctx context.Context, root *core.Member) (*core.Member, error) {
	expired, _, err := au.core.Groups.Expired(ctx, root, au.lim().NamespaceTTL)
	if err != nil || !expired {
		return root, err
	}
	if _, err := au.core.Groups.DeleteIdle(ctx, root); err != nil {
		return nil, err
	}
	return au.core.Members.Root(ctx, root.Group)
}

func (au *authenticator) createNamespace(ctx context.Context, group, key string) (*core.Member, error) {
	// The deletion of an earlier namespace of this key may have been interrupted.
	if err := au.core.Groups.Clean(ctx, group); err != nil {
		return nil, err
	}
	generation := au.core.NewID()
	err := au.core.Table.Transact(ctx, []table.Op{
		au.core.Members.CreateOp(group, key, core.NewMember{Generation: generation, Role: roleAgent}, table.IfAbsent()),
		au.core.Members.RootOp(group, generation, key),
		core.DueOp(au.core.Now().Add(max(au.lim().NamespaceTTL, time.Minute)), group),
	})
	if err != nil {
		return nil, fmt.Errorf("failed to create a namespace: %w", err)
	}
	m, err := au.core.Members.Get(ctx, group, key)
	if err == nil && m == nil {
		return nil, table.ErrCondition
	}
	return m, err
}

// authClient admits an authorised client (section 4.3).
func (au *authenticator) authClient(ctx context.Context, c *core.Conn, auth *skaldpb.Auth) (bool, error) {
	a := auth.GetClient()
	if len(a.GetNamespaceId()) != keySize {
		return false, au.refuse(ctx, c, roleClient, codeBadRequest, "a namespace id has 32 bytes")
	}
	if !validDevice(a.GetDeviceToken(), a.GetPlatform()) {
		return false, au.refuse(ctx, c, roleClient, codeBadRequest, "platform or device token is not valid")
	}
	group, key := groupOf(a.GetNamespaceId()), hex.EncodeToString(a.GetClientEd25519Pub())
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
	if err := au.lists.settleFor(ctx, root, key); err != nil {
		return false, err
	}
	release, err := au.core.Members.Lock(ctx, group, key)
	if err != nil {
		return false, err
	}
	defer release()
	for range au.core.attempts(ctx) {
		if !isAuthorised(root, m) { // not read yet, or before settleFor
			if m, err = au.core.Members.Get(ctx, group, key); err != nil {
				return false, err
			}
		}
		if !isAuthorised(root, m) {
			return false, au.refuse(ctx, c, roleClient, codeUnauthorized, "the client is not authorised")
		}
		joined, err := au.quota.joinClient(ctx, c, core.Joining{
			Member: m,
			Conds:  []table.Cond{core.IfState(stateAuthorised)},
			Change: au.endpoint(m, a),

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
	root, err := d.core.Members.Root(ctx, group)
	if err != nil {
		return nil, err
	}
	return d.unexpired(ctx, root)
}

// namespaceAndClient is namespace. It also returns a client if that takes no further read.
func (d *base) namespaceAndClient(ctx context.Context, group, key string) (root, client *core.Member, err error) {
	if root, client, err = d.agentAndClient(ctx, group, key); err == nil {
		root, err = d.unexpired(ctx, root)
	}
	return root, client, err
}

// agentAndClient is namespaceAndClient without the check for expiry.
func (d *base) agentAndClient(ctx context.Context, group, key string) (root, client *core.Member, _ error) {
	members, err := d.core.Runtime.ListSmall(ctx, group)
	if err != nil {
		return nil, nil, err
	}
	if members == nil {
		root, err = d.core.Members.Root(ctx, group)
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
	expired, _, err := d.core.Groups.Expired(ctx, root, d.lim().NamespaceTTL)
	if err != nil || expired {
		return nil, err
	}
	return root, nil
}

// welcome posts what comes first on an admitted connection, in this order: AuthOk, to
// the agent the clients that are still pending, then the mailbox; then it opens the
// connection to new traffic. The challenge is forgotten last: an Auth that is delivered
// again after a crash before that is handled again, a later one is ignored.
func (au *authenticator) welcome(ctx context.Context, c *core.Conn, auth *skaldpb.Auth, self *core.Member, joined core.Joined) error {
	au.core.Observer.Authenticated(au.Name(), c.Role, "ok")
	ok := authOk(claimedNamespace(auth))
	if answer := ok.GetAuthOk(); c.Acknowledges() {
		answer.Acks, answer.MessageLimit, answer.ClientStates = true, au.messageLimit(), wantsClientStates(auth)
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
		if current, err = au.core.Sessions.AnnounceJoined(ctx, c); err != nil {
			return err
		}
	}
	if err := au.mail.DrainFrom(ctx, c, current); err != nil {
		return err
	}
	c.Private, c.Admitted = nil, true
	c.Done()
	return au.core.Conns.Save(ctx, c)
}

// messageLimit is AuthOk.message_limit.
func (d *base) messageLimit() uint32 {
	if limit := d.core.Limits().MessagesPerMinute; limit > 0 && limit < math.MaxUint32 {
		return uint32(limit)
	}
	return math.MaxUint32
}

func authOk(namespace []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{
		AuthOk: &skaldpb.AuthOk{NamespaceId: namespace},
	}}
}

// endpoint is the change of a client's push endpoint. A phone may connect before it has its
// token, which is then empty: what is stored stays.
func (au *authenticator) endpoint(m *core.Member, a *skaldpb.AuthClient) core.MemberChange {
	token, platform := au.usableToken(m, a.GetDeviceToken()), int64(a.GetPlatform())
	if token == "" {
		return core.MemberChange{}
	}
	return core.MemberChange{Token: &token, TokenAt: au.core.Now(), Platform: &platform}
}

func validDevice(token string, p skaldpb.Platform) bool {
	return len(token) <= maxDeviceToken &&
		(p == skaldpb.Platform_PLATFORM_IOS || p == skaldpb.Platform_PLATFORM_ANDROID)
}
