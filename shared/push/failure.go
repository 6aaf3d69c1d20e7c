package push

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Cause says whose a failure is.
type Cause uint8

// The causes.
const (
	// Unavailable: the provider is busy, broken or not reached.
	Unavailable Cause = iota + 1
	// Refused: the provider takes no push from this relay, until the operator changes
	// something.
	Refused
	// Suspended: the provider does not take this token, for a reason that need not be the
	// token's. Other tokens may work.
	Suspended
	// Invalid: the provider does not take this push. Another one may work.
	Invalid
)

// String returns the name for metrics.
func (c Cause) String() string {
	switch c {
	case Unavailable:
		return "failed"
	case Refused:
		return "refused"
	case Suspended:
		return "suspended"
	case Invalid:
		return "invalid"
	}
	return "unknown"
}

// Failure is an error of a Sender. It has no word of a token or a payload. An error that matches
// ErrTokenGone may hold one too, for its Reason.
type Failure struct {
	Cause Cause
	// Provider is who refused, and Reason the provider's own word for it.
	Provider, Reason string
	// Advice says what the operator has to do, if anything.
	Advice string
	// After is the time before which the push must not be sent again.
	After time.Duration
	// MaybeSent says that the request went out and got no answer, so a retry may ring twice.
	MaybeSent bool
}

// Error implements error.
func (f *Failure) Error() string {
	s := f.Provider + ": " + f.Reason
	if f.Advice != "" {
		s += ": " + f.Advice
	}
	return s
}

// ResultOf is the word for the outcome of a push in metrics.
func ResultOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, ErrTokenGone):
		return "token_gone"
	case errors.Is(err, ErrNotConfigured):
		return "not_configured"
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Cause.String()
	}
	return Unavailable.String()
}

// AfterOf is how long err asks to wait before the push is sent again.
func AfterOf(err error) time.Duration {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.After
	}
	return 0
}

// Word is a provider's reason if it looks like one, else "unknown": an answer may quote
// what was sent. A token has digits or signs that no reason has.
func Word(reason string) string {
	plain := func(r rune) bool { return r == '_' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }
	if len(reason) == 0 || len(reason) > 40 || strings.ContainsFunc(reason, func(r rune) bool { return !plain(r) }) {
		return "unknown"
	}
	return reason
}

// Unanswered is the Failure for a request without an answer; err is that of an
// http.Client, which quotes the URL. It returns the error of ctx if that has ended.
func Unanswered(ctx context.Context, provider string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	f := &Failure{Cause: Unavailable, Provider: provider, Reason: "the connection broke"}
	var timeout net.Error
	var op *net.OpError
	var dns *net.DNSError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		f.Reason = "no answer in time"
	case errors.As(err, &dns):
		f.Reason = "the host name is not found"
		f.Advice = "check the name service and the network of this machine"
	case errors.As(err, &certificate):
		f.Reason = "its certificate is not trusted"
		f.Advice = "check the clock and the root certificates of this machine, and what is between it and the provider"
	case errors.As(err, &op) && op.Op == "dial":
		f.Reason = "no connection"
		f.Advice = "check that this machine may connect to port 443 outside"
	}
	return f
}

// RetryAfter reads the header Retry-After: seconds, or a date. It is other where there is
// none, and at most a day.
func RetryAfter(h http.Header, now time.Time, other time.Duration) time.Duration {
	text := h.Get("Retry-After")
	d := other
	if n, err := strconv.ParseUint(text, 10, 31); err == nil {
		d = time.Duration(n) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		d = max(0, at.Sub(now))
	}
	return min(d, 24*time.Hour)
}
