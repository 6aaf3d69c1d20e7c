package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// The errors of a [Client], for [errors.Is]. One error may match several.
var (
	// ErrInvalid says that the caller's input is wrong, so that nothing was sent.
	ErrInvalid = errors.New("the input is invalid")
	// ErrTooLarge says that a request does not fit, and must not be cut.
	ErrTooLarge = errors.New("the request is too large")
	// ErrCannotShow says that the phones were sent a notice instead of the card.
	ErrCannotShow = errors.New("no phone can show the request")
	// ErrTimeout says that a request was sent, and not answered in time.
	ErrTimeout = errors.New("no answer in time")
	// ErrUnsent says that the time of a call ended while its message waited behind others, although the relay was connected.
	ErrUnsent = errors.New("not sent in time")
	// ErrUnknown says that the message of a failed call may still arrive.
	ErrUnknown = inbox.ErrUnknown
	// ErrRateLimited is the relay's refusal, both for its rate limits and for a computer that it has not admitted.
	ErrRateLimited = errors.New("the relay is rate-limiting this computer, or has not admitted it")
	// ErrNotAdmitted says that the relay has named admission control as the cause of its refusal.
	ErrNotAdmitted = errors.New("the relay has not admitted this computer")
	// ErrUnavailable says that the relay was unreachable or too slow, which a queued notification would have outlasted.
	ErrUnavailable = errors.New("the relay is unavailable")
	// ErrOutboxFull says that nothing in the outbox gives way to a notification of this priority.
	ErrOutboxFull = inbox.ErrOutboxFull
	// ErrNoAlarms says that the relay does not support alarms.
	ErrNoAlarms = errors.New("the relay does not support alarms")
	// ErrNoSuchAlarm says that no alarm has the name.
	ErrNoSuchAlarm = inbox.ErrNoAlarm
	// ErrBridgeFull says that the bridge has all the alarms that it may have.
	ErrBridgeFull = inbox.ErrBridgeFull
	// ErrNotPaired says that there is no phone to reach.
	ErrNotPaired = errors.New("no phone is paired: run `blindpost pair`, or `blindpost setup` if you have no relay yet")
	// ErrNotRunning is the result of [Client.Status] if there is no background process.
	ErrNotRunning = errors.New("no background process is running")
	// ErrUnresponsive says that the background process has not taken a call in time, or has not ended it after its deadline.
	ErrUnresponsive = errors.New("the background process does not answer")
	// ErrNotTaken accompanies ErrUnknown if the call only waits in the socket of the background process. It is lost if
	// that process is ended.
	ErrNotTaken = errors.New("the background process has not taken the call")
	// ErrOlderProcess says that a call needs more than the running background process can do.
	ErrOlderProcess = errors.New("the background process is of an older version and cannot do this; it ends with its open requests, " +
		"or at once with `blindpost daemon stop`")
)

var errUnexpectedReply = errors.New("the background process returned an unexpected reply")

// notTaken makes an error match [ErrNotTaken], and leaves its text alone.
type notTaken struct{ error }

func (e notTaken) Unwrap() error { return e.error }

func (notTaken) Is(target error) bool { return target == ErrNotTaken }

// invalid is an [ErrInvalid] with its own words.
type invalid string

func (e invalid) Error() string { return string(e) }

func (invalid) Is(target error) bool { return target == ErrInvalid }

// sayIfUnknown appends the text of [ErrUnknown] to an error that matches it, so that the user learns that the message
// may still arrive.
func sayIfUnknown(err error) error {
	if errors.Is(err, ErrUnknown) {
		return fmt.Errorf("%w; %w", err, ErrUnknown)
	}
	return err
}

// Failure is an error as it crosses the socket. Its text is fit to print, and its other members decide which of
// the package's errors it matches.
type Failure struct {
	Text                    string
	TimedOut, TooLarge      bool
	Unknown, CannotShow     bool `json:",omitempty"`
	NotPaired, RateLimited  bool `json:",omitempty"`
	Unavailable, OutboxFull bool `json:",omitempty"`
	NoAlarms                bool `json:",omitempty"`
	Unsent                  bool `json:",omitempty"`
	NoSuchAlarm, BridgeFull bool `json:",omitempty"`
	// Refused says that nothing listens at the relay's address.
	Refused, NotAdmitted bool `json:",omitempty"`
	// Untrusted says that the issuer of the relay's certificate is not trusted.
	Untrusted bool `json:",omitempty"`
	// Approvers names the phones that had said yes to a request that has timed out.
	Approvers []string `json:",omitempty"`
	// Removed says that a phone is removed here, although the relay has not confirmed it.
	Removed bool `json:",omitempty"`
	// Invalid says that the call itself is wrong.
	Invalid bool `json:",omitempty"`
	// Again says that the process has ended under the call, and that another may serve it. Displaced says that
	// the reason is a copy of the state, which has taken the connection.
	Again, Displaced bool `json:",omitempty"`
}

func (f *Failure) Error() string { return f.Text }

// Is reports whether the failure is of the kind that target names.
func (f *Failure) Is(target error) bool {
	switch target {
	case ErrInvalid:
		return f.Invalid
	case ErrTimeout:
		return f.TimedOut
	case ErrUnsent:
		return f.Unsent
	case ErrTooLarge:
		return f.TooLarge
	case ErrUnknown:
		return f.Unknown
	case ErrCannotShow:
		return f.CannotShow
	case ErrUnavailable:
		return f.Unavailable
	case ErrOutboxFull:
		return f.OutboxFull
	case ErrNoAlarms:
		return f.NoAlarms
	case ErrNoSuchAlarm:
		return f.NoSuchAlarm
	case ErrBridgeFull:
		return f.BridgeFull
	case ErrNotPaired:
		return f.NotPaired
	case ErrRateLimited:
		return f.RateLimited
	case ErrNotAdmitted:
		return f.NotAdmitted
	}
	return false
}

// failure converts an error of the background process into the Failure that is sent to the command.
func failure(err error) *Failure {
	var f *Failure
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, inbox.ErrUnknown):
		known := *failure(errors.Unwrap(err))
		known.Unknown = true
		return &known
	case errors.Is(err, inbox.ErrCannotShow):
		return &Failure{Text: err.Error(), CannotShow: true, TooLarge: errors.Is(err, skald.ErrTooLarge)}
	case errors.Is(err, ErrOutboxFull):
		return &Failure{Text: err.Error() + "; `blindpost status` says why they are waiting", OutboxFull: true}
	case errors.Is(err, inbox.ErrInboxFull):
		return &Failure{Text: dial.Explain(err), Unsent: true}
	case errors.Is(err, inbox.ErrUnsaved):
		return &Failure{Text: err.Error()}
	case errors.Is(err, skald.ErrNoPhone), errors.Is(err, ErrNotPaired):
		return &Failure{Text: ErrNotPaired.Error(), NotPaired: true}
	case errors.Is(err, skald.ErrUnanswered):
		return &Failure{Text: ErrTimeout.Error(), TimedOut: errors.Is(err, context.DeadlineExceeded)}
	case errors.Is(err, skald.ErrTooLarge):
		return &Failure{Text: err.Error(), TooLarge: true}
	case errors.Is(err, skald.ErrUnconfirmed):
		return &Failure{Text: "it was sent, but this relay cannot confirm that: it lacks acknowledged delivery"}
	case skald.IsCode(err, skald.CodeNotFound):
		return &Failure{Text: "the relay does not know the phone any more: `blindpost status` says how to pair it again or remove it"}
	}
	if both := parts(err); len(both) == 2 && errors.Is(both[0], skald.ErrNotConnected) {
		return unreachable(both[1])
	}
	if dial.ExplainUntrusted(err) != "" {
		return unreachable(err)
	}
	disconnected := errors.Is(err, skald.ErrNotConnected)
	if disconnected && errors.Unwrap(err) == nil && len(parts(err)) == 1 { // no attempt has ended yet, so there is no cause
		return &Failure{Text: silentText, Unavailable: true}
	}
	late := errors.Is(err, context.DeadlineExceeded)
	return &Failure{
		Text:        dial.Explain(err),
		Unavailable: disconnected || late,
		Unsent:      late && !disconnected,
		RateLimited: skald.IsCode(err, skald.CodeRateLimited),
	}
}

const (
	unreachableText = "the relay cannot be reached"
	// silentText is for an attempt to connect that has not failed yet.
	silentText = "the relay has not answered"
)

// withRelayAddress adds the relay's host and port to unreachableText and silentText. The rest of the URL
// is left out, because a proxy's path or query may serve as a password.
func withRelayAddress(text, relay string) string {
	u, err := url.Parse(relay)
	if err != nil || u.Host == "" {
		return text
	}
	text = strings.ReplaceAll(text, silentText, silentText+" at "+u.Host)
	return strings.ReplaceAll(text, unreachableText+":", unreachableText+" at "+u.Host+":")
}

func unreachable(cause error) *Failure {
	f := &Failure{
		Text:        unreachableText + ": " + dial.Explain(cause),
		Unavailable: true,
		RateLimited: skald.IsCode(cause, skald.CodeRateLimited),
		Refused:     dial.Is(cause, syscall.ECONNREFUSED),
	}
	if words := dial.ExplainUntrusted(cause); words != "" { // most commands have no flag for that
		f.Text = unreachableText + ": " + words + "; if you trust the issuer, name its certificate in SSL_CERT_FILE"
		f.Untrusted = true
	}
	var refusal *skald.RelayError
	if errors.As(cause, &refusal) && dial.IsNotAdmitted(refusal.Code, refusal.Message) {
		f.Text = ErrNotAdmitted.Error()
		f.NotAdmitted = true
	}
	return f
}

// parts returns the errors that err joins, or err itself.
func parts(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	return []error{err}
}
