package agentknock

import (
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// command is the operation that a frame requests on an exchange (one request with its response and
// completion).
type command struct {
	scope
	event Event
	// resume asks for the state. It is not an Event, but a client's resume counts as activity.
	resume bool
	// payload is set for a new message.
	payload []byte
	// conn is the connection on which a client publishes or resumes; connAt is when it
	// was opened.
	conn   gateway.Conn
	connAt time.Time
	// at is when the front received a client's frame.
	at time.Time
	// fence is the placeholder that an earlier resume stored under the exchange's key to block a late
	// request, or nil; see writeFence.
	fence *record
	// deviceItem is the device's member. It is set only for a client's frame.
	deviceItem *core.Member
	// client is the record that was read together with the device. It is valid only while
	// clientRead is set, which is for the first attempt.
	client     *clientRecord
	clientRead bool
	// checkPayloads is set after repeated conflicts, which a missing payload can cause; see
	// expireIfPayloadMissing.
	checkPayloads bool
	// frame is the frame's id, by which a redelivery is detected; see core.Conn.FrameID. fromDevice
	// says that the device sent the frame.
	frame      string
	fromDevice bool
	// pairing is the attempt of a connection for an initial pairing. If there is no client
	// record yet, it is made from the attempt.
	pairing *attempt
}

// outcome is the result of applying a command, from which the caller decides what to post.
type outcome struct {
	// x is the exchange after the command, nil if there is none.
	x       *record
	verdict Verdict
	// redelivered says that the frame was handled before, perhaps only in part. It gets the same
	// answer again.
	redelivered bool
	// remind says that a message which the device has not acked is to be posted again: the
	// handler that has accepted the message may have died before it posted it.
	remind bool
	// requestTaken says that this command confirmed the device's receipt of the request, either now
	// or when it was first handled.
	requestTaken bool
	// payload is the command's payload, if this run accepted it.
	payload []byte
}

// otherClientsExchange answers a command that names another client's exchange. For the sender that
// exchange does not exist, but it cannot begin one with the same id.
func otherClientsExchange(cmd command) (outcome, error) {
	if cmd.event == RequestSent && !cmd.resume {
		return outcome{}, &fault{code: codeRequestIDConflict, message: "the request id belongs to another exchange"}
	}
	if cmd.event == CompletionSent && !cmd.resume {
		return outcome{verdict: Repeated}, nil
	}
	return outcome{verdict: verdictOfUnknown(cmd)}, nil
}

// verdictOfUnknown is the verdict on a command without an exchange.
func verdictOfUnknown(cmd command) Verdict {
	if !cmd.resume && (cmd.event == RequestTaken || cmd.event == ResponseTaken || cmd.event == CompletionTaken) {
		return Ignored
	}
	return Dead
}

// decide returns the outcome of a command and the step to write, nil if there is nothing to
// write.
func (ex *exchanges) decide(cmd command, x *record) (outcome, *step) {
	now := ex.deps.Now()
	lim := ex.limits.Load()
	after := x.nextVersion()
	verdict := Repeated
	if !cmd.resume {
		after.Exchange, verdict = x.Next(cmd.event)
	} else if !x.Live() && x.Phase != Settled && x.Phase != Expired {
		verdict = Dead
	}
	changed := after.Exchange != x.Exchange
	accepted := cmd.payload != nil && after.of(cmd.Kind) == Accepted && x.of(cmd.Kind) != Accepted
	out := outcome{x: after, verdict: verdict, redelivered: cmd.frame != "" && sometimes.True(cmd.frame == *x.lastFrameID(cmd.fromDevice), "agentknock: an earlier run made the move")}
	notLatestConn := cmd.conn != "" && after.Live() && (len(x.Conns) == 0 || cmd.conn != x.Conns[0])
	newConn := notLatestConn && !slices.Contains(x.Conns, cmd.conn)
	if newConn {
		after.associate(cmd.conn, cmd.connAt, ex.deps.Front.Gone)
	}
	out.requestTaken = after.Request == Delivered && (x.Request != Delivered || out.redelivered)
	s := &step{before: x, after: after, kind: cmd.Kind}
	if accepted {
		after.Sizes[cmd.Kind] = int64(len(cmd.payload))
		s.payload = cmd.payload
		out.payload = cmd.payload
	}
	// Track whether the client has asked for the state since its last message.
	switch {
	case cmd.fromDevice:
	case cmd.resume:
		after.Heard = x.Heard || after.Live()
	case accepted || newConn:
		after.Heard = false
	}
	// A client that resumes, or repeats a message on another connection, may be waiting for a message
	// that was never posted to the device.
	if verdict == Repeated && (notLatestConn || cmd.resume) {
		out.remind = out.redelivered || after.claimRepost(cmd.deviceItem)
	}
	if ex.deps.Distributed && accepted && newConn && after.Request == Accepted { // an abort on a new connection
		out.remind = after.claimRepost(cmd.deviceItem)
	}
	if changed {
		after.Behind = false
	}
	// A new connection alone must not replace the id of the frame that has stored a message. If that frame's
	// handler has died, only its redelivery wakes the device.
	if changed || (newConn && after.Reminded != x.Reminded) {
		*after.lastFrameID(cmd.fromDevice) = cmd.frame
	}
	// A client's resume renews the deadline, except in a pairing, which anyone can begin. A device's
	// does not: the app resumes every open exchange on every connection. The renewal is written only
	// if it gains at least 1/1024 of ExchangeTTL, so that most resumes only read.
	deadline := now.Add(lim.ExchangeTTL)
	resumed := cmd.resume && !cmd.fromDevice && x.Address == "" && deadline.Sub(x.Deadline) >= lim.ExchangeTTL/1024
	if after.Live() && (changed || resumed) {
		after.Deadline = deadline
	}
	if x.Live() && !after.Live() {
		after.Ended = now
	}
	after.dropSizes()
	if !now.Before(after.keepUntil(lim)) {
		out.x = x
		return out, nil // it has expired, and is there only because the table rounds to seconds
	}
	unchanged := !changed && !x.stale && !newConn &&
		after.Reminded == x.Reminded && after.Heard == x.Heard && after.Deadline.Equal(x.Deadline)
	if unchanged {
		out.x = x
		return out, nil
	}
	return out, s
}
