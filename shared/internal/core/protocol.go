package core

import (
	"context"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/queue"
	"blindpost/shared/table"
)

// Dialect is one wire protocol on top of the core. Its methods are called for
// the connections it has accepted.
type Dialect interface {
	// Name is short and stable; it prefixes groups ("name/...") and job kinds
	// ("name.kind"), and is a label of metrics.
	Name() string

	// Serves reports whether this dialect answers at a path.
	Serves(path string) bool

	// Connect decides about an upgrade. The core saves c afterwards if the
	// connection is accepted.
	Connect(ctx context.Context, c *Conn, e gateway.ConnectEvent) (gateway.ConnectResult, error)

	// Frame handles one frame. Once c.Admitted is set, the core locks the member
	// meanwhile.
	Frame(ctx context.Context, c *Conn, e gateway.FrameEvent) (gateway.FrameResult, error)

	// Job handles a job whose kind has the prefix of this dialect.
	Job(ctx context.Context, j queue.Job) error

	// SweepGroup does what is due for a group (see [DueOp]) and says when to look at it
	// again; the zero time says that there is nothing left to look at. For a group with
	// members that is [Groups.SweepMembers].
	SweepGroup(ctx context.Context, group string) (time.Time, error)
}

// Gatekeeper is a Dialect with its own answers to upgrades that the core refuses before
// it calls Connect.
type Gatekeeper interface {
	// Precheck reports false, with the answer, for a malformed upgrade request. The core calls it
	// before it counts, reads or writes anything.
	Precheck(e gateway.ConnectEvent) (gateway.ConnectResult, bool)
	// Known identifies a peer whose upgrade request carries a valid token. It returns the key of
	// the peer's own counter and its limit of connections per minute, where 0 is no limit. Such a
	// peer does not count against its address, which others may share. The zero Key means an
	// unknown client.
	Known(ctx context.Context, e gateway.ConnectEvent) (table.Key, int64, error)
	// RateLimited is the answer to a peer that opens too many connections.
	RateLimited(after time.Duration) gateway.ConnectResult
}

// Disconnecter is a Dialect that has something to do when a connection ends.
type Disconnecter interface {
	// Disconnected is called after the member of the connection has left. It must be idempotent.
	Disconnected(ctx context.Context, c *Conn) error
}

// Replacer is a Dialect that says with which code its replaced connections are closed.
// The others use [gateway.CloseReplaced].
type Replacer interface {
	ReplacedCode() gateway.CloseCode
}

// CloseNotifier is a Dialect whose peers may ask for their close code in a frame; see [Conn.WantsCloseNotice].
type CloseNotifier interface {
	// CloseNotice makes the frame that is posted before the close.
	CloseNotice(code gateway.CloseCode, reason string) Frame
}

// Keeper is a Dialect that keeps frames for its members until they are confirmed. Package mailbox
// provides an implementation to embed.
type Keeper interface {
	// Drain posts a member's backlog to its connection, continuing where an earlier call stopped.
	// The member is locked. See [Jobs.ScheduleDrain].
	Drain(ctx context.Context, c *Conn) error
	// Push builds the push for an offline member, for the frame numbered seq or else for another
	// stored frame. It reports false if there is none.
	Push(ctx context.Context, m *Member, seq int64) (push.Notification, bool, error)
	// MemberLeft is called with the member locked, after it has gone offline. Frames that were
	// posted to it may not have arrived, and newer ones are stored. m is the member before it left.
	// MemberLeft must be idempotent.
	MemberLeft(ctx context.Context, m *Member) error
	// Recovered is called for a member whose connection or jobs may be lost, see
	// [Recovery]. It only reads what it keeps and sends jobs: the caller is in the middle of
	// reading the table, and lets the member leave afterwards.
	Recovered(ctx context.Context, m *Member, unclean bool) (Recovered, error)
	// Purge deletes what is kept for a member that was removed, or whose group is gone. It must be
	// idempotent.
	Purge(ctx context.Context, m *Member, why Purge) error
}

// Confirmer is a Keeper that posts frames with marks, and deletes them once the peer has received
// them. If the front cannot confirm delivery, the Confirmer infers it from later activity of the
// peer (a sign of life), which the core reports. The connection's member is locked during each call
// that takes a context.
type Confirmer interface {
	// Confirmed is called with the marks of frames that the peer has received.
	Confirmed(ctx context.Context, c *Conn, marks []uint64) error
	// Awaits reports whether something that was posted to c waits for a sign of life. Only then
	// does the core call Silent, Heard and HeardFrame.
	Awaits(c *Conn) bool
	// Silent reports whether that sign is overdue: the member gets pushes as if it were offline.
	Silent(c *Conn) bool
	// Heard is called when the peer itself has closed the connection, with the time of the close.
	Heard(ctx context.Context, c *Conn, at time.Time) error
	// HeardFrame is called before a frame from the peer is handled, and so before any reply is posted.
	HeardFrame(ctx context.Context, c *Conn, at time.Time) error
	// LookForSign runs a check that Waker.ScheduleSignCheck has scheduled, unless the member has
	// left. waited is the argument of that call. It may be called again.
	LookForSign(ctx context.Context, c *Conn, waited time.Duration) error
}

// Finder is a Keeper that can find stored frames of a connected member that no handler is going to post.
type Finder interface {
	// FindUnposted is called by the sweeper for a member that is connected, on Lambda:
	// a handler may have died, and nobody handles its frame again.
	FindUnposted(ctx context.Context, m *Member) error
}

// Recovered is what a Keeper has found for a member.
type Recovered struct {
	Stored int  // frames that wait
	Woken  bool // a push was asked for
}

// Purge is the reason why a member's stored messages are deleted. It is also a metric label.
type Purge string

// The reasons.
const (
	PurgeRemoved  Purge = "revoked"
	PurgeRepaired Purge = "re-paired" // the member has paired again
	PurgeGroup    Purge = "namespace_deleted"
	PurgeOperator Purge = "purged" // the operator has dropped the messages
)

// Lifetimer is a Dialect whose groups expire after different idle times.
type Lifetimer interface {
	// Lifetime returns how long root's group lives without a connection, or 0 for ever. usual is
	// the protocol's default.
	Lifetime(root *Member, usual time.Duration) time.Duration
}

// Retainer is a Dialect whose groups may be in use although nobody connects.
type Retainer interface {
	// LastUse is when the group of a root was last in use that way: now if it still is, and the zero time if never.
	// The group's lifetime counts from then at the earliest.
	LastUse(ctx context.Context, root *Member) (time.Time, error)
}

// Resumer is a Dialect with group-wide operations that a crash can interrupt.
type Resumer interface {
	// Undone reports whether m, as read after a crash, shows that its group may have an unfinished operation.
	Undone(m *Member) bool
	// Resume finishes the interrupted operation. A process calls it before it accepts connections.
	Resume(ctx context.Context, group string) error
}

// Announcer is a Dialect whose members hear of each other's presence.
type Announcer interface {
	// Presence makes the frame that tells a member that another one went online or offline;
	// false if there is none.
	Presence(member string, online bool) (Frame, bool)
	// Notify sends a frame of the relay itself to a member, as it was read, behind the
	// frames that wait for it; a member that is not connected gets nothing.
	Notify(ctx context.Context, to *Member, f Frame) error
}

// Forgetter is a Dialect whose members remember something about the others of their group.
type Forgetter interface {
	// Forget is called for members that were removed, when no frame of them can be under
	// way any more. It may be called again.
	Forget(ctx context.Context, group string, removed []*Member) error
}

// AckKeeper is a Keeper whose members may acknowledge frames themselves.
type AckKeeper interface {
	// Unacknowledged reports whether a member has neither acknowledged nor confirmed the stored frame
	// with a number. That frame may have been evicted.
	Unacknowledged(ctx context.Context, m *Member, seq int64) (bool, error)
	// PushMessage is [Keeper.Push] for exactly one message; false if that needs no push any more.
	PushMessage(ctx context.Context, m *Member, seq int64, p *MessagePush) (push.Notification, bool, error)
}

// PushState says whether a member can be pushed to.
type PushState uint8

// The states. Their numbers are stored.
const (
	PushReady      PushState = iota + 1
	PushNoToken              // the member has named no token
	PushNoProvider           // the relay cannot push to that kind of token
	PushGone                 // the provider has declared the token dead
	PushFailing              // the last attempt has failed
)

// PushStatus is the state of a member's token, and its last failure. The failure stays after a recovery.
type PushStatus struct {
	State    PushState
	FailedAt time.Time // zero if no push to this token has failed
	Reason   string    // holds no part of the token
}

// PushReporter is a Dialect whose members may be told what became of a push to another.
type PushReporter interface {
	// ReportPush is called after each attempt to push to m, and when there was nothing to push with.
	// online says that m is connected and answers. A report that fails is not repeated.
	ReportPush(ctx context.Context, m *Member, online bool, s PushStatus) error
}

// Addresser is a Dialect whose messages go to one member each. On Lambda that saves a round trip;
// see lambda_cache.go.
type Addresser interface {
	// Recipient is the member that a frame is a message for, "" for any other frame. The handler
	// of such a frame changes the record of its connection by [Conns.TakeMessage] only.
	Recipient(e gateway.FrameEvent) string
	// Unconfirmed reports whether anything is stored for a member that a sign of life may confirm.
	Unconfirmed(m *Member) bool
}

// EnvelopeAddresser is an Addresser whose peers may acknowledge, and then send messages in envelopes.
type EnvelopeAddresser interface {
	// EnvelopeRecipient is Recipient for such a peer's envelope. Its handler may find a
	// [Conn.LastEnvelope] that is too low.
	EnvelopeRecipient(e gateway.FrameEvent) string
}
