package mailbox

// The names of the attributes of stored items. They are in the tables of every
// installation: a name never changes its meaning.

// Attributes of a member item, beside those of the core.
const (
	attrTail      = "tail" // the last number given out in the lane
	attrStored    = "n"    // how many stored frames are in the lane, expired ones included
	attrTransient = "tn"   // how many transient entries are in the lane
	attrOwed      = "on"   // how many notices are in the lane
	attrConfirmed = "cf"   // the number of the stored frame that was confirmed last

	attrFence     = "f." // prefix of the fences, before the lane of a sender
	attrLastFrame = "i." // prefix of the id of the last frame that a sender has put into the lane, or of its Order
	attrLastSeq   = "q." // prefix of the number of that frame
)

// Attributes of the record of a connection, beside those of the core.
const (
	recNote  = "u." // prefix of the notes of what was posted and waits for a sign of life
	recCheck = "ck" // 1 when a job is to look for a sign of life
	recTold  = "tl" // about when something was posted behind what waits for a sign of life, in Unix milliseconds
)

// Attributes of an entry in a lane.
const (
	entFrame      = "f"  // the frame, or a part of it
	entSender     = "s"  // the key of the sending member
	entAt         = "at" // when the entry was written, in Unix milliseconds
	entText       = "t"  // 1 for a text frame
	entConn       = "c"  // the connection that a transient entry is bound to
	entEpoch      = "e"  // the epoch of that connection
	entLive       = "l"  // 1 if the sender is told when the entry is dropped
	entOwed       = "o"  // 1 in a notice that is owed
	entExpendable = "x"  // 1 in a stored frame that is expendable
	entPushTTL    = "pt" // Hints.PushTTL in milliseconds
	entRepeatable = "r"  // 1 for Hints.Repeatable
	entTopic      = "tp" // Hints.Topic
	entUrgency    = "u"  // Hints.Urgency
	entDeferred   = "d"  // see entry.deferred
	entFirst      = "p1" // 1 in the first half of a frame that takes two items
	entSecond     = "p2" // 1 in the second half
)
