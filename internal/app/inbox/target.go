package inbox

import "time"

// target tracks the delivery of one call to one phone.
type target struct {
	call  *Call
	phone *phone

	// message is nil until the transport has it.
	message *Message
	// result is nil until the transport has said what became of the message.
	result *Result

	push pushOutcome
	// checkAt is when to ask the relay about the push, if it has not reported by then.
	checkAt time.Time

	// note stays zero for a request.
	note noteProgress
	// number is the notification's sequence number for this phone, or 0 until it is first sent.
	number uint64
	// lastRefusal is why the relay has refused the last attempt to store a queued notification, if it has.
	lastRefusal Warning

	// request stays zero for a notification.
	request requestProgress
}

// stored reports whether the relay has accepted the message. With a relay that never acknowledges, a sent message counts
// too.
func (t *target) stored() bool {
	return t.result != nil && (t.result.Err == nil || t.result.Unacknowledged)
}

func (t *target) refused() bool { return t.result != nil && !t.stored() }

// mayArrive reports whether a message that is not known to be stored may still reach the phone.
func (t *target) mayArrive() bool { return t.inFlight() || (t.refused() && t.result.Unknown) }

func (t *target) inFlight() bool { return t.message != nil && t.result == nil }

// awaitsPush reports whether the relay has the message, and the outcome of its push is still open.
func (t *target) awaitsPush() bool { return t.stored() && t.push != pushSettled }

func (t *target) isListed() bool { return t.request.listing == listed }

// pushOutcome is how much is known about the push for a target's message.
type pushOutcome int

const (
	// pushAwaited says that there is no sign of a push yet.
	pushAwaited pushOutcome = iota
	// pushPossible says that a report may have been about this message, or may have been lost with a connection.
	pushPossible
	// pushSettled says that the outcome is known or no longer matters.
	pushSettled
)

func (o *pushOutcome) markPossible() {
	if *o == pushAwaited {
		*o = pushPossible
	}
}

// noteProgress is the state of a notification for one phone. When the message of a queued one fails, Machine.requeue
// starts it again from noteNew or noteRefused.
//
//	noteNew [-> noteNumberReused] -> notePreviewed
//	noteRefused                   -> notePreviewedAfterRefusal
type noteProgress int

const (
	// noteNew is the only state of most notifications.
	noteNew noteProgress = iota
	// noteNumberReused says that an earlier call has sent the notification with the same number.
	noteNumberReused
	// noteRefused says that the relay has refused a queued notification, which leaves again at the phone's retryAt.
	// The state outlasts that retry.
	noteRefused
	// notePreviewed says that the relay has stored a notification that is too long for a push. The target's message,
	// result and push then track its preview, a shortened copy that is pushed instead.
	notePreviewed
	// notePreviewedAfterRefusal is notePreviewed for a notification whose refusal the outbox still reports.
	notePreviewedAfterRefusal
)

func (n noteProgress) isPreviewed() bool { return n == notePreviewed || n == notePreviewedAfterRefusal }

func (n noteProgress) wasRefused() bool { return n == noteRefused || n == notePreviewedAfterRefusal }

// reuseNumber keeps the number from being released. A refused notification is queued, so it keeps its number anyway.
func (n *noteProgress) reuseNumber() {
	if *n == noteNew {
		*n = noteNumberReused
	}
}

// beginPreview need not remember a reused number, because the failure of a preview releases none.
func (n *noteProgress) beginPreview() {
	if n.wasRefused() {
		*n = notePreviewedAfterRefusal
	} else {
		*n = notePreviewed
	}
}

// requestProgress is the state of a request on one phone. Its parts are independent: a change of the phone's features
// resets form and listing, but undoes neither what the phone was sent nor what a person has done.
type requestProgress struct {
	form     form
	listing  listing
	reaction reaction

	// shownPlain says that the phone was sent the plain form; bodySent is how much of the body, from its start.
	shownPlain bool
	bodySent   int
	// reminder is the message with which the request has rung again.
	reminder *Message
}

// listing says whether a request has room in the phone's list.
type listing int

const (
	unlisted listing = iota
	listed
)

// reaction is what a person has done with a request on one phone.
type reaction int

const (
	reactionNone reaction = iota
	reactionOpened
	// reactionApproved says that the request was opened, and that the phone's yes counts.
	reactionApproved
	// reactionApprovedUnopened is a yes from a phone that has not reported the request as opened. If that yes stops
	// counting, the request can still ring again.
	reactionApprovedUnopened
)

func (r *requestProgress) isApproved() bool {
	return r.reaction == reactionApproved || r.reaction == reactionApprovedUnopened
}

func (r *requestProgress) markOpened() {
	switch r.reaction {
	case reactionNone:
		r.reaction = reactionOpened
	case reactionApprovedUnopened:
		r.reaction = reactionApproved
	}
}

func (r *requestProgress) approve() {
	switch r.reaction {
	case reactionNone:
		r.reaction = reactionApprovedUnopened
	case reactionOpened:
		r.reaction = reactionApproved
	}
}

func (r *requestProgress) dropApproval() {
	switch r.reaction {
	case reactionApprovedUnopened:
		r.reaction = reactionNone
	case reactionApproved:
		r.reaction = reactionOpened
	}
}
