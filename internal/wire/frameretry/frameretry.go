// Package frameretry is what the binary front and the functions tell each other about frames that fail.
//
// The connect function offers retries with [Header]. Only then does the front set [Variable] on the connection's frames,
// and only for such a frame does the message function leave the connection open after a failure. For any other frame,
// such as one from API Gateway, nobody has promised a retry.
package frameretry

import (
	"errors"
	"net/http"
)

// Header is set in the answer to $connect by functions that understand the rest of this package.
const Header = "Blindpost-Retry"

// ChallengeHeader has the opening message in base64, in the same answer. Together with Header, it asks the
// front to send that message only once, however often it is posted.
const ChallengeHeader = "Blindpost-Challenge"

// Variable is the stage variable of a frame that the front will retry or give up. Its value is First or Repeat.
const (
	Variable = "blindpostAttempt"
	First    = "first"
	Repeat   = "repeat"
)

// WaitVariable is the stage variable of a frame that may have waited behind a slow or retried one. Its value is
// gateway.FrameEvent.MaxWait in milliseconds.
const WaitVariable = "blindpostMaxWait"

// GaveUp is the type of the event by which the front reports a frame that it has given up. The alarm reads the message
// function's log, and a function cannot write that line by itself if it dies or the front runs out of time.
const GaveUp = "GAVE_UP"

// ErrUnsafe is a handler's refusal to handle a frame again. The function then answers StatusUnsafe, and the front gives up.
var ErrUnsafe = errors.New("the frame has failed, and is not safe to repeat")

// StatusUnsafe is the status that stands for ErrUnsafe.
const StatusUnsafe = http.StatusConflict
