package daemon

import (
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

// notResumed says that the replacement of a background process has failed halfway.
const notResumed inbox.Problem = "not_resumed"

// The problems that a [Client] finds by itself.
const (
	// Repeated says that a call is made again, through a new background process.
	Repeated inbox.Problem = "repeated"
	// Encoding says that a text may have been decoded wrongly.
	Encoding inbox.Problem = "encoding"
)

// decode returns a text as UTF-8. If characters may be wrong, it says so to warn, which may be nil.
func decode(input, text string, warn func(ipc.Warning)) string {
	text, reason := readable.Decode([]byte(text))
	if reason != "" && warn != nil {
		warn(ipc.Warning{Problem: Encoding, Text: input + " " + reason})
	}
	return text
}
