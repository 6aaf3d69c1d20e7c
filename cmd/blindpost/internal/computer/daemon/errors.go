package daemon

import (
	"errors"
	"fmt"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// ErrNotRunning is the result of [Client.Status] if there is no background process.
var ErrNotRunning = errors.New("no background process is running")

// ErrUnresponsive says that the background process has not taken a call in time, or has not ended it after its deadline.
var ErrUnresponsive = errors.New("the background process does not answer")

// errNotTaken accompanies [ipc.ErrUnknown] if the call only waits in the socket of the background process.
var errNotTaken = errors.New("the background process has not taken the call")

var errUnexpectedReply = errors.New("the background process returned an unexpected reply")

// notTaken makes an error match [errNotTaken], and leaves its text alone.
type notTaken struct{ error }

func (e notTaken) Unwrap() error { return e.error }

func (notTaken) Is(target error) bool { return target == errNotTaken }

// IsUnderWay reports whether the message of a failed call is still in the care of the background process or the relay.
// A process that has ended does not count. Nor does one that hangs, because its owner is advised to end it.
func IsUnderWay(err error) bool {
	if f, ok := errors.AsType[*ipc.Failure](err); ok && f.Again {
		return false
	}
	return errors.Is(err, ipc.ErrUnknown) && !errors.Is(err, errNotTaken) && !errors.Is(err, ErrUnresponsive)
}

// invalid is an [ipc.ErrInvalid] with its own words.
type invalid string

func (e invalid) Error() string { return string(e) }

func (invalid) Is(target error) bool { return target == ipc.ErrInvalid }

// sayIfUnknown appends the text of [ipc.ErrUnknown] to an error that matches it, so that the user learns that the message
// may still arrive.
func sayIfUnknown(err error) error {
	if errors.Is(err, ipc.ErrUnknown) {
		return fmt.Errorf("%w; %w", err, ipc.ErrUnknown)
	}
	return err
}
