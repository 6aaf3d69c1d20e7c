package demo

import (
	"context"
	"errors"
	"fmt"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/shared/client/skald"
)

// pairAna starts the agent and pairs the first phone.
func (d *skaldDemo) pairAna(ctx context.Context) error {
	d.chapter("Pairing",
		"An agent dials the relay and proves with a signature who it is. Then it shows a QR code: the relay's address, its own public keys, and a token that lets one phone in. (No need to scan it: two simulated phones are at hand.)")
	d.agentEvents = driver.NewEvents()
	var err error
	d.agent, err = skald.NewAgent(skald.AgentConfig{
		Store:   &skald.MemoryStore{},
		OnEvent: d.agentEvents.Take,
		Dial:    d.dial,
		Backoff: demoBackoff,
		URL:     d.relay.url(skald.DefaultPath),
	})
	if err != nil {
		return d.check(err, "the agent is created")
	}
	d.agentRun = driver.Start(d.agent.Run)
	if err := d.check(d.withTimeout(ctx, d.agent.WaitConnected), "the agent is connected and owns namespace %s", d.agent.Identity().Namespace()); err != nil {
		return err
	}
	if d.ana, err = newDemoPhone("Ana", d.relay, d.dial); err == nil {
		d.ben, err = newDemoPhone("Ben", d.relay, d.dial)
	}
	if err != nil {
		return d.check(err, "two phones are created")
	}
	code, err := d.openWindow(ctx, true)
	if err != nil {
		return d.check(err, "the agent opens a pairing window")
	}
	_ = d.check(d.wrongToken(ctx, code), "an unknown client that guesses the token is refused")
	if err := d.check(d.scan(ctx, d.ana, code), "Ana's phone scans the code, and the agent is notified"); err != nil {
		return err
	}
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		return driver.RefusedWith(d.ben.client.Pair(ctx, code), skald.CodePairingClosed)
	}),
		"Ben's phone scans the same code: the token is already used, so the phone is refused")
	_ = d.check(d.connectUnapproved(ctx, d.ana), "Ana's phone wants to connect: not before the agent agrees")
	_ = d.check(d.otherKeys(ctx, d.ana), "the digits of other keys are not enough for the agent to agree")
	return d.check(d.admit(ctx, d.ana), "the digits on both screens are the same, the agent agrees, and Ana's phone is in")
}

// pairBen pairs the second phone.
func (d *skaldDemo) pairBen(ctx context.Context) error {
	d.chapter("A second phone", "It needs a code of its own; the agent shows another one.")
	return d.check(d.pairAndApprove(ctx, d.ben), "Ben's phone is in, too")
}

// pairAndApprove pairs a phone with a new code, and approves it.
func (d *skaldDemo) pairAndApprove(ctx context.Context, p *demoPhone) error {
	code, err := d.openWindow(ctx, false)
	if err == nil {
		err = d.scan(ctx, p, code)
	}
	if err == nil {
		err = d.admit(ctx, p)
	}
	return err
}

// openWindow has the agent show a pairing code, and returns what a phone reads
// from it.
func (d *skaldDemo) openWindow(ctx context.Context, draw bool) (skald.PairingQR, error) {
	var p skald.Pairing
	err := d.withTimeout(ctx, func(ctx context.Context) (err error) {
		p, err = d.agent.StartPairing(ctx, 0)
		return err
	})
	if err != nil {
		return p.QR, err
	}
	d.tokens = append(d.tokens, p.QR.Token[:])
	doc, err := p.QR.Marshal()
	if err != nil {
		return p.QR, err
	}
	if draw {
		d.screen.ShowQR(string(doc))
	}
	return skald.ParsePairingQR(doc)
}

// wrongToken tries a code with another token.
func (d *skaldDemo) wrongToken(ctx context.Context, code skald.PairingQR) error {
	unknown, err := skald.NewClient(skald.ClientConfig{
		Store: &skald.MemoryStore{}, Dial: d.dial,
	})
	if err != nil {
		return err
	}
	for i := range code.Token {
		code.Token[i] ^= 0xff
	}
	return d.withTimeout(ctx, func(ctx context.Context) error {
		return driver.RefusedWith(unknown.Pair(ctx, code), skald.CodePairingClosed)
	})
}

// scan pairs a phone, and waits until the agent was told.
func (d *skaldDemo) scan(ctx context.Context, p *demoPhone, code skald.PairingQR) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		if err := p.client.Pair(ctx, code); err != nil {
			return err
		}
		r, err := driver.Await(ctx, d.agentEvents, "the pairing request", func(r skald.PairingRequested) bool {
			return r.Peer.Key == p.key()
		})
		switch {
		case err != nil:
			return err
		case r.Peer.Exchange != p.client.Identity().ExchangeKey():
			return errors.New("the agent received a different key")
		case !r.Expected:
			return errors.New("the agent did not expect it")
		}
		return nil
	})
}

// connectUnapproved checks that the relay refuses a phone that the agent has not approved.
func (d *skaldDemo) connectUnapproved(ctx context.Context, p *demoPhone) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		c, err := skald.Dial(ctx, d.relay.url(skald.DefaultPath), d.dial)
		if err != nil {
			return err
		}
		defer c.Abort()
		auth := skald.ClientAuth(p.client.Identity(), d.agent.Identity().Namespace(), "", skald.PlatformAndroid)
		_, err = c.Authenticate(ctx, auth)
		return driver.RefusedWith(err, skald.CodeUnauthorized)
	})
}

// otherKeys checks that the agent refuses the fingerprint that would result if the relay had
// substituted a key.
func (d *skaldDemo) otherKeys(ctx context.Context, p *demoPhone) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		agent := d.agent.Identity()
		phone := p.client.Identity()
		other := skald.FingerprintOf(agent.PublicKey(), agent.ExchangeKey(), phone.PublicKey(), agent.ExchangeKey())
		if err := d.agent.Approve(ctx, p.key(), other); !errors.Is(err, skald.ErrFingerprint) {
			return fmt.Errorf("want a refusal, got: %w", err)
		}
		return nil
	})
}

// admit compares the digits of a phone, allows it and lets it connect.
func (d *skaldDemo) admit(ctx context.Context, p *demoPhone) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		seen, _ := p.client.Fingerprint()
		if err := d.agent.Approve(ctx, p.key(), seen); err != nil {
			return fmt.Errorf("failed to allow it: %w", err)
		}
		return p.online(ctx)
	})
}
