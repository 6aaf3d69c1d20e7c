package core

import (
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/push"
)

// This file declares the kinds of the core's jobs, and one type of body for each. The bodies of JobPush and JobSilent
// are in package wake. A job may wait in a queue while the relay is upgraded, so a kind or a JSON key must never change.

// The kinds of the core's jobs. The kinds of a protocol have its name and a dot as a prefix.
const (
	JobPush   = "push"   // send a push to a member for which a frame is stored, or to warn it of an expiry or the brake
	JobSilent = "silent" // check a connection that may have stopped answering
	JobForget = "forget" // delete a removed member's token at the push service

	jobLost      = "gone"      // take the member of a lost connection offline
	jobEnd       = "end"       // end a connection whose Disconnect did not come, or failed
	jobClosed    = "closed"    // record a close that was made while the table was down
	jobSuspended = "suspended" // close the connections that a suspended group still has
	jobDrain     = "pump"      // post the backlog of a connection's member
	jobPresence  = "presence"  // announce a member again, in case a handler has left its presence wrong
)

// JobKinds lists the kinds of the core's jobs.
func JobKinds() []string {
	return []string{JobPush, jobLost, jobEnd, JobSilent, JobForget, jobSuspended, jobDrain, jobClosed, jobPresence}
}

// lostBody names a connection that a post has found gone, and its member; see Sessions.lostJob.
type lostBody struct {
	Group  string       `json:"g,omitempty"`
	Member string       `json:"m,omitempty"`
	Conn   gateway.Conn `json:"c,omitempty"`
}

func (lostBody) Kind() string { return jobLost }

// endBody names a connection that has to end; see Sessions.endJob.
type endBody struct {
	// Only the sweeper sets Group and Member, so that the member can leave even if the record has expired.
	Group  string       `json:"g,omitempty"`
	Member string       `json:"m,omitempty"`
	Conn   gateway.Conn `json:"c,omitempty"`
	// Recheck is 0 in the job that ends the connection. It numbers from 1 the later jobs that close the connection
	// again, in case it is still open; see recheckAfter.
	Recheck int `json:"n,omitempty"`
}

func (endBody) Kind() string { return jobEnd }

func (b endBody) isFromSweeper() bool { return b.Member != "" }

// closedBody names a connection that the relay has closed without recording that; see Conns.Abort.
type closedBody struct {
	Conn gateway.Conn `json:"c,omitempty"`
}

func (closedBody) Kind() string { return jobClosed }

// presenceBody names a connection that has ended, and its member; see presence.repairJob.
type presenceBody struct {
	Group  string       `json:"g,omitempty"`
	Member string       `json:"m,omitempty"`
	Conn   gateway.Conn `json:"c,omitempty"`
	Stale  staleEvent   `json:"s,omitempty"`
}

func (presenceBody) Kind() string { return jobPresence }

// suspendedBody names a group that the operator has suspended; see Groups.Suspend.
type suspendedBody struct {
	Group string `json:"g,omitempty"`
}

func (suspendedBody) Kind() string { return jobSuspended }

// drainBody names a connection whose backlog has to be posted; see Jobs.ScheduleDrain.
type drainBody struct {
	Conn gateway.Conn `json:"c,omitempty"`
	// Due is the time that the job was scheduled for, in Unix milliseconds, or 0 for at once.
	Due int64 `json:"u,omitempty"`
	// Dialect and At are those of the connection's record. They are set if its Connect may not have returned yet.
	Dialect string    `json:"d,omitempty"`
	At      time.Time `json:"a,omitzero"`
}

func (drainBody) Kind() string { return jobDrain }

func (b drainBody) mayBeOpening() bool { return !b.At.IsZero() }

// ForgetBody names the push token of a member that is being removed. It is the only body with a token, which it
// needs because the member item is deleted before the job runs. Package wake handles it.
type ForgetBody struct {
	Group    string        `json:"g,omitempty"`
	Member   string        `json:"m,omitempty"`
	Token    string        `json:"t,omitempty"`
	Platform push.Platform `json:"p,omitempty"`
}

// Kind implements JobBody.
func (ForgetBody) Kind() string { return JobForget }

// MessagePush holds everything needed to build the push for one stored message. It travels in the
// job, because a full mailbox may evict the message before the job runs.
type MessagePush struct {
	// MailboxID identifies the recipient's mailbox, and changes if it pairs again.
	MailboxID string `json:"l"`
	// Frame is empty if the message is too large for a push.
	Frame []byte `json:"f,omitempty"`
	// Until is when a push is of no more use, in Unix milliseconds.
	Until      int64 `json:"u"`
	LowUrgency bool  `json:"o,omitempty"`
	// Repeat numbers the further pushes of a message from 1, so that each goes out once even if its job runs twice.
	Repeat int64 `json:"r,omitempty"`
}
