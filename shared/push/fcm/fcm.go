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

	"blindpost/shared/push"
)

// defaultURL is where the API is.
const defaultURL = "https://fcm.googleapis.com"

const (
	// maxInFlight bounds the requests under way, and with them the memory.
	maxInFlight = 500
	// timeout is how long one request may take.
	timeout = 15 * time.Second
	// maxAnswer bounds what is read of an answer, in bytes.
	maxAnswer = 16 << 10
	// maxTTL is the longest time that FCM keeps a push.
	maxTTL   = 28 * 24 * time.Hour
	provider = "FCM"
)

// Options are the settings of a Sender.
type Options struct {
	// Account is the service account that sends; see ReadAccount.
	Account Account
	// URL is another address of the API, RootCAs are other certificate authorities and Dial
	// is another network, for tests.
	URL     string
	RootCAs *x509.CertPool
	Dial    push.Dial
	// Idle is how long a connection that nothing is sent over is kept, if not for an hour.
	Idle time.Duration
	Now  func() time.Time
	Log  *slog.Logger
}

// Sender sends pushes to Android phones. Make one with New.
type Sender struct {
	url    string
	client *http.Client
	tokens *tokens
	slots  chan struct{}
	pause  push.Pause
	told   push.Seldom
	now    func() time.Time
	log    *slog.Logger
}

var (
	_ push.Sender     = (*Sender)(nil)
	_ push.IdleCloser = (*Sender)(nil)
	_ push.Checker    = (*Sender)(nil)
)

// New makes a sender. It connects to nothing.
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
		client: client, tokens: newTokens(o.Account, client, o.Now),
		slots: make(chan struct{}, maxInFlight), now: o.Now, log: o.Log,
	}, nil
}

// message is the message of FCM. The payload of a notification has Data and Android.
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
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(r) != nil {
		return nil, errors.New("failed to encode a push")
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error {
	b, err := body(n, false)
	if err != nil {
		return err
	}
	return s.send(ctx, b)
}

// send sends a body. A token that FCM does not take is renewed once.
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
			return s.begin(err)
		}
		a, err := s.post(ctx, token, body)
		if err != nil {
			return s.begin(err)
		}
		if a.status == http.StatusUnauthorized && a.code() != "THIRD_PARTY_AUTH_ERROR" && !again {
			s.tokens.forget(token)
			continue
		}
		return s.outcome(ctx, a)
	}
}

// begin begins a pause after a failure that is not that of one push.
func (s *Sender) begin(err error) error {
	var f *push.Failure
	if errors.As(err, &f) {
		return s.pause.Begin(s.now(), f)
	}
	return err
}

func (s *Sender) post(ctx context.Context, token string, body []byte) (answer, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(body))
	if err != nil {
		return answer{}, fmt.Errorf("failed to make a request for FCM: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json; charset=utf-8")
	res, err := s.client.Do(req)
	if err != nil {
		return answer{}, push.Unanswered(ctx, provider, err)
	}
	defer res.Body.Close()
	a := answer{status: res.StatusCode, header: res.Header}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if a.status == http.StatusOK {
		// A success that is cut is one: it begins as FCM's do.
		a.foreign = err == nil && !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
		return a, nil
	}
	if err != nil {
		return answer{}, push.Unanswered(ctx, provider, err)
	}
	if json.Unmarshal(text, &a.body) != nil || a.body.Error.Status == "" {
		a.body, a.foreign = failure{}, true // what was read of it counts for nothing
	}
	return a, nil
}

// Check implements push.Checker: it lets FCM look at a push to a phone that does not
// exist, without sending it. FCM looks at the credentials first.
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
	if errors.Is(err, push.ErrTokenGone) || errors.As(err, &f) && f.Cause == push.Invalid {
		return nil
	}
	return err
}

// CloseIdle closes the connections that nothing is sent over.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }
