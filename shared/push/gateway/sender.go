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
	// RootCAs lets tests replace the certificate authorities.
	RootCAs *x509.CertPool
	// Idle is how long an unused connection is kept. The default is an hour.
	Idle time.Duration
	Now  func() time.Time
	Log  *slog.Logger
}

// Sender sends pushes through a gateway, another relay that has the app's push keys. Every push is reduced to a wake,
// which has no content and only tells the app to connect.
type Sender struct {
	o        Options
	client   *http.Client
	pause    push.Pause
	logLimit push.Seldom
}

var (
	_ push.Sender     = (*Sender)(nil)
	_ push.IdleCloser = (*Sender)(nil)
	_ push.WakeSender = (*Sender)(nil)
	_ push.Checker    = (*Sender)(nil)
)

// New returns a sender. It does not connect yet.
func New(o Options) *Sender {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Sender{o: o, client: push.Spread(push.NewClient(o.RootCAs, nil, o.Idle, timeout, conns))}
}

// WakesOnly returns true, because message content is never sent to a gateway.
func (s *Sender) WakesOnly(push.Platform) bool { return true }

// CloseIdle closes the idle connections.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error { return s.post(ctx, encode(n)) }

// Check implements push.Checker by sending an empty request. The gateway checks the bearer token
// first, so the result "invalid" shows that the token was accepted.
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
		return s.transportFailure(ctx, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return s.transportFailure(ctx, err)
	}
	var a answer
	if json.Unmarshal(text, &a) != nil || statuses[a.Result] != res.StatusCode {
		a.Result = "" // the response is not from a gateway
	}
	return s.outcome(ctx, res, a.Result)
}

func (s *Sender) transportFailure(ctx context.Context, err error) error {
	err = push.Unanswered(ctx, provider, err)
	if f, ok := errors.AsType[*push.Failure](err); ok {
		return s.pause.Begin(s.o.Now(), f)
	}
	return err
}

// outcome converts a gateway's result into the result of Send, and starts or ends the sender's pause.
func (s *Sender) outcome(ctx context.Context, res *http.Response, result string) error {
	now := s.o.Now()
	f := &push.Failure{Cause: push.Unavailable, Provider: provider, Reason: result, After: push.RetryAfter(res.Header, now, 0)}
	if result != "" && result != "unauthorized" && result != "quota" {
		s.pause.End() // the gateway works; any failure concerns only this phone or its platform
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
		f.Cause = push.Refused
		f.Advice = "the provider rejects all pushes from the gateway: its operator must check its log"
		return f
	case "unauthorized":
		f.Cause = push.Refused
		f.Advice = "the gateway does not know the token in push-gateway-token-file: ask its operator"
	case "quota":
		f.Advice = "the daily quota is used up: ask the gateway's operator for a larger one"
		if s.logLimit.Now(now) {
			s.o.Log.ErrorContext(ctx, "the push gateway will send no more wakes today", "hint", f.Advice)
		}
	default:
		f.Reason = "the response is not from a push gateway"
		if res.StatusCode < 500 && res.StatusCode != http.StatusTooManyRequests {
			f.Cause = push.Refused
			f.Advice = "check push-gateway: it must be the URL of a Blindpost relay whose operator has set push-gateway-clients-file"
		}
	}
	return s.pause.Begin(now, f)
}
