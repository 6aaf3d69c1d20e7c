// Package apns sends pushes to Apple directly: HTTP/2, with a provider token that is signed with
// the key of the app's team.
//
// # Rejected device tokens
//
// APNs reports a dead device token with status 410 and the time at which it became invalid. The
// sender then returns push.ErrTokenGone, unless the phone has registered the token again since.
//
// BadDeviceToken and DeviceTokenNotForTopic can also be caused by a setting: with the wrong
// environment or topic, APNs returns them for every token. So they never cause a token to be
// deleted. Instead the sender tries the other environment, and remembers which one worked. (An app
// built by Xcode has sandbox tokens, and one from the App Store has production tokens.) If neither
// works, the token is suspended for a day, and the log tells the operator.
package apns

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"blindpost/shared/push"
)

// Environment is one of the two services of APNs.
type Environment uint8

// The environments.
const (
	Production Environment = iota
	Sandbox
)

// String returns the name in settings.
func (e Environment) String() string {
	if e == Sandbox {
		return "sandbox"
	}
	return "production"
}

func (e Environment) other() Environment { return 1 - e }

// hosts are the addresses of the environments.
var hosts = [2]string{"https://api.push.apple.com", "https://api.sandbox.push.apple.com"}

const (
	// maxInFlight limits concurrent requests, and with them memory use.
	maxInFlight = 500
	// timeout is how long one request may take.
	timeout = 15 * time.Second
	// maxResponse limits how many bytes of a response are read.
	maxResponse = 4 << 10
	provider    = "APNs"
)

// Options are the settings of a Sender.
type Options struct {
	// Key, KeyID and TeamID sign the provider tokens; see ReadKey.
	Key           *ecdsa.PrivateKey
	KeyID, TeamID string
	// Topic is the bundle id of the app.
	Topic string
	// Environment is the one that is tried first.
	Environment Environment
	// URLs, RootCAs and Dial let tests replace Apple's addresses, the certificate authorities and
	// the network.
	URLs    [2]string
	RootCAs *x509.CertPool
	Dial    push.Dial
	// Idle is how long an unused connection is kept. The default is an hour.
	Idle time.Duration
	Now  func() time.Time
	Log  *slog.Logger
}

// Sender sends pushes to iPhones. Make one with New.
type Sender struct {
	topic  string
	first  Environment
	urls   [2]string
	client *http.Client
	tokens *signer
	routes *routeCache
	slots  chan struct{}
	pauses [2]push.Pause
	now    func() time.Time
	log    *slog.Logger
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
	s := &Sender{
		topic: o.Topic, first: o.Environment, urls: o.URLs, now: o.Now, log: o.Log,
		client: push.Spread(push.NewClient(o.RootCAs, o.Dial, o.Idle, timeout, 1)),
		tokens: &signer{key: o.Key, keyID: o.KeyID, teamID: o.TeamID},
		routes: newRouteCache(), slots: make(chan struct{}, maxInFlight),
	}
	for i := range s.urls {
		if s.urls[i] == "" {
			s.urls[i] = hosts[i]
		}
	}
	if o.Key == nil || o.KeyID == "" || o.TeamID == "" || o.Topic == "" {
		return nil, errors.New("APNs needs a key, its id, a team id and a topic")
	}
	if _, err := s.tokens.sign(0); err != nil { // the key may be on the wrong curve
		return nil, err
	}
	return s, nil
}

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error {
	if !isDeviceToken(n.Token) {
		return push.ErrTokenGone // Apple cannot have issued this token
	}
	at := s.routes.find(n.Token, s.first)
	if wait := at.until.Sub(s.now()); wait > 0 {
		return suspended(wait, at.hint)
	}
	env := at.env
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	a, err := s.post(ctx, env, n)
	if err != nil {
		return err
	}
	if a.wrongEnvironmentOrTopic() {
		return s.tryOtherEnvironment(ctx, env, n, a)
	}
	return s.outcome(env, n, a)
}

// tryOtherEnvironment resends a push after env has rejected its token with the response first.
func (s *Sender) tryOtherEnvironment(ctx context.Context, env Environment, n push.Notification, first response) error {
	b, err := s.post(ctx, env.other(), n)
	if err != nil {
		return err
	}
	if b.accepted() {
		if s.routes.remember(n.Token, env.other()) == 1 {
			s.log.WarnContext(ctx, "an iPhone's push token belongs to the other environment of APNs; sending its pushes there",
				"environment", env.other().String(), "hint", "check push-apns-environment if no phone should use that environment")
		}
		return s.outcome(env.other(), n, b)
	}
	if b.tokenGone() || b.unavailable() {
		return s.outcome(env.other(), n, b) // if APNs is unavailable, the token may still be valid there
	}
	hint := suspensionHint(env, first, b)
	if count := s.routes.suspend(n.Token, s.now().Add(suspension), hint); count == 1 || count%100 == 0 {
		s.log.ErrorContext(ctx, "APNs accepts a push token in neither environment; keeping it and retrying in a day",
			"reason", first.Reason, "other_reason", b.Reason, "tokens", count, "hint", hint)
	}
	return suspended(suspension, hint)
}

func suspended(wait time.Duration, hint string) error {
	return &push.Failure{Cause: push.Suspended, Provider: provider, Reason: "the device token is accepted in neither environment", Advice: hint, After: wait}
}

// response is APNs's response to a push.
type response struct {
	status int
	// Reason and Timestamp (in milliseconds) are in the body of a refusal.
	Reason    string  `json:"reason"`
	Timestamp float64 `json:"timestamp"`
	after     time.Duration
	foreign   bool // not from APNs, whose successful responses have no body
}

// accepted reports whether APNs will deliver the push.
func (a response) accepted() bool { return a.status == http.StatusOK && !a.foreign }

// tokenGone reports whether APNs no longer knows the device token.
func (a response) tokenGone() bool {
	return a.Reason == "Unregistered" || a.Reason == "ExpiredToken" || (a.status == http.StatusGone && a.Reason != unknown)
}

// unavailable reports whether APNs is failing or throttling, which says nothing about the device token.
func (a response) unavailable() bool {
	return a.status >= 500 || a.status == http.StatusTooManyRequests
}

// unknown is the Reason of a response without one.
var unknown = push.Word("")

// wrongEnvironmentOrTopic reports whether the rejection may be due to the environment or the topic.
func (a response) wrongEnvironmentOrTopic() bool {
	return a.Reason == "BadDeviceToken" || a.Reason == "DeviceTokenNotForTopic"
}

// keyOfOtherEnvironment reports whether the key is restricted to the other environment. APNs sends
// the first spelling, and Apple documents the second.
func (a response) keyOfOtherEnvironment() bool {
	return a.Reason == "BadEnvironmentKeyInToken" || a.Reason == "BadEnvironmentKeyIdInToken"
}

// post sends a push to an environment.
func (s *Sender) post(ctx context.Context, env Environment, n push.Notification) (response, error) {
	now := s.now()
	if err := s.pauses[env].Over(now); err != nil {
		return response{}, err
	}
	req, err := s.request(ctx, env, n, now)
	if err != nil {
		return response{}, err
	}
	res, err := s.client.Do(req)
	if err != nil {
		return response{}, s.transportFailure(ctx, env, err)
	}
	defer res.Body.Close()
	a := response{status: res.StatusCode, after: push.RetryAfter(res.Header, now, 0)}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	if err != nil && a.status != http.StatusOK {
		return response{}, s.transportFailure(ctx, env, err)
	}
	if a.status == http.StatusOK {
		a.foreign = len(body) > 0 && res.Header.Get("Apns-Id") == ""
	} else if json.Unmarshal(body, &a) != nil {
		a.Reason = ""
	}
	a.Reason = push.Word(a.Reason)
	return a, nil
}

// transportFailure returns the error for a request that got no response, and pauses env.
func (s *Sender) transportFailure(ctx context.Context, env Environment, err error) error {
	err = push.Unanswered(ctx, provider, err)
	if f, ok := errors.AsType[*push.Failure](err); ok {
		return s.pauses[env].Begin(s.now(), f)
	}
	return err
}

// request makes the request for a push.
func (s *Sender) request(ctx context.Context, env Environment, n push.Notification, now time.Time) (*http.Request, error) {
	token, err := s.tokens.tokenAt(now)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.urls[env]+"/3/device/"+n.Token, bytes.NewReader(n.Payload))
	if err != nil {
		return nil, errors.New("failed to make a request for APNs") // the error quotes the URL
	}
	h := req.Header
	h.Set("Authorization", "bearer "+token)
	h.Set("Content-Type", "application/json")
	h.Set("Apns-Topic", s.topic)
	if push.Visible(n.Payload) {
		h.Set("Apns-Push-Type", "alert")
		h.Set("Apns-Priority", "10")
	} else {
		h.Set("Apns-Push-Type", "background")
		h.Set("Apns-Priority", "5") // the highest priority that APNs allows for this type
	}
	if n.NowOrNever {
		h.Set("Apns-Expiration", "0")
	} else if n.TTL > 0 {
		h.Set("Apns-Expiration", strconv.FormatInt(now.Add(n.TTL).Unix(), 10))
	}
	if n.Collapse != "" {
		h.Set("Apns-Collapse-Id", n.Collapse)
	}
	return req, nil
}

// Check implements push.Checker: it pushes to a device token that no phone has. APNs checks the
// credentials before the token.
func (s *Sender) Check(ctx context.Context) error {
	dummy := fmt.Sprintf("%064x", 0)
	a, err := s.post(ctx, s.first, push.Notification{Token: dummy, Platform: push.IOS, Payload: []byte(`{"aps":{"content-available":1}}`), Kind: push.Wake})
	if err != nil || a.wrongEnvironmentOrTopic() {
		return err
	}
	err = s.outcome(s.first, push.Notification{Token: dummy}, a)
	if errors.Is(err, push.ErrTokenGone) {
		return nil
	}
	return err
}

// isDeviceToken reports whether s has the format of an APNs device token: hexadecimal, of no fixed length.
func isDeviceToken(s string) bool {
	if len(s) == 0 || len(s) > 400 || len(s)%2 != 0 {
		return false
	}
	for _, c := range []byte(s) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') && (c < 'A' || c > 'F') {
			return false
		}
	}
	return true
}

// CloseIdle closes the idle connections.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }
