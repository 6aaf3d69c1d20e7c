package relay

import (
	"blindpost/shared/internal/admission"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/quota"
	"blindpost/shared/internal/trail"
)

// Types that configure and observe a relay.
type (
	Admission = core.Admission
	Class     = core.Class
	Labels    = core.Labels
	Limits    = core.Limits
	Observer  = core.Observer
	Recovery  = core.Recovery
	Result    = core.Result
	Space     = limit.Space
)

// Dialect is a wire protocol. The other interfaces are optional ones that it may implement.
type (
	Dialect      = core.Dialect
	Addresser    = core.Addresser
	Announcer    = core.Announcer
	Checked      = core.Checked
	Checker      = core.Checker
	Confirmer    = core.Confirmer
	Disconnecter = core.Disconnecter
	Finder       = core.Finder
	Forgetter    = core.Forgetter
	Gatekeeper   = core.Gatekeeper
	Keeper       = core.Keeper
	Lifetimer    = core.Lifetimer
	Operated     = core.Operated
	Replacer     = core.Replacer
	Resumer      = core.Resumer
)

// Types that protocols and the operator's commands work with.
type (
	Asking       = admission.Request
	Check        = core.Check
	Conn         = core.Conn
	Drain        = core.Drain
	Frame        = core.Frame
	Joined       = core.Joined
	Joining      = core.Joining
	Member       = core.Member
	MemberChange = core.MemberChange
	NewMember    = core.NewMember
	Peer         = core.Peer
	Purge        = core.Purge
	Quota        = core.Quota
	QuotaError   = quota.Error
	Recovered    = core.Recovered
	Removal      = core.Removal
	Removals     = core.Removals
	Trace        = trail.Entry
	Waiting      = core.Waiting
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
