package core

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/table"
)

// ConnPartition is the prefix of the partitions of connection records. They
// may live in a table that forgets them on restart, when the connections are
// gone too.
const ConnPartition = "c/"

// Conn is the record of one connection. A protocol gets it with every event, and saves it with
// [Conns.Save] if it has changed something. The events of a connection are handled one at a time, so
// no other handler writes the whole record.
//
// The fields before kept are stored (conn_record.go). Those from kept on exist only in the copy
// that one handler works with.
type Conn struct {
	// Stored, and set by Connect.
	ID      gateway.Conn
	Dialect string
	At      time.Time

	// Stored, and set by Join. They describe the member as it was when it joined.
	Group     string
	Member    string
	Epoch     int64
	Role      string
	mailboxID string
	acks      bool // the peer acknowledges what it receives
	// predecessor is the member's previous connection, while its frames may be in flight; see
	// lambda_order.go.
	predecessor gateway.Conn

	// Authenticated says that the handshake is complete. The protocol sets it. From then on the core locks the
	// member during a frame. Until then the protocol does, since only it learns who the member is.
	Authenticated bool
	// WantsCloseNotice says that the peer has asked for the frame of [Features.CloseNotice]. The protocol sets it.
	WantsCloseNotice bool
	// Private is opaque data that the core stores for the protocol. Skald keeps its challenge here,
	// so a Skald connection with a non-nil Private has not authenticated yet.
	Private []byte
	// Drain is stored for the message store; see [Conns.SaveDrain].
	Drain Drain
	// ProtocolFlag is for the protocol's own use. [Conns.SaveDone] stores it, so only later frames see it.
	ProtocolFlag bool

	// Stored, and owned by the core.
	windows       [budgets]rate.Window // the rate limits, on Lambda
	counted       string               // the id of the frame that windows have counted last
	done          []string             // the ids of the frames that a redelivery must skip; the newest is last
	envelope      int64                // the number of the last envelope that was handled
	notices       []string             // the seqs of the notices that the peer has confirmed; the newest is last
	overdue       gateway.Conn         // the predecessor, after the wait for it has timed out
	memberLeft    bool                 // the member is offline, and only the record remains
	closedByRelay bool                 // the relay has begun to close the connection; see close.go

	// kept holds all attributes of the record as it was read, so that Kept finds the message store's. Save does not
	// write it.
	kept table.Attrs

	// EndCode is the close code, during Disconnected only; 0 if no front has reported one.
	EndCode gateway.CloseCode
	// hasSuccessor says, while the connection ends, that its member has a newer one.
	hasSuccessor bool
	// DrainDue is the time that [Jobs.ScheduleDrain] was given, in Unix milliseconds, during that job
	// only. The clock cannot tell a message store that its job has come: it may lag, or have been set back.
	DrainDue int64

	// Valid during one event only.
	frame      string             // the front's id of the current frame; empty if the front never redelivers
	again      bool               // this Connect is a redelivery
	timeout    *queue.Job         // the job that this Connect has to schedule, if any; see OpenBy
	pause      time.Duration      // the delay before the next frame is handled
	fromCache  bool               // the record comes from the cache, and must not be saved; see lambda_cache.go
	prefetched *prefetchedMembers // on Lambda: the members that were read ahead for this message
	sender     *sender            // in one process: the cached items of this connection; see local_cache.go
}

// prefetchedMembers holds the member items of the sender of a message and of its recipient to, in that order.
type prefetchedMembers struct {
	to    string
	items []table.Item
}

// Drain records how much of a member's backlog has been posted to its connection.
type Drain struct {
	// Posted is the sequence number of the last frame that was posted.
	Posted int64
	// AwaitedSeq is the sequence number of the frame whose confirmation the drain waits for, or 0 if the drain
	// is not paused.
	AwaitedSeq int64
}

// Joined reports whether the connection belongs to a member.
func (c *Conn) Joined() bool { return c.Group != "" }

// Left reports whether that member has left, though the connection has not ended.
func (c *Conn) Left() bool { return c.memberLeft }

// Kept returns an attribute that the [MessageStore] has written with [Conns.Update]. The message store's names
// must differ from the core's. These attributes are only for Lambda: in one process, Save drops
// them.
func (c *Conn) Kept(name string) table.Value { return c.kept[name] }

// EachKept calls visit for each such attribute whose name starts with prefix, and strips the prefix.
func (c *Conn) EachKept(prefix string, visit func(name string, v table.Value)) {
	eachWith(c.kept, prefix, visit)
}

func eachWith(a table.Attrs, prefix string, visit func(name string, v table.Value)) {
	for name, v := range a {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			visit(rest, v)
		}
	}
}

// frameMayRepeat reports whether the front may deliver the current frame again. Only such a front gives frames ids.
func (c *Conn) frameMayRepeat() bool { return c.frame != "" }

// FrameID is the id of the frame that is being handled, unique over all
// connections, and the same when the frame is delivered again; "" where the front
// never delivers a frame again.
func (c *Conn) FrameID() string {
	if !c.frameMayRepeat() {
		return ""
	}
	return string(c.ID) + "/" + c.frame
}

// EventID returns the front's own id of the frame, without the connection. It is enough to tell
// apart the frames of one sender.
func (c *Conn) EventID() string { return c.frame }

// MailboxID is the mailbox id that the member had when it joined with this connection.
func (c *Conn) MailboxID() string { return c.mailboxID }

// Again reports, during Connect, whether an earlier delivery of this Connect has saved the record
// and its answer was lost. The protocol must then give the same answer.
func (c *Conn) Again() bool { return c.again }

// OpenBy sets a deadline during Connect. Once the record is saved, the core schedules the protocol's job of this kind for
// that time, with the connection's id as its body. That job closes a peer that has not authenticated. A Connect that
// passes the deadline is refused, because the job cannot close a connection that has yet to open.
func (c *Conn) OpenBy(at time.Time, kind string) {
	c.timeout = &queue.Job{Kind: c.Dialect + "." + kind, Body: []byte(c.ID), At: at}
}

// Pause delays the connection's following frames by d, which must be much shorter than a handler's
// timeout. It throttles a peer whose frame is over a limit but must not be refused. Lambda ignores
// it.
func (c *Conn) Pause(d time.Duration) { c.pause = d }

// maxDone is the size of the largest batch of frames that a queue can deliver, and so redeliver.
const maxDone = 10

// Done records the current frame as handled, so that a redelivery can be ignored; see [Conn.WasDone]. It is needed
// only if handling the frame again would change something, or undo a later frame. The caller must save c, or call
// [Conns.SaveDone] instead.
func (c *Conn) Done() {
	if !c.frameMayRepeat() || c.WasDone() {
		return
	}
	c.done = append(c.done, c.frame)
	c.done = c.done[max(0, len(c.done)-maxDone):]
}

// WasDone reports whether the frame that is being handled was Done before.
func (c *Conn) WasDone() bool { return c.frameMayRepeat() && slices.Contains(c.done, c.frame) }

// maxNotices is how many confirmed notices a record holds. It keeps the record small, which is read for many frames.
// An older notice counts as unconfirmed again.
const maxNotices = 64

// HasConfirmed reports whether [Conns.NoticesConfirmed] has recorded the number of a notice.
func (c *Conn) HasConfirmed(notice int64) bool { return slices.Contains(c.notices, noticeName(notice)) }

func noticeName(number int64) string { return strconv.FormatInt(number, 36) }

// Acknowledges reports whether the peer acknowledges what it receives.
func (c *Conn) Acknowledges() bool { return c.acks }

// LastEnvelope is the highest number that [Conns.EnvelopeHandled] has recorded.
func (c *Conn) LastEnvelope() int64 { return c.envelope }

// BeginEntry makes entry i of the envelope with this event id the frame that is being handled: it
// has an id of its own, and counts against the rate limits by itself.
func (c *Conn) BeginEntry(eventID string, i int) {
	if eventID != "" {
		c.frame = eventID + "#" + strconv.Itoa(i)
	}
}

// OutOfTurn reports that the wait for the predecessor has timed out, so that its frames may be handled concurrently
// with those of c. It happens only on Lambda; see lambda_order.go.
func (c *Conn) OutOfTurn() bool { return c.overdue != "" }

// isAuthenticatedMember reports whether the connection has joined, and the protocol has completed its handshake.
func (c *Conn) isAuthenticatedMember() bool { return c.Joined() && c.Authenticated }
