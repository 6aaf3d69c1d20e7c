package mailbox

import "blindpost/shared/internal/core"

// Attribute names of stored items. Every installation has them in its table, so a name must never
// change its meaning.

// Attributes of a member item, beside those of the core.
const (
	attrTail      = core.AttrTail
	attrStored    = "n"  // how many stored frames are in the queue, expired ones included
	attrEphemeral = "tn" // how many entries are valid for one connection only (live messages, presence)
	attrNotices   = "on" // how many notices are in the queue
	attrConfirmed = core.AttrConfirmed

	attrFence     = "f." // followed by a sender's lane (queue id): the epoch of its newest connection that has sent
	attrLastFrame = "i." // prefix of the id of the last frame that a sender has put into the queue, or of its Order
	attrLastSeq   = "q." // prefix of the number of that frame
)

// Attributes of the record of a connection, beside those of the core.
const (
	recPosted         = "u." // prefix of the post records, see postLog
	recCheckScheduled = "ck" // 1 when a job is to look for activity
	recOwnPost        = "tl" // roughly when the relay last posted while earlier posts were unconfirmed, in Unix milliseconds
)

// Attributes of an entry in a queue.
const (
	entFrame      = "f"  // the frame, or a part of it
	entSender     = "s"  // the key of the sending member
	entAt         = "at" // when the entry was written, in Unix milliseconds
	entText       = "t"  // 1 for a text frame
	entConn       = "c"  // the connection that an ephemeral entry is bound to
	entEpoch      = "e"  // the epoch of that connection
	entLive       = "l"  // 1 if the sender is told when the entry is dropped
	entNotice     = "o"  // 1 in a notice, see Owed
	entExpendable = "x"  // 1 if a full mailbox may evict the frame; see Message.Expendable
	entPushTTL    = "pt" // Hints.PushTTL in milliseconds
	entTransient  = "r"  // 1 for Hints.Transient
	entTopic      = "tp" // Hints.Topic
	entUrgency    = "u"  // Hints.Urgency
	entPriority   = "pr" // Hints.Priority
	entDeferred   = "d"  // see entry.deferred
	entRepeated   = "a." // and the number of a repeat: 1 once a job has claimed that push
	entFirst      = "p1" // 1 in the first half of a frame that takes two items
	entSecond     = "p2" // 1 in the second half
)
