// Package apns sends pushes to Apple directly: HTTP/2, with a provider token that is
// signed with the key of the app's team.
//
// # Tokens that APNs does not take
//
// APNs says that a device token is dead with 410, and when it died. The sender then
// returns push.ErrTokenGone, unless the phone has named the token again after that.
//
// BadDeviceToken and DeviceTokenNotForTopic may be as much the fault of a setting: with
// the wrong environment or topic, they are the answer to every token. So no token is
// forgotten for them. A token is tried in the other environment (an app from Xcode has
// tokens for the sandbox, one from the App Store has them for production), and the sender
// remembers where it was good. If it is good nowhere, it is suspended for a day, and the
// log tells the operator.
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
	// maxInFlight bounds the requests under way, and with them the memory.
	maxInFlight = 500
	// timeout is how long one request may take.
	timeout = 15 * time.Second
	// maxAnswer bounds what is read of an answer, in bytes.
	maxAnswer = 4 << 10
	provider  = "APNs"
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
	// URLs are other addresses of the environments, RootCAs other certificate authorities
	// and Dial another network, for tests.
	URLs    [2]string
	RootCAs *x509.CertPool
	Dial    push.Dial
	// Idle is how long a connection that nothing is sent over is kept, if not for an hour.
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
	known  *places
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

// New makes a sender. It connects to nothing.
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
		known:  newPlaces(), slots: make(chan struct{}, maxInFlight),
	}
	for i := range s.urls {
		if s.urls[i] == "" {
			s.urls[i] = hosts[i]
		}
	}
	if o.Key == nil || o.KeyID == "" || o.TeamID == "" || o.Topic == "" {
		return nil, errors.New("APNs needs a key, its id, a team id and a topic")
	}
	if _, err := s.tokens.sign(0); err != nil { // the curve may be another
		return nil, err
	}
	return s, nil
}

// Send implements push.Sender.
func (s *Sender) Send(ctx context.Context, n push.Notification) error {
	if !isDeviceToken(n.Token) {
		return push.ErrTokenGone // no app has got this from Apple
	}
	env, until := s.known.find(n.Token, s.first)
	if wait := until.Sub(s.now()); wait > 0 {
		return suspended(wait)
	}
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
	if a.misplaced() {
		return s.elsewhere(ctx, env, n, a)
	}
	return s.outcome(env, n, a)
}

// elsewhere sends a push whose token env does not take to the other environment.
func (s *Sender) elsewhere(ctx context.Context, env Environment, n push.Notification, first answer) error {
	b, err := s.post(ctx, env.other(), n)
	if err != nil {
		return err
	}
	if b.taken() {
		if s.known.remember(n.Token, env.other()) == 1 {
			s.log.WarnContext(ctx, "push tokens of iPhones belong to the other environment of APNs; they are sent there",
				"environment", env.other().String(), "hint", "check push-apns-environment if no phone should be there")
		}
		return s.outcome(env.other(), n, b)
	}
	if b.dead() || b.away() {
		return s.outcome(env.other(), n, b) // if it is away, it is not known yet whether the token is good there
	}
	if count := s.known.suspend(n.Token, s.now().Add(suspension)); count == 1 || count%100 == 0 {
		s.log.ErrorContext(ctx, "APNs takes a push token in neither environment; it is kept, and tried again in a day",
			"reason", first.Reason, "tokens", count,
			"hint", "if this happens to all iPhones, push-apns-topic is not the bundle id of their app, or push-apns-team-id is not its team")
	}
	return suspended(suspension)
}

func suspended(wait time.Duration) error {
	return &push.Failure{Cause: push.Suspended, Provider: provider, Reason: "the device token is taken in neither environment", After: wait}
}

// answer is what APNs says to a push.
type answer struct {
	status int
	// Reason and Timestamp (in milliseconds) are in the body of a refusal.
	Reason    string  `json:"reason"`
	Timestamp float64 `json:"timestamp"`
	after     time.Duration
	foreign   bool // a success with a body, which APNs has not
}

// taken reports that APNs will deliver the push.
func (a answer) taken() bool { return a.status == http.StatusOK && !a.foreign }

// dead reports that APNs no longer knows the device token.
func (a answer) dead() bool {
	return a.Reason == "Unregistered" || a.Reason == "ExpiredToken" || a.status == http.StatusGone && a.Reason != unknown
}

// away reports that APNs says nothing about the device token at the moment.
func (a answer) away() bool { return a.status >= 500 || a.status == http.StatusTooManyRequests }

// unknown is the Reason of an answer without one.
var unknown = push.Word("")

// misplaced reports a refusal that may mean the wrong environment or topic.
func (a answer) misplaced() bool {
	return a.Reason == "BadDeviceToken" || a.Reason == "DeviceTokenNotForTopic"
}

// post sends a push to an environment.
func (s *Sender) post(ctx context.Context, env Environment, n push.Notification) (answer, error) {
	now := s.now()
	if err := s.pauses[env].Over(now); err != nil {
		return answer{}, err
	}
	req, err := s.request(ctx, env, n, now)
	if err != nil {
		return answer{}, err
	}
	res, err := s.client.Do(req)
	if err != nil {
		return answer{}, s.broke(ctx, env, err)
	}
	defer res.Body.Close()
	a := answer{status: res.StatusCode, after: push.RetryAfter(res.Header, now, 0)}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil && a.status != http.StatusOK {
		return answer{}, s.broke(ctx, env, err)
	}
	if a.status == http.StatusOK {
		a.foreign = len(body) > 0 && res.Header.Get("Apns-Id") == ""
	} else if json.Unmarshal(body, &a) != nil {
		a.Reason = ""
	}
	a.Reason = push.Word(a.Reason)
	return a, nil
}

// broke is the failure of a request without an answer.
func (s *Sender) broke(ctx context.Context, env Environment, err error) error {
	err = push.Unanswered(ctx, provider, err)
	var f *push.Failure
	if errors.As(err, &f) {
		return s.pauses[env].Begin(s.now(), f)
	}
	return err
}

// request makes the request for a push.
func (s *Sender) request(ctx context.Context, env Environment, n push.Notification, now time.Time) (*http.Request, error) {
	token, err := s.tokens.at(now)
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
		h.Set("Apns-Priority", "5") // APNs refuses more for this type
	}
	if n.TTL > 0 {
		h.Set("Apns-Expiration", strconv.FormatInt(now.Add(n.TTL).Unix(), 10))
	}
	if n.Collapse != "" {
		h.Set("Apns-Collapse-Id", n.Collapse)
	}
	return req, nil
}

// Check implements push.Checker: it pushes to a device token that no phone has. APNs
// looks at the credentials first.
func (s *Sender) Check(ctx context.Context) error {
	nobody := fmt.Sprintf("%064x", 0)
	a, err := s.post(ctx, s.first, push.Notification{Token: nobody, Platform: push.IOS, Payload: []byte(`{"aps":{"content-available":1}}`), Kind: push.Wake})
	if err != nil || a.misplaced() {
		return err
	}
	err = s.outcome(s.first, push.Notification{Token: nobody}, a)
	if errors.Is(err, push.ErrTokenGone) {
		return nil
	}
	return err
}

// isDeviceToken reports whether a token is as APNs makes them: hexadecimal. Their length
// is not fixed.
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

// CloseIdle closes the connections that nothing is sent over.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }
