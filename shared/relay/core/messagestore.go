package core

import (
	"context"
	"time"

	"blindpost/shared/push"
)

// This file declares the interfaces of a protocol that stores messages, and has pushes sent for them. The
// core and package wake call them, and never read a stored message themselves.

// MessageStore keeps frames for the members of a protocol until they are confirmed. Package mailbox implements all
// of it but Purge.
type MessageStore interface {
	// Drain posts a member's backlog to its connection, continuing where an earlier call stopped.
	// The member is locked. See [Jobs.ScheduleDrain].
	Drain(ctx context.Context, c *Conn) error
	// Push builds the push for a member that is offline or silent, for the frame numbered seq or else for another
	// stored frame. It reports false if there is none.
	Push(ctx context.Context, m *Member, seq int64) (push.Notification, bool, error)
	// MemberLeft is called with the member locked, after it has gone offline. Frames that were
	// posted to it may not have arrived, and newer ones are stored. m is the member before it left.
	// MemberLeft must be idempotent.
	MemberLeft(ctx context.Context, m *Member) error
	// Recovered is called for each member when one process starts; see [Recovery]. unclean says that the previous
	// process has crashed. Recovered may only read and send jobs, because the caller is in the middle of reading
	// the table. The caller takes the member offline afterwards.
	Recovered(ctx context.Context, m *Member, unclean bool) (Recovered, error)
	// Purge deletes what is kept for a member that was removed, or whose group is gone. It must be
	// idempotent.
	Purge(ctx context.Context, m *Member, why Purge) error
}

// Confirmer is the part of a message store that numbers the stored frames, and deletes each once the peer has received
// it. Package mailbox implements it.
//
// A peer may acknowledge frames itself. For other peers, our own front reports the receipt through Confirmed. API
// Gateway cannot, so the Confirmer infers it from later activity of the peer. The connection's member is locked
// during each call that takes a context and a connection.
type Confirmer interface {
	// Confirmed is called with the marks of frames that the peer has received.
	Confirmed(ctx context.Context, c *Conn, marks []uint64) error
	// Awaits reports whether something that was posted to c waits for activity. Only then does the core call
	// Silent, HandleActivity and HandleFrameActivity.
	Awaits(c *Conn) bool
	// Silent reports whether that activity is overdue. The member then gets pushes as if it were offline.
	Silent(c *Conn) bool
	// HandleActivity is called when the peer itself has closed the connection, with the time of the close.
	HandleActivity(ctx context.Context, c *Conn, at time.Time) error
	// HandleFrameActivity is called before a frame from the peer is handled, and so before any reply is posted.
	HandleFrameActivity(ctx context.Context, c *Conn, at time.Time) error
	// CheckActivity runs a check that Waker.ScheduleActivityCheck has scheduled, unless the member has
	// left. waited is the argument of that call. It may be called again.
	CheckActivity(ctx context.Context, c *Conn, waited time.Duration) error

	// Unacknowledged reports whether a member has neither acknowledged nor confirmed the stored frame
	// with a number. That frame may have been evicted.
	Unacknowledged(ctx context.Context, m *Member, seq int64) (bool, error)
	// PushMessage is [MessageStore.Push] for exactly one message; false if that needs no push any more.
	PushMessage(ctx context.Context, m *Member, seq int64, p *MessagePush) (push.Notification, bool, error)

	// FindUnposted is called by the sweeper on Lambda, for a member that is connected. A handler may have stored a
	// frame and died before it posted it. If its event is not redelivered, the frame would wait until the member
	// reconnects.
	FindUnposted(ctx context.Context, m *Member) error
	// Forget deletes what the members of a group remember about removed senders. It is called when no frame of those
	// can be under way any more, and may be called again.
	Forget(ctx context.Context, group string, removed []*Member) error
}

// Recovered is what a MessageStore has found for a member.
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
