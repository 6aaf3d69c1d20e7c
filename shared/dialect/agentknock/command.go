package agentknock

import (
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// command is what a frame asks of an exchange.
type command struct {
	scope
	event Event
	// resume asks for the state. It is no event, but a client's counts as activity.
	resume bool
	// payload is that of a new message.
	payload []byte
	// conn is the connection on which a client publishes or resumes; connAt is when it
	// was opened.
	conn   gateway.Conn
	connAt time.Time
	// at is when the front has got the frame of a client.
	at time.Time
	// fence is what this try has read in place of the exchange, see writeFence.
	fence *record
	// self is the device, for a frame of a client.
	self *core.Member
	// client is the client as it was read with the device, if clientRead says so; it counts
	// for the first try only.
	client     *clientRecord
	clientRead bool
	// doubt is set after repeated conflicts, which a missing payload can cause; see
	// expireIfPayloadMissing.
	doubt bool
	// frame is the id of the frame, by which a second delivery is found, see
	// core.Conn.FrameID. device says that the device has sent it.
	frame  string
	device bool
	// pairing is the attempt of a connection for an initial pairing. If there is no client
	// record yet, it is made from the attempt.
	pairing *attempt
}

// outcome is the outcome of a command.
type outcome struct {
	// x is the exchange after the command, nil if there is none.
	x       *record
	verdict Verdict
	// again says that the frame was handled before, perhaps not to its end: it gets the
	// same answer again.
	again bool
	// remind says that a message which the device has not acked is to be posted again: the
	// handler that has accepted the message may have died before it posted it.
	remind bool
	// taken says that this command shows that the device has the request, now or when it was
	// handled for the first time.
	taken bool
	// payload is that of the command, if it was accepted now.
	payload []byte
}

// foreign answers a command on an exchange of another client. This client has no such
// exchange, and cannot begin one with that id.
func foreign(m command) (outcome, error) {
	if m.event == RequestSent && !m.resume {
		return outcome{}, &fault{code: codeRequestIDConflict, message: "the request id belongs to another exchange"}
	}
	if m.event == CompletionSent && !m.resume {
		return outcome{verdict: Repeated}, nil
	}
	return outcome{verdict: verdictOfUnknown(m)}, nil
}

// verdictOfUnknown is the verdict on a command without an exchange.
func verdictOfUnknown(m command) Verdict {
	if !m.resume && (m.event == RequestTaken || m.event == ResponseTaken || m.event == CompletionTaken) {
		return Ignored
	}
	return Dead
}

// decide returns the outcome of a command and the step to write, nil if there is nothing to
// write.
func (ex *exchanges) decide(m command, x *record) (outcome, *step) {
	now, lim := ex.core.Now(), ex.limits.Load()
	y := x.next()
	verdict := Repeated
	if !m.resume {
		y.Exchange, verdict = x.Next(m.event)
	} else if !x.Live() && x.Phase != Settled && x.Phase != Expired {
		verdict = Dead
	}
	changed := y.Exchange != x.Exchange
	accepted := m.payload != nil && y.of(m.Kind) == Accepted && x.of(m.Kind) != Accepted
	out := outcome{x: y, verdict: verdict, again: m.frame != "" && sometimes.True(m.frame == *x.frame(m.device), "agentknock: an earlier run made the move")}
	elsewhere := m.conn != "" && y.Live() && (len(x.Conns) == 0 || m.conn != x.Conns[0])
	moved := elsewhere && !slices.Contains(x.Conns, m.conn)
	if moved {
		y.associate(m.conn, m.connAt, ex.core.Front.Gone)
	}
	out.taken = y.Request == Delivered && (x.Request != Delivered || out.again)
	s := &step{before: x, after: y, kind: m.Kind}
	if accepted {
		y.Sizes[m.Kind] = int64(len(m.payload))
		s.payload, out.payload = m.payload, m.payload
	}
	switch {
	case m.device:
	case m.resume:
		y.Heard = x.Heard || y.Live()
	case accepted || moved:
		y.Heard = false
	}
	if verdict == Repeated && (elsewhere || m.resume) {
		out.remind = out.again || y.remind(m.self)
	}
	if ex.core.Distributed && accepted && moved && y.Request == Accepted { // an abort on a new connection
		out.remind = y.remind(m.self)
	}
	if changed {
		y.Behind = false
	}
	// A new connection alone must not replace the id of the frame that has stored a message. If that frame's
	// handler has died, only its redelivery wakes the device.
	if changed || (moved && y.Reminded != x.Reminded) {
		*y.frame(m.device) = m.frame
	}
	// A client's resume renews the deadline, except in a pairing, which anyone can begin. A
	// device's does not: the app resumes every open exchange on every connection. The renewal is
	// written about once a minute, so that most resumes only read.
	deadline := now.Add(lim.ExchangeTTL)
	resumed := m.resume && !m.device && x.Address == "" && deadline.Sub(x.Deadline) >= lim.ExchangeTTL/1024
	if y.Live() && (changed || resumed) {
		y.Deadline = deadline
	}
	if x.Live() && !y.Live() {
		y.Ended = now
	}
	y.settle()
	if !now.Before(y.keepUntil(lim)) {
		out.x = x
		return out, nil // it has expired, and is there only because the table rounds to seconds
	}
	if !changed && !x.stale && !moved && y.Reminded == x.Reminded && y.Heard == x.Heard && y.Deadline.Equal(x.Deadline) {
		out.x = x
		return out, nil
	}
	return out, s
}
