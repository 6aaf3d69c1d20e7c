package agentknock

import (
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// A handler turns a frame into a command, passes it to exchanges.apply, and posts what the outcome calls for. This file
// defines those two types.

// command is an operation on an exchange. Most come from a frame; the relay makes its own to end an exchange.
type command struct {
	scope
	// event is what has happened. It is meaningless if resume is set, so test it with is.
	event Event
	// resume asks for the exchange's state. It is not an Event, because it never changes that state.
	resume bool
	// payload is the content of a message, and nil for an ack or a resume.
	payload []byte
	// frameID identifies the frame, so that a redelivery is recognized; see core.Conn.FrameID.
	frameID    string
	fromDevice bool

	// The following fields are set only for a client's frame.

	// conn is the connection on which the client sends a message or resumes; connAt is when it was opened.
	conn   gateway.Conn
	connAt time.Time
	// at is when the front received the frame.
	at time.Time
	// pairing is the connection's pairing attempt, or nil for an enrolled client.
	pairing *attempt
	// device is the device's member, as the handler has read it.
	device *core.Member
	// client is the record that was read together with the device. It is valid only while
	// clientRead is set, which is for the first try.
	client     *clientRecord
	clientRead bool

	// The following fields are set while the command is applied.

	// placeholder is what an earlier resume has stored under the exchange's key, or nil; see placeholder.go.
	placeholder *exchangeRecord
	// checkPayloads is set after repeated conflicts, which a missing payload can cause; see
	// expireIfPayloadMissing.
	checkPayloads bool
}

// is reports whether the command is the event e.
func (cmd command) is(e Event) bool { return !cmd.resume && cmd.event == e }

func (cmd command) isMessage() bool { return cmd.payload != nil }
func (cmd command) isAck() bool {
	return cmd.is(RequestTaken) || cmd.is(ResponseTaken) || cmd.is(CompletionTaken)
}
func (cmd command) isClientResume() bool { return cmd.resume && !cmd.fromDevice }

// offersConn reports whether a client wants the exchange's further frames on cmd.conn.
func (cmd command) offersConn() bool { return cmd.conn != "" }

// clientCommand returns the command for the frame f, which a client has sent on c.
func clientCommand(c *core.Conn, f frame) command {
	cmd := command{scope: f.scope, payload: f.Payload, frameID: c.FrameID(), conn: c.ID, connAt: c.At}
	switch {
	case f.Type == typeResume:
		cmd.resume = true
	case f.Type == typeAck:
		cmd.event = ResponseTaken
		cmd.conn = "" // only a message or a resume associates a connection with the exchange
	case f.Kind == request:
		cmd.event = RequestSent
	default:
		cmd.event = CompletionSent
	}
	return cmd
}

// deviceCommand returns the command for the frame f, which a device has sent on c.
func deviceCommand(c *core.Conn, f frame) command {
	cmd := command{scope: f.scope, payload: f.Payload, frameID: c.FrameID(), fromDevice: true}
	switch {
	case f.Type == typeResume:
		cmd.resume = true
	case f.Type == typeMessage:
		cmd.event = ResponseSent
	case f.Kind == request:
		cmd.event = RequestTaken
	default:
		cmd.event = CompletionTaken
	}
	return cmd
}

// outcome is the result of applying a command, from which the caller decides what to post.
type outcome struct {
	// x is the exchange after the command, nil if there is none.
	x       *exchangeRecord
	verdict Verdict
	// redelivered says that an earlier run of this frame has changed the exchange. That run may have died before it
	// posted anything, so the caller posts the same frames again.
	redelivered bool
	// repost says that the message which waits for the device's ack is to be posted again; see decision.decideRepost.
	repost bool
	// requestTaken says that this command confirmed the device's receipt of the request, either now
	// or when it was first handled.
	requestTaken bool
	// payload is the command's payload, if this run accepted it.
	payload []byte
}

// tookEffect reports whether the frame has changed the exchange, in this run or in an earlier one. A duplicate, which
// the peer itself has sent again, has not.
func (out outcome) tookEffect() bool { return out.verdict == Changed || out.redelivered }

// otherClientsExchange answers a command that names another client's exchange. For the sender that
// exchange does not exist, but it cannot begin one with the same id.
func otherClientsExchange(cmd command) (outcome, error) {
	if cmd.is(RequestSent) {
		return outcome{}, &fault{code: codeRequestIDConflict, message: "the request id belongs to another exchange"}
	}
	if cmd.is(CompletionSent) {
		return outcome{verdict: Repeated}, nil // every completion is acked
	}
	return outcome{verdict: verdictOfUnknown(cmd)}, nil
}

// verdictOfUnknown is the verdict on a command whose exchange does not exist.
func verdictOfUnknown(cmd command) Verdict {
	if cmd.isAck() {
		return Ignored
	}
	return Dead
}
