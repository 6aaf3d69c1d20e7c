package skald

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// ClientConfig configures a [Client].
type ClientConfig struct {
	Config
	// URL, if set, is used instead of the relay URL of the pairing code.
	URL string
	// Platform and DeviceToken tell the relay how to push; default Android and
	// no token, which means no push.
	Platform    Platform
	DeviceToken string
	// PendingTimeout bounds how long Run waits, after pairing, until the agent authorises
	// the client; default: for ever. After it Run returns the relay's refusal.
	PendingTimeout time.Duration
}

// Client is a device that is paired with one agent. All methods are safe for
// concurrent use, also from OnEvent.
type Client struct {
	*member
	cfg ClientConfig

	deviceToken atomic.Value // a string
}

var _ memberRole = (*Client)(nil)

// NewClient loads the client from its store, or makes a new identity there. A new client
// must Pair before Run.
func NewClient(cfg ClientConfig) (*Client, error) {
	setDefault(&cfg.Platform, PlatformAndroid)
	if cfg.URL != "" {
		if _, err := parseRelayURL(cfg.URL); err != nil {
			return nil, fmt.Errorf("config: %w", err)
		}
	}
	if cfg.PendingTimeout < 0 {
		return nil, errors.New("config: PendingTimeout must not be negative")
	}
	m, err := newMember(cfg.Config, RoleClient)
	if err != nil {
		return nil, err
	}
	c := &Client{member: m, cfg: cfg}
	c.SetDeviceToken(cfg.DeviceToken)
	m.role = c
	return c, nil
}

// Pair presents a scanned pairing code to the relay, and stores the agent. Afterwards
// Run works as soon as the agent has authorised this client. Pair replaces an earlier
// pairing, and must not be called while Run is running.
//
// Errors: a [RelayError] with [CodePairingClosed] for a used or expired code,
// [ErrKeyChanged], and errors of the network. If a gateway drops the request, Pair dials again. If
// the relay's answer may have been lost, the code may have been used. Pair then stores the agent too,
// unless the client is paired with another one, and its error includes [ErrUnconfirmed]: Run shows
// whether the pairing succeeded.
func (c *Client) Pair(ctx context.Context, qr PairingQR) error {
	if err := c.acquire(); err != nil {
		return err
	}
	defer c.release()
	if err := qr.check(); err != nil {
		return err
	}
	if qr.AgentKey == c.id.PublicKey() {
		return errors.New("failed to pair: the pairing code belongs to this identity")
	}
	if p, ok := c.ledger.peer(qr.AgentKey); ok && p.Exchange != qr.AgentExchange {
		return fmt.Errorf("failed to pair: %w", ErrKeyChanged)
	}
	if _, err := NewSession(c.id, RoleClient, qr.AgentKey, qr.AgentExchange); err != nil {
		return fmt.Errorf("failed to pair: %w", err)
	}
	relayURL := qr.RelayURL
	if c.cfg.URL != "" {
		relayURL = c.cfg.URL
	}
	auth := PairingAuth(c.id, qr.Namespace, qr.Token, c.token(), c.cfg.Platform)
	w, admitted, maybePaired, err := c.dialPairing(ctx, relayURL, auth)
	if err != nil {
		paired := c.ledger.view().PairedAgent
		canSave := paired == nil || paired.Key == qr.AgentKey
		if maybePaired && canSave {
			if failed := c.savePairing(qr); failed != nil {
				err = errors.Join(err, failed)
			} else {
				err = fmt.Errorf("%w: %w", ErrUnconfirmed, err)
			}
		}
		return fmt.Errorf("failed to pair: %w", err)
	}
	w.close(gateway.CloseNormal, "")
	w.abort()
	if admitted.ns != qr.Namespace {
		return fmt.Errorf("failed to pair: %w: admitted to another namespace", ErrProtocol)
	}
	return c.savePairing(qr)
}

// pairingTries bounds how often Pair dials when a gateway drops its request.
const pairingTries = 5

// dialPairing is dial for a pairing. maybePaired says that the relay may have paired us in spite of the error.
func (c *Client) dialPairing(ctx context.Context, relayURL string, auth AuthFunc) (w *wire, a admission, maybePaired bool, err error) {
	for try := 1; ; try++ {
		var authSent bool
		if w, a, authSent, err = c.dial(ctx, relayURL, auth, err); err == nil {
			return w, a, false, nil
		}
		// The outcome is unknown if our Auth frame was sent and no verdict came back. That includes a
		// gateway error, because a gateway may report one for a frame that the relay has handled.
		gatewayFailed := errors.Is(err, errGateway)
		maybePaired = maybePaired || (authSent && refusedWith(err) == "" && (gatewayFailed || !errors.Is(err, ErrProtocol)))
		dropped := gatewayFailed || refusedWith(err) == CodeChallengeTimeout || (authSent && errors.Is(err, context.DeadlineExceeded))
		if !dropped || try == pairingTries || backoff.Sleep(ctx, c.member.cfg.Backoff.Delay(try, c.rand.fraction())) != nil {
			return nil, a, maybePaired, err
		}
	}
}

// savePairing stores the agent of a pairing code. For a known agent, our send counters continue.
// The receive counter restarts, because the published agent counts from 1 again.
func (c *Client) savePairing(qr PairingQR) error {
	err := c.ledger.update(func(s *State) error {
		if p := s.peer(qr.AgentKey); p != nil {
			p.restartReceiveCounter()
		} else {
			s.Peers = append(s.Peers, PeerState{
				Key:      qr.AgentKey,
				Exchange: qr.AgentExchange,
				Status:   StatusAuthorized,
				PairedAt: time.UnixMilli(time.Now().UnixMilli()),
			})
		}
		s.PairedAgent = &PairedAgent{RelayURL: qr.RelayURL, Key: qr.AgentKey}
		return nil
	})
	if err == nil {
		c.ledger.restartUncommitted(qr.AgentKey)
	}
	return err
}

// Run connects and stays connected until ctx ends; then it returns nil. Right
// after pairing the relay refuses the client until the agent has authorised it; Run retries
// with backoff, as after any transient error. It gives up with [ErrNotPaired],
// [ErrRevoked], [ErrReplaced], or a [RelayError] that says that the relay will never admit
// this identity.
func (c *Client) Run(ctx context.Context) error {
	if c.ledger.view().PairedAgent == nil {
		return ErrNotPaired
	}
	return c.run(ctx)
}

// Agent returns the agent that the client is paired with.
func (c *Client) Agent() (Peer, bool) {
	paired := c.ledger.view().PairedAgent
	if paired == nil {
		return Peer{}, false
	}
	return c.ledger.peer(paired.Key)
}

// Fingerprint returns the fingerprint of the pairing with the agent, to show it beside the one that
// the agent shows. It returns false before Pair.
func (c *Client) Fingerprint() (Fingerprint, bool) {
	agent, ok := c.Agent()
	return FingerprintOf(agent.Key, agent.Exchange, c.id.PublicKey(), c.id.ExchangeKey()), ok
}

// SetDeviceToken changes the push token. The relay gets it with the next connection; to
// send it now, call Reconnect.
func (c *Client) SetDeviceToken(token string) { c.deviceToken.Store(token) }

func (c *Client) token() string { return c.deviceToken.Load().(string) }

// Send encrypts a payload for the agent and writes it, as [Agent.Send] does.
func (c *Client) Send(ctx context.Context, p Payload, live bool) error {
	agent, ok := c.Agent()
	if !ok {
		return ErrNotPaired
	}
	return c.send(ctx, agent.Key, p, live, nil)
}

// Submit sends a stored message to the agent and returns its receipt, as [Agent.Submit] does.
func (c *Client) Submit(ctx context.Context, p Payload, options ...SubmitOption) (*Receipt, error) {
	agent, ok := c.Agent()
	if !ok {
		return nil, ErrNotPaired
	}
	return c.submit(ctx, agent.Key, p, options)
}

func (c *Client) relayURL() string {
	if c.cfg.URL != "" {
		return c.cfg.URL
	}
	if paired := c.ledger.view().PairedAgent; paired != nil {
		return paired.RelayURL
	}
	return ""
}

func (c *Client) namespace() NamespaceID {
	agent, _ := c.Agent()
	return NamespaceOf(agent.Key)
}

func (c *Client) auth() AuthFunc {
	return ClientAuth(c.id, c.namespace(), c.token(), c.cfg.Platform)
}

// opened notes that the agent has authorised us.
func (c *Client) opened(*link) error {
	return c.ledger.update(func(s *State) error {
		if s.PairedAgent.Authorized {
			return errNoChange
		}
		s.PairedAgent.Authorized = true
		return nil
	})
}

func (c *Client) closed() {}

// acceptsFrom returns false for a former agent, whose messages could be mistaken for those of the current one.
func (c *Client) acceptsFrom(peer PublicKey) bool {
	paired := c.ledger.view().PairedAgent
	return paired != nil && paired.Key == peer
}

// clientPaired is for agents only.
func (c *Client) clientPaired(*link, *skaldpb.ClientPaired) error { return nil }

// fatalError decides whether Run gives up. The relay says "unauthorized" both before the agent's approval and
// after a revocation, so the client tells them apart by whether it has ever been admitted.
func (c *Client) fatalError(err error) error {
	if refusedWith(err) != CodeUnauthorized {
		return finalError(err)
	}
	if paired := c.ledger.view().PairedAgent; paired.Authorized {
		return fmt.Errorf("%w: %w", ErrRevoked, err)
	}
	if limit := c.cfg.PendingTimeout; limit > 0 && time.Since(c.began) >= limit {
		return err
	}
	return nil
}
