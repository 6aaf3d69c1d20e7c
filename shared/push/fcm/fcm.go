// Package fcm sends pushes to Google directly: the HTTP v1 API of Firebase Cloud
// Messaging, with the service account of the app's project.
//
// A phone is named by a registration token or by a Firebase installation id; the API has
// a field for each.
package fcm

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"blindpost/internal/util/rawjson"
	"blindpost/shared/push"
)

// defaultURL is where the API is.
const defaultURL = "https://fcm.googleapis.com"

const (
	// maxInFlight limits concurrent requests, and with them memory use.
	maxInFlight = 500
	// timeout is how long one request may take.
	timeout = 15 * time.Second
	// maxResponse limits how many bytes of a response are read.
	maxResponse = 16 << 10
	// maxTTL is the longest time that FCM keeps a push.
	maxTTL   = 28 * 24 * time.Hour
	provider = "FCM"
)

// Options are the settings of a Sender.
type Options struct {
	// Account is the service account that sends; see ReadAccount.
	Account Account
	// URL, RootCAs and Dial let tests replace the API's address, the certificate authorities and the network.
	URL     string
	RootCAs *x509.CertPool
	Dial    push.Dial
	// Idle is how long an unused connection is kept. The default is an hour.
	Idle time.Duration
	Now  func() time.Time
	Log  *slog.Logger
}

// Sender sends pushes to Android phones. Make one with New.
type Sender struct {
	url      string
	client   *http.Client
	tokens   *tokenCache
	slots    chan struct{}
	pause    push.Pause
	logLimit push.Seldom
	now      func() time.Time
	log      *slog.Logger
}

var (
	_ push.Sender     = (*Sender)(nil)
	_ push.IdleCloser = (*Sender)(nil)
	_ push.Checker    = (*Sender)(nil)
)

// New returns a sender. It does not connect yet.
func New(o Options) (*Sender, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.URL == "" {
		o.URL = defaultURL
	}
	if o.Account.Project == "" {
		return nil, errors.New("FCM needs a service account")
	}
	client := push.Spread(push.NewClient(o.RootCAs, o.Dial, o.Idle, timeout, 1))
	return &Sender{
		url:    o.URL + "/v1/projects/" + url.PathEscape(o.Account.Project) + "/messages:send",
		client: client, tokens: newTokenCache(o.Account, client, o.Now),
		slots: make(chan struct{}, maxInFlight), now: o.Now, log: o.Log,
	}, nil
}

// message is FCM's Message resource. Data and Android come from the notification's payload.
type message struct {
	Token   string          `json:"token,omitempty"`
	FID     string          `json:"fid,omitempty"`
	Data    json.RawMessage `json:"data,omitempty"`
	Android android         `json:"android"`
}

type android struct {
	Priority string `json:"priority,omitempty"`
	TTL      string `json:"ttl,omitempty"`
	Collapse string `json:"collapse_key,omitempty"`
}

type request struct {
	ValidateOnly bool    `json:"validate_only,omitempty"`
	Message      message `json:"message"`
}

// body makes the body of the request for a push.
func body(n push.Notification, validateOnly bool) ([]byte, error) {
	var p struct {
		FCM struct {
			Message message `json:"message"`
		} `json:"fcmV1Message"`
	}
	if json.Unmarshal(n.Payload, &p) != nil {
		return nil, errors.New("failed to read a push payload") // the error might quote it
	}
	r := request{ValidateOnly: validateOnly, Message: p.FCM.Message}
	if n.Address == push.InstallationID {
		r.Message.FID = n.Token
	} else {
		r.Message.Token = n.Token
	}
	if n.TTL > 0 {
		r.Message.Android.TTL = strconv.FormatInt(int64(min(n.TTL, maxTTL)/time.Second), 10) + "s"
	}
	r.Message.Android.Collapse = n.Collapse
	doc, err := rawjson.Marshal(r)
	if err != nil {
		return nil, errors.New("failed to encode a push")
	}
	return doc, nil
}

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error {
	b, err := body(n, false)
	if err != nil {
		return err
	}
	return s.send(ctx, b)
}

// send posts a request body. If FCM rejects the access token, send fetches a new one and retries once.
func (s *Sender) send(ctx context.Context, body []byte) error {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for again := false; ; again = true {
		if err := s.pause.Over(s.now()); err != nil {
			return err
		}
		token, err := s.tokens.get(ctx)
		if err != nil {
			return s.startPause(err)
		}
		a, err := s.post(ctx, token, body)
		if err != nil {
			return s.startPause(err)
		}
		if a.status == http.StatusUnauthorized && a.code() != "THIRD_PARTY_AUTH_ERROR" && !again {
			s.tokens.forget(token)
			continue
		}
		return s.outcome(ctx, a)
	}
}

// startPause pauses the sender after a failure that affects all pushes.
func (s *Sender) startPause(err error) error {
	if f, ok := errors.AsType[*push.Failure](err); ok {
		return s.pause.Begin(s.now(), f)
	}
	return err
}

func (s *Sender) post(ctx context.Context, token string, body []byte) (response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(body))
	if err != nil {
		return response{}, fmt.Errorf("failed to make a request for FCM: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json; charset=utf-8")
	res, err := s.client.Do(req)
	if err != nil {
		return response{}, push.Unanswered(ctx, provider, err)
	}
	defer res.Body.Close()
	a := response{status: res.StatusCode, header: res.Header}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	if a.status == http.StatusOK {
		// A 200 whose body was cut off still counts as a success, since it began like one from FCM.
		a.foreign = err == nil && !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
		return a, nil
	}
	if err != nil {
		return response{}, push.Unanswered(ctx, provider, err)
	}
	if json.Unmarshal(text, &a.body) != nil || a.body.Error.Status == "" {
		// Discard whatever was decoded.
		a.body = errorBody{}
		a.foreign = true
	}
	return a, nil
}

// Check implements push.Checker. It asks FCM to validate, without sending it, a push to a phone
// that does not exist. FCM checks the credentials before the token.
func (s *Sender) Check(ctx context.Context) error {
	payload, err := push.AgentknockWake()
	if err != nil {
		return err
	}
	b, err := body(push.Notification{Token: "nobody", Payload: payload}, true)
	if err != nil {
		return err
	}
	err = s.send(ctx, b)
	var f *push.Failure
	if errors.Is(err, push.ErrTokenGone) || (errors.As(err, &f) && f.Cause == push.Invalid) {
		return nil
	}
	return err
}

// CloseIdle closes the idle connections.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }
