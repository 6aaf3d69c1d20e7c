package relay

import (
	"blindpost/shared/relay/admission"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/quota"
	"blindpost/shared/relay/trail"
)

// Types that configure and observe a relay.

type (
	// Admission says who may create a group.
	Admission = core.Admission
	// Class is how a frame is delivered.
	Class = core.Class
	// Labels lists the label values that a protocol passes to an Observer.
	Labels = core.Labels
	// Limits of the core.
	Limits = core.Limits
	// Observer receives the relay's events for metrics.
	Observer = core.Observer
	// Recovery finishes what the previous process on the same storage has left undone.
	Recovery = core.Recovery
	// Result is the outcome of sending a message.
	Result = core.Result
	// Space tracks who uses the capacity of a table with a maximum size.
	Space = limit.Space
)

// A wire protocol, and the optional interfaces that it may implement.

type (
	// Dialect is one wire protocol on top of the core.
	Dialect = core.Dialect
	// Addresser is a Dialect whose messages go to one member each.
	Addresser = core.Addresser
	// Announcer is a Dialect whose members hear of each other's presence.
	Announcer = core.Announcer
	// Checked is a Dialect that can check its own items for consistency.
	Checked = core.Checked
	// Checker checks the items of one protocol.
	Checker = core.Checker
	// Confirmer is a Keeper that posts frames with marks, and deletes them once the peer has received them.
	Confirmer = core.Confirmer
	// Disconnecter is a Dialect that has something to do when a connection ends.
	Disconnecter = core.Disconnecter
	// Finder is a Keeper that can find stored frames of a connected member that no handler is going to post.
	Finder = core.Finder
	// Forgetter is a Dialect whose members remember something about the others of their group.
	Forgetter = core.Forgetter
	// Gatekeeper is a Dialect with its own answers to upgrades that the core refuses before it calls Connect.
	Gatekeeper = core.Gatekeeper
	// Keeper is a Dialect that keeps frames for its members until they are confirmed.
	Keeper = core.Keeper
	// Lifetimer is a Dialect whose groups expire after different idle times.
	Lifetimer = core.Lifetimer
	// Operated is a Dialect that supports the commands of package admin.
	Operated = core.Operated
	// Replacer is a Dialect that says with which code its replaced connections are closed.
	Replacer = core.Replacer
	// Resumer is a Dialect with group-wide operations that a crash can interrupt.
	Resumer = core.Resumer
)

// Types that protocols and the operator's commands work with.

type (
	// Asking is a pending request for admission, from an id that was refused.
	Asking = admission.Request
	// Check verifies that the stored groups, members and connections are consistent.
	Check = core.Check
	// Conn is the record of one connection.
	Conn = core.Conn
	// Drain records how much of a member's backlog has been posted to its connection.
	Drain = core.Drain
	// Frame is one encoded message of a dialect.
	Frame = core.Frame
	// Joined is the outcome of a join.
	Joined = core.Joined
	// Joining says which member joins with a connection, and on which conditions.
	Joining = core.Joining
	// Member is the stored state of one member of a group.
	Member = core.Member
	// MemberChange is what a dialect may change of a member.
	MemberChange = core.MemberChange
	// NewMember describes a member that is to be created.
	NewMember = core.NewMember
	// Peer is a member of a group as the operator sees it.
	Peer = core.Peer
	// Purge is the reason why a member's stored messages are deleted.
	Purge = core.Purge
	// Quota is how much one group may use; 0 is no limit.
	Quota = core.Quota
	// QuotaError is a refusal by a quota.
	QuotaError = quota.Error
	// Recovered is what a Keeper has found for a member.
	Recovered = core.Recovered
	// Removal is why a member is removed.
	Removal = core.Removal
	// Removals are the removals that FinishRemovals has finished.
	Removals = core.Removals
	// Trace is one event of the delivery log.
	Trace = trail.Entry
	// Waiting describes the stored messages for a peer.
	Waiting = core.Waiting
)

// The values of Class and Result.
const (
	ClassStored = core.ClassStored
	ClassLive   = core.ClassLive

	Delivered   = core.Delivered
	Stored      = core.Stored
	Queued      = core.Queued
	PeerOffline = core.PeerOffline
	QueueFull   = core.QueueFull
	NotFound    = core.NotFound
	TooLarge    = core.TooLarge
	Stale       = core.Stale
)

// The values of Purge.
const (
	PurgeRemoved  = core.PurgeRemoved
	PurgeRepaired = core.PurgeRepaired
	PurgeGroup    = core.PurgeGroup
	PurgeOperator = core.PurgeOperator
)

// The values of Trace.What.
const (
	TrailAccepted  = trail.Accepted
	TrailRefused   = trail.Refused
	TrailPosted    = trail.Posted
	TrailNotPosted = trail.NotPosted
	TrailConfirmed = trail.Confirmed
	TrailPushed    = trail.Pushed
	TrailExpired   = trail.Expired
	TrailDropped   = trail.Dropped
)

// Names in the table and the queue. The partitions of connections and addresses may live in a table
// that forgets them on restart.
const (
	GroupPrefix      = core.GroupPrefix
	ConnPartition    = core.ConnPartition
	AddressPartition = limit.Partition
	AttrGeneration   = core.AttrGeneration
	JobPush          = core.JobPush
)

// Keys of single items.
var (
	HeartbeatKey = core.HeartbeatKey
	AskingKey    = admission.PendingKey
)

// AdmitRetry is how long a client that is not admitted is asked to wait.
const AdmitRetry = admission.RetryAfter

// Errors of protocols and of the operator's commands.
var (
	ErrCannot   = core.ErrCannot
	ErrNoTrail  = trail.ErrNotKept
	ErrReplaced = core.ErrReplaced
	ErrRule     = quota.ErrRule
	ErrUnknown  = core.ErrUnknown
)
