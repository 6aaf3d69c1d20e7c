package mailbox

import (
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// redeliveryDelay is the least time after which the queue of incoming frames delivers one again.
const redeliveryDelay = time.Second

// Series keeps the live messages that one envelope has for one recipient in order, even if the envelope is redelivered.
// A direct post leaves no record, so the second run of the handler would post each live message again. That is harmless
// if the peer has had the message, because it drops a repeat. It is wrong if the recipient has connected between the
// runs, and sees the message for the first time.
//
// Three rules prevent that without a write. A live message is not posted
//
//  1. once a later message of the envelope is stored, because it would arrive after that one;
//  2. to a connection that is newer than the envelope, if this may be a second run, because the first run may have told
//     the sender long ago that the recipient is offline;
//  3. to a connection that has missed an earlier message of the series in this run, because a second run could post
//     that message after this one.
type Series struct {
	// At is when the front received the envelope, or the zero time if that is not known.
	At time.Time
	// Next is the Order of the first stored message for the recipient that follows in the envelope, or nil. Once the
	// recipient's item holds that id or a higher one of the same stream, that message is stored.
	Next *Order

	last   core.Result  // the result of the previous message; "" before the first
	target gateway.Conn // the connection that got all earlier messages, or ""
	tried  gateway.Conn // the connection that was last read for the current message
}

// noteAttempt records the recipient's connection as it was read for an attempt to send the current message.
func (s *Series) noteAttempt(conn gateway.Conn) {
	if s != nil {
		s.tried = conn
	}
}

// refusal applies the three rules. It returns notRefused if msg may go to m, and otherwise the result for the
// sender. core.Stale means that this run has not posted the message, although an earlier run may have. A nil
// Series refuses nothing.
func (s *Series) refusal(m recipient, msg *Message, now func() time.Time) core.Result {
	if s == nil {
		return notRefused
	}
	isFirst := s.last == ""
	switch {
	case s.Next != nil && m.lastInStream(msg.Sender, s.Next) >= s.Next.ID: // rule 1
		return core.Stale
	case m.isOffline(): // the caller answers PeerOffline
		return notRefused
	case s.last == core.PeerOffline: // rule 3: the recipient has connected since the previous message
		return core.PeerOffline
	case !isFirst && m.Conn != s.target: // rule 3: this connection has missed an earlier message
		return core.Stale
	case s.isLateFor(m, now()): // rule 2
		return core.Stale
	}
	return notRefused
}

// isLateFor reports whether the envelope is old enough to be a redelivery, and is older than the connection of m. A
// connection from the future shows only that the clock was set back.
func (s *Series) isLateFor(m recipient, now time.Time) bool {
	if s.At.IsZero() || now.Sub(s.At) < redeliveryDelay {
		return false
	}
	connected := core.ConnectedAt(m.Member)
	return connected.After(s.At) && !connected.After(now)
}

// noteResult records the result of the current message, by which rule 3 judges the next one.
func (s *Series) noteResult(res core.Result) {
	if s == nil || res == core.TooLarge { // no run delivers a message that is too large
		return
	}
	s.last = res
	s.target = ""
	if res == core.Delivered || res == core.Queued {
		s.target = s.tried
	}
}
