package mailbox

import (
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// Series keeps the order of the live messages that one frame has for one recipient, where that frame
// may be handled twice. Nothing records a live message, so the second run would post it again. If the
// recipient has connected in between, that copy is the first that it gets, and comes after later messages.
//
// Two rules prevent that without a write. A live message is not posted once a later message is stored.
// And it goes only to the connection that got all earlier ones of the series in the same run. Otherwise
// its result is core.Stale.
type Series struct {
	// Next is the first stored message for the recipient that follows in the frame, or nil.
	Next *Order

	begun  bool         // an earlier message of the series has a result
	target gateway.Conn // the connection that got all earlier messages, or ""
	tried  gateway.Conn // the connection that was last read for the current message
}

// permits reports whether msg may go on to m. A nil Series permits everything.
func (s *Series) permits(m recipient, msg *Message) bool {
	if s == nil {
		return true
	}
	if s.Next != nil && m.lastInStream(msg.Sender, s.Next) >= s.Next.ID {
		return false
	}
	s.tried = m.Conn
	return !s.begun || m.Conn == "" || m.Conn == s.target
}

// record notes the result of the current message.
func (s *Series) record(res core.Result) {
	if s == nil || res == core.TooLarge { // no run delivers a message that is too large
		return
	}
	s.begun = true
	s.target = ""
	if res == core.Delivered || res == core.Queued {
		s.target = s.tried
	}
}
