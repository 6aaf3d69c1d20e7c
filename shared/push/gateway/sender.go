package gateway

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"blindpost/shared/push"
)

const (
	// timeout is how long one request may take: the gateway waits for the provider.
	timeout = 25 * time.Second
	// conns is how many connections are kept to a gateway, which speaks HTTP/1.1.
	conns    = 64
	provider = "push gateway"
)

// Options are the settings of a Sender.
type Options struct {
	// URL is the gateway: scheme, host and perhaps a path before Path.
	URL string
	// Token is the bearer token that the gateway's operator has given out.
	Token string
	// RootCAs are other certificate authorities, for tests.
	RootCAs *x509.CertPool
	// Idle is how long a connection that nothing is sent over is kept, if not for an hour.
	Idle time.Duration
	Now  func() time.Time
	Log  *slog.Logger
}

// Sender sends wakes through a gateway. A push with content becomes a wake.
type Sender struct {
	o      Options
	client *http.Client
	pause  push.Pause
	told   push.Seldom
}

var (
	_ push.Sender     = (*Sender)(nil)
	_ push.IdleCloser = (*Sender)(nil)
	_ push.WakeSender = (*Sender)(nil)
	_ push.Checker    = (*Sender)(nil)
)

// New makes a sender. It connects to nothing.
func New(o Options) *Sender {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Sender{o: o, client: push.Spread(push.NewClient(o.RootCAs, nil, o.Idle, timeout, conns))}
}

// WakesOnly says that a gateway gets no content.
func (s *Sender) WakesOnly(push.Platform) bool { return true }

// CloseIdle closes the connections that nothing is sent over.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error { return s.post(ctx, encode(n)) }

// Check implements push.Checker. A request that asks for nothing is malformed, and the
// gateway looks at the bearer token first.
func (s *Sender) Check(ctx context.Context) error {
	err := s.post(ctx, request{})
	if f, ok := errors.AsType[*push.Failure](err); ok && f.Cause == push.Invalid {
		return nil
	}
	return err
}

func (s *Sender) post(ctx context.Context, r request) error {
	if err := s.pause.Over(s.o.Now()); err != nil {
		return err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return errors.New("failed to encode a wake")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.o.URL+Path, bytes.NewReader(body))
	if err != nil {
		return errors.New("failed to make a request for the push gateway")
	}
	req.Header.Set("Authorization", "Bearer "+s.o.Token)
	req.Header.Set("Content-Type", "application/json")
	res, err := s.client.Do(req)
	if err != nil {
		return s.broke(ctx, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return s.broke(ctx, err)
	}
	var a answer
	if json.Unmarshal(text, &a) != nil || statuses[a.Result] != res.StatusCode {
		a.Result = "" // something else has answered
	}
	return s.outcome(ctx, res, a.Result)
}

func (s *Sender) broke(ctx context.Context, err error) error {
	err = push.Unanswered(ctx, provider, err)
	if f, ok := errors.AsType[*push.Failure](err); ok {
		return s.pause.Begin(s.o.Now(), f)
	}
	return err
}

// outcome is what the result of a gateway means.
func (s *Sender) outcome(ctx context.Context, res *http.Response, result string) error {
	now := s.o.Now()
	f := &push.Failure{Cause: push.Unavailable, Provider: provider, Reason: result, After: push.RetryAfter(res.Header, now, 0)}
	if result != "" && result != "unauthorized" && result != "quota" {
		s.pause.End() // the gateway is there; what it says is about this phone, or those of its platform
	}
	switch result {
	case "ok":
		return nil
	case "token_gone":
		return push.ErrTokenGone
	case "not_configured":
		return push.ErrNotConfigured
	case "invalid":
		f.Cause = push.Invalid
		return f
	case "suspended":
		f.Cause = push.Suspended
		return f
	case "failed":
		return f
	case "refused":
		f.Cause, f.Advice = push.Refused, "the provider takes no push from the gateway: its operator has to look into its log"
		return f
	case "unauthorized":
		f.Cause, f.Advice = push.Refused, "the gateway does not know the token in push-gateway-token-file: ask its operator"
	case "quota":
		f.Advice = "the quota of the day is used up: ask the gateway's operator for a larger one"
		if s.told.Now(now) {
			s.o.Log.ErrorContext(ctx, "the push gateway sends no more wakes today", "hint", f.Advice)
		}
	default:
		f.Reason = "it does not answer as a push gateway does"
		if res.StatusCode < 500 && res.StatusCode != http.StatusTooManyRequests {
			f.Cause, f.Advice = push.Refused, "check push-gateway: it is the URL of a Blindpost whose operator has set push-gateway-clients-file"
		}
	}
	return s.pause.Begin(now, f)
}
