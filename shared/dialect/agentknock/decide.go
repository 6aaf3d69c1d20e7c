package agentknock

import (
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
)

// This file computes what a command does to an existing exchange. Exchange.Next gives the new state, and the steps here
// update the rest of the record. Nothing here reads or writes the table.

// decide returns the outcome of a command on the exchange x, and the step to write. The step is nil if there is nothing
// to write.
func (ex *exchanges) decide(cmd command, x *exchangeRecord) (outcome, *step) {
	now := ex.deps.Now()
	lim := ex.limits.Load()
	d := newDecision(cmd, x)
	if d.newConn {
		d.after.associate(cmd.conn, cmd.connAt, ex.deps.Front.Gone)
	}
	if d.changed {
		d.after.Behind = false // the exchange has made progress, so its next message has normal priority
	}
	d.updateSizes()
	d.updateResumed()
	d.decideRepost(ex.deps.Distributed)
	d.updateFrameID()
	d.updateTimes(now, lim)

	out := d.outcome()
	// The table rounds expiry to seconds, so it can return an item whose time is over. Such an item is not written again.
	itemExpired := !now.Before(d.after.keepUntil(lim))
	if itemExpired || !d.needsWrite() {
		out.x = x
		return out, nil
	}
	return out, &step{before: x, after: d.after, kind: cmd.Kind, payload: out.payload}
}

// decision holds what the steps of decide share.
type decision struct {
	cmd command
	// before is the exchange as it was read. after is the copy that the steps change.
	before, after *exchangeRecord
	verdict       Verdict

	changed     bool // the state machine has moved
	accepted    bool // the command's message is new, and is to be stored
	redelivered bool // see outcome.redelivered
	otherConn   bool // the client of a live exchange uses another connection than the last one that it associated
	newConn     bool // that connection is not associated with the exchange at all
	repost      bool // see outcome.repost
}

// newDecision runs the state machine, and compares the command with the exchange x.
func newDecision(cmd command, x *exchangeRecord) decision {
	after := x.nextVersion()
	d := decision{cmd: cmd, before: x, after: after}
	switch {
	case !cmd.resume:
		after.Exchange, d.verdict = x.Next(cmd.event)
	case x.Phase == Void:
		d.verdict = Dead
	default:
		d.verdict = Repeated
	}
	d.changed = after.Exchange != x.Exchange
	d.accepted = cmd.isMessage() && after.of(cmd.Kind) == Accepted && x.of(cmd.Kind) != Accepted
	d.redelivered = cmd.frameID != "" && sometimes.True(cmd.frameID == x.lastFrameID(cmd.fromDevice), "agentknock: an earlier run made the move")
	d.otherConn = cmd.offersConn() && after.Live() && !x.isLatestConn(cmd.conn)
	d.newConn = d.otherConn && !slices.Contains(x.Conns, cmd.conn)
	return d
}

// updateSizes records which payloads are stored after the command.
func (d *decision) updateSizes() {
	if d.accepted {
		d.after.Sizes[d.cmd.Kind] = int64(len(d.cmd.payload))
	}
	d.after.dropSizes()
}

// updateResumed tracks whether the client has asked for the state since its last message.
func (d *decision) updateResumed() {
	switch {
	case d.cmd.fromDevice:
	case d.cmd.resume:
		d.after.Resumed = d.before.Resumed || d.after.Live()
	case d.accepted || d.newConn:
		d.after.Resumed = false
	}
}

// decideRepost decides whether the message that waits for the device's ack is posted again.
//
// A handler stores a request and dies before it posts it. The device stays connected, so no drain finds the request, and
// the client would wait until the exchange expires. But the client's connection breaks, and it comes back to resume or
// to send its message again. On Lambda it may also come back with a completion, to abort. Each of these causes a repost.
func (d *decision) decideRepost(onLambda bool) {
	asksAgain := d.verdict == Repeated && (d.otherConn || d.cmd.resume)
	aborts := onLambda && d.accepted && d.newConn && d.after.Request == Accepted
	switch {
	case asksAgain && d.redelivered:
		d.repost = true // the earlier run may have recorded its repost and then died
	case asksAgain || aborts:
		// A message is reposted once for each connection of the device, or a client could cause any number of posts.
		id, possible := d.after.repostID(d.cmd.device)
		d.repost = possible && id != d.after.LastRepost
		if d.repost {
			d.after.LastRepost = id
		}
	}
}

// updateFrameID records the frame's id if a redelivery of the frame would have posts to repeat.
//
// A new connection alone is not enough. Suppose that a handler stores a request and dies before it wakes the offline
// device, and that the client resumes on a new connection. If the resume replaced the id, the redelivered request would
// look like a duplicate, and nobody would wake the device.
func (d *decision) updateFrameID() {
	if d.changed || (d.newConn && d.recordsRepost()) {
		d.after.setLastFrameID(d.cmd.fromDevice, d.cmd.frameID)
	}
}

func (d *decision) recordsRepost() bool { return d.after.LastRepost != d.before.LastRepost }

// updateTimes renews the deadline of an exchange that is active, and records the end of one that has ended.
func (d *decision) updateTimes(now time.Time, lim *Limits) {
	// A client's resume renews the deadline, except in a pairing, which anyone can begin. A device's
	// does not: the app resumes every open exchange on every connection. The renewal is written only
	// if it gains at least 1/1024 of ExchangeTTL, so that most resumes only read.
	deadline := now.Add(lim.ExchangeTTL)
	worthWriting := deadline.Sub(d.before.Deadline) >= lim.ExchangeTTL/1024
	resumeRenews := d.cmd.isClientResume() && !d.before.isPairing() && worthWriting
	if d.after.Live() && (d.changed || resumeRenews) {
		d.after.Deadline = deadline
	}
	if d.before.Live() && !d.after.Live() {
		d.after.Ended = now
	}
}

// needsWrite reports whether the record now differs from its stored item.
func (d *decision) needsWrite() bool {
	stateDiffers := d.changed || d.before.endedOnRead // an expiry that was applied on read is not stored yet
	clientDiffers := d.newConn || d.after.Resumed != d.before.Resumed
	renewed := !d.after.Deadline.Equal(d.before.Deadline)
	return stateDiffers || clientDiffers || renewed || d.recordsRepost()
}

func (d *decision) outcome() outcome {
	out := outcome{x: d.after, verdict: d.verdict, redelivered: d.redelivered, repost: d.repost}
	out.requestTaken = d.after.Request == Delivered && (d.before.Request != Delivered || d.redelivered)
	if d.accepted {
		out.payload = d.cmd.payload
	}
	return out
}
