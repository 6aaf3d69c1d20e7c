// Package skald speaks the Skald relay protocol v2 on top of the core: its
// frames, its three roles, pairing, the authorised list, and its limits. What
// the comments call "section" is a section of the protocol's specification.
//
// A namespace is a group of the core. The agent is its root: the namespace
// exists as long as the agent's member does. Clients are members in the state
// pending or authorised. Member keys are Ed25519 public keys in hex.
package skald

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"blindpost/shared/base/clock"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/push"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// Path is the one endpoint, for all roles (section 2).
const Path = "/v1/ws"

// Roles, as they are logged and counted.
const (
	roleAgent   = "agent"
	roleClient  = "client"
	rolePairing = "pairing"
)

// States of a client.
const (
	statePending    = "pending"
	stateAuthorised = "authorised"
)

// Limits are those of section 10 that are Skald's own. See DefaultLimits.
type Limits struct {
	// MaxFrame is the size in bytes of the largest frame that is not a live message,
	// MaxLiveFrame that of the largest live message.
	MaxFrame     int64
	MaxLiveFrame int64
	// ChallengeTimeout is how long a connection may take to authenticate.
	ChallengeTimeout time.Duration
	// NamespaceTTL is how long a namespace lives without any connection.
	NamespaceTTL time.Duration
	// PairedNamespaceTTL replaces the specification's seven days for a namespace in which a client has
	// paired and whose agent uses acknowledged delivery. It is not used if it is 0, or if NamespaceTTL
	// has another value.
	PairedNamespaceTTL time.Duration
	// PairingTTL is the length of the pairing window that PairingStart with ttl 0
	// opens, PairingTTLMax the longest that it can ask for.
	PairingTTL    time.Duration
	PairingTTLMax time.Duration
}

// Options configure a Dialect.
type Options struct {
	Limits Limits
	// PushText is what a phone shows for a push. It never has content.
	PushText push.Text
	// Step is how many operations one step of a long list takes; 0 is as many as a transaction
	// holds. Tests make it smaller.
	Step int
	// Verify checks a signature; nil is [Verify]. The simulation remembers its answers.
	Verify func(pub, msg, signature []byte) bool
	// Unreachable, if set, reports whether peers cannot connect although the relay is swept. That time does
	// not count towards alarms.
	Unreachable func() bool
}

// Dialect is the Skald protocol. It routes frames and jobs to its parts.
type Dialect struct {
	*mailbox.Mailbox // the stored messages of clients and agents
	*base

	authenticator *authenticator
	pairer        *pairer
	lists         *clientLists
	quota         *clientQuota
	alarms        *alarms
	text          push.Text
}

var (
	_ mailbox.Dialect  = (*Dialect)(nil)
	_ core.Keeper      = (*Dialect)(nil)
	_ core.AckKeeper   = (*Dialect)(nil)
	_ core.Confirmer   = (*Dialect)(nil)
	_ core.Finder      = (*Dialect)(nil)
	_ core.Announcer   = (*Dialect)(nil)
	_ core.Addresser   = (*Dialect)(nil)
	_ core.Forgetter   = (*Dialect)(nil)
	_ core.Lifetimer   = (*Dialect)(nil)
	_ core.Retainer    = (*Dialect)(nil)
	_ mailbox.Reserver = (*Dialect)(nil)
	_ core.Resumer     = (*Dialect)(nil)
)

// New makes the dialect on a relay. The caller adds it with r.Use.
func New(r *relay.Relay, o Options) *Dialect {
	b := &base{deps: depsOf(r)}
	b.limits.Store(&o.Limits)
	d := &Dialect{base: b, text: o.PushText}
	d.Mailbox = mailbox.New(r, d)
	d.quota = &clientQuota{base: b}
	d.alarms = &alarms{base: b, mail: d.Mailbox, unreachable: o.Unreachable}
	d.lists = &clientLists{base: b, mail: d.Mailbox, maxOps: cmp.Or(o.Step, table.MaxTransaction)}
	d.pairer = &pairer{base: b, mail: d.Mailbox, lists: d.lists, quota: d.quota}
	d.authenticator = &authenticator{base: b, mail: d.Mailbox, pairer: d.pairer, lists: d.lists, quota: d.quota, verify: o.Verify}
	if o.Verify == nil {
		d.authenticator.verify = Verify
	}
	return d
}

// SetLimits puts new limits in force, at once.
func (d *Dialect) SetLimits(l Limits) { d.limits.Store(&l) }

func (d *base) lim() *Limits { return d.limits.Load() }

// Name is "skald".
func (d *base) Name() string { return "skald" }

// Serves reports whether path is the endpoint.
func (d *Dialect) Serves(path string) bool { return path == Path }

// SweepGroup deletes a namespace at the end of its life without connections (section 11), or
// fires the alarms that are due.
func (d *Dialect) SweepGroup(ctx context.Context, group string) (time.Time, error) {
	if group == alarmGroup {
		return alwaysDue, d.alarms.sweep(ctx)
	}
	return d.deps.Groups.SweepMembers(ctx, group, d.lim().NamespaceTTL)
}

// specNamespaceTTL is what section 11 says.
const specNamespaceTTL = 7 * 24 * time.Hour

// Lifetime implements core.Lifetimer. Our agents connect only while they have something to ask, so
// a pairing has to outlast months without a connection.
func (d *Dialect) Lifetime(agent *core.Member, usual time.Duration) time.Duration {
	if long := d.lim().PairedNamespaceTTL; long != 0 && usual == specNamespaceTTL && agent.LastAcknowledged() && agent.Attr(attrPaired).Num() != 0 {
		return long
	}
	return usual
}

func groupOf(namespace []byte) string { return "skald/" + hex.EncodeToString(namespace) }

func namespaceOf(group string) ([]byte, error) {
	const prefix = len("skald/")
	if len(group) < prefix {
		return nil, fmt.Errorf("group %q is not a namespace", core.ShortGroup(group))
	}
	return hex.DecodeString(group[prefix:])
}

// jobTimeout closes a connection that has not authenticated in time, jobLinger one that
// stays open after pairing.
const (
	jobTimeout = "timeout"
	jobLinger  = "linger"
)

// pairingLinger is how long a connection may stay open after pairing; the client
// is to close it (section 4.2).
const pairingLinger = 30 * time.Second

// Connect sends the challenge: the relay speaks first (section 4). A redelivered Connect sends the
// same challenge, because the client may have signed it already.
func (d *Dialect) Connect(ctx context.Context, c *core.Conn, _ gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if !sometimes.True(c.Again(), "skald: a Connect comes again") {
		c.Private = make([]byte, nonceSize)
		if err := d.deps.Random(c.Private); err != nil {
			return gateway.ConnectResult{}, err
		}
	} else if !awaitsAuth(c) {
		return gateway.ConnectResult{ReadLimit: d.readLimit(c)}, nil
	}
	challenge, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Challenge{
		Challenge: &skaldpb.Challenge{Nonce: c.Private},
	}})
	if err != nil {
		return gateway.ConnectResult{}, err
	}
	at := c.At.Add(d.lim().ChallengeTimeout)
	if err := d.deps.Jobs.Schedule(ctx, d, jobTimeout, []byte(c.ID), at); err != nil {
		return gateway.ConnectResult{}, err
	}
	c.OpenBy(at)
	return gateway.ConnectResult{
		ReadLimit: d.lim().MaxFrame,
		First:     []gateway.Message{{Data: challenge.Data}},
	}, nil
}

// Job runs the protocol's jobs. They close connections that have timed out (jobTimeout and
// jobLinger), finish stored lists, and check for missing acknowledgements.
func (d *Dialect) Job(ctx context.Context, j queue.Job) error {
	switch j.Kind {
	case d.Name() + "." + jobList:
		return d.Resume(ctx, string(j.Body))
	case d.Name() + "." + mailbox.JobAckTimeout:
		return d.AckTimeout(ctx, j)
	}
	c, err := d.deps.Conns.Load(ctx, gateway.Conn(j.Body))
	switch {
	case err != nil:
		return err
	case c == nil:
		return d.deps.Conns.CloseUnknown(ctx, gateway.Conn(j.Body))
	}
	switch j.Kind {
	case d.Name() + "." + jobTimeout:
		if !awaitsAuth(c) || c.Joined() {
			return nil // authenticated
		}
		// The limit may have been raised since the job was sent.
		now := d.deps.Now()
		limit := d.lim().ChallengeTimeout
		if at := clock.Bounded(c.At.Add(limit), now, limit); now.Before(at) {
			return d.deps.Jobs.Schedule(ctx, d, jobTimeout, j.Body, at)
		}
		return d.refuse(ctx, c, "", codeChallengeTimeout, "no Auth within the time allowed")
	case d.Name() + "." + jobLinger:
		return d.close(ctx, c, gateway.CloseNormal, "pairing is done")
	default:
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
}

// Presence makes a PresenceEvent (section 7).
func (d *Dialect) Presence(member string, online bool) (core.Frame, bool) {
	pub, err := hex.DecodeString(member)
	if err != nil {
		return core.Frame{}, false
	}
	status := skaldpb.Status_STATUS_OFFLINE
	if online {
		status = skaldpb.Status_STATUS_ONLINE
	}
	f, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceEvent{
		PresenceEvent: &skaldpb.PresenceEvent{Pubkey: pub, Status: status},
	}})
	return f, err == nil
}

// Undelivered makes the PeerOffline for a live message (section 6.4).
func (d *Dialect) Undelivered(member string) (core.Frame, bool) {
	pub, err := hex.DecodeString(member)
	if err != nil {
		return core.Frame{}, false
	}
	f, err := encode(peerOffline(pub))
	return f, err == nil
}
