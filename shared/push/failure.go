package push

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"blindpost/internal/util/retryafter"
)

// Cause classifies a failed push by what is at fault: the provider, the relay's settings, the token
// or the push itself.
type Cause uint8

// The causes.
const (
	// Unavailable: the provider is busy, broken or unreachable.
	Unavailable Cause = iota + 1
	// Refused: the provider rejects every push from this relay until the operator fixes something.
	Refused
	// Suspended: the provider rejects this token, although the token may be valid. Other tokens may work.
	Suspended
	// Invalid: the provider rejects this push. Another one may work.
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

// Failure is an error returned by a Sender. It never contains any part of a token or a payload. An
// error that matches ErrTokenGone may also wrap a Failure, which gives the Reason.
type Failure struct {
	Cause Cause
	// Provider names the service that failed, and Reason is its own error code or a short description.
	Provider, Reason string
	// Advice says what the operator has to do, if anything. Unlike Reason, it is never shown to clients.
	Advice string
	// After is the minimum time to wait before the push is retried.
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

// ResultOf returns the metric label for the outcome of a push.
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

// AfterOf returns how long err asks the caller to wait before it retries the push.
func AfterOf(err error) time.Duration {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.After
	}
	return 0
}

// Word returns reason if it looks like a provider's error code, and "unknown" otherwise. This keeps
// tokens out of the log, because a response may quote the request. Tokens contain digits or
// punctuation, and error codes do not.
func Word(reason string) string {
	plain := func(r rune) bool { return r == '_' || ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') }
	if len(reason) == 0 || len(reason) > 40 || strings.ContainsFunc(reason, func(r rune) bool { return !plain(r) }) {
		return "unknown"
	}
	return reason
}

// Unanswered returns the Failure for a request that got no response. err comes from an http.Client
// and quotes the URL, so its text is not passed on. If ctx is done, Unanswered returns ctx.Err().
func Unanswered(ctx context.Context, provider string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	f := &Failure{Cause: Unavailable, Provider: provider, Reason: "the connection broke"}
	var proxy *proxyError
	var timeout net.Error
	var op *net.OpError
	var dns *net.DNSError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &proxy):
		f.Reason, f.Advice = proxy.explain()
	case errors.As(err, &timeout) && timeout.Timeout():
		f.Reason = "no answer in time"
	case errors.As(err, &dns):
		f.Reason = "the host name was not found"
		f.Advice = "check this machine's DNS settings and network"
	case errors.As(err, &certificate):
		f.Reason = "its certificate is not trusted"
		f.Advice = "check the clock and the root certificates of this machine, and any proxy between it and the provider"
	case errors.As(err, &op) && op.Op == "dial":
		f.Reason = "no connection"
		f.Advice = "check that this machine allows outbound connections to port 443"
	}
	return f
}

// RetryAfter returns the wait that a provider's response asks for, or fallback if it names none. The result is at most a day.
func RetryAfter(h http.Header, now time.Time, fallback time.Duration) time.Duration {
	wait, ok := retryafter.Parse(h, now)
	if !ok {
		wait = fallback
	}
	return min(wait, 24*time.Hour)
}
