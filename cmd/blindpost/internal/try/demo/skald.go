package demo

import (
	"context"
	"errors"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/shared/client/skald"
)

// skaldDemo is the demo of an agent, two phones and their relay.
type skaldDemo struct {
	*scenario

	dial        skald.DialOptions
	agent       *skald.Agent
	agentEvents *driver.Events
	agentRun    *driver.Run
	ana, ben    *demoPhone

	// texts and tokens collect all plaintexts and pairing tokens. The relay must store none of them.
	texts  []string
	tokens [][]byte
}

func (d *skaldDemo) play(ctx context.Context) {
	defer d.close(ctx)
	d.runChapters(ctx,
		d.openRelay,
		d.pairAna,
		d.pairBen,
		d.talk,
		d.pipe,
		d.presence,
		d.sleep,
		d.wake,
		d.loseNetwork,
		d.revokeBen,
		d.revokeAna,
		d.search,
	)
}

// openRelay starts the relay.
func (d *skaldDemo) openRelay(ctx context.Context) error {
	d.chapter("A relay",
		"A phone and a computer at home cannot reach each other directly, so both dial out to a relay. Here is one, in this process, with a database file of its own.")
	if err := d.startRelay(ctx, skald.DefaultPath); err != nil {
		return err
	}
	d.dial = skald.DialOptions{TLSConfig: d.relay.trusted()}
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		c, err := skald.Dial(ctx, "ws://"+d.relay.addr, skald.DialOptions{})
		if err == nil {
			c.Abort()
			return errors.New("it accepted the connection")
		}
		return nil
	}), "it refuses connections without TLS")
	return nil
}

// newPayload creates a payload, and records text for the final search of the relay's files.
func (d *skaldDemo) newPayload(kind skald.Kind, text string, body any) (skald.Payload, error) {
	d.texts = append(d.texts, text)
	return d.agent.NewPayload(kind, body)
}

// notify makes a notification.
func (d *skaldDemo) notify(text string) (skald.Payload, error) {
	return d.newPayload(skald.KindNotification, text, struct {
		Title string `json:"title"`
		Body  string `json:"body"`
	}{"Skald", text})
}

// tellPhone sends a stored message from the agent to a phone.
func (d *skaldDemo) tellPhone(ctx context.Context, p *demoPhone, text string) (skald.Payload, error) {
	payload, err := d.notify(text)
	if err != nil {
		return payload, err
	}
	return payload, d.agent.Send(ctx, p.key(), payload, false)
}

// sendAndAwait sends a stored message from the agent to a phone, and waits until it is there.
func (d *skaldDemo) sendAndAwait(ctx context.Context, p *demoPhone, text string) error {
	sent, err := d.tellPhone(ctx, p, text)
	if err != nil {
		return err
	}
	_, err = readMessage(ctx, p.events, d.agentKey(), sent)
	return err
}

// awaitHandled waits until the relay has handled all that the agent has sent, and
// returns who is online then: one connection's frames are handled in order.
func (d *skaldDemo) awaitHandled(ctx context.Context) ([]skald.PublicKey, error) {
	online, err := d.agent.Presence(ctx)
	if err == nil {
		err = d.agent.Flush(ctx) // wait until the relay's earlier frames have been handled as events
	}
	return online, err
}

// agentKey returns the agent's public key, which is its address.
func (d *skaldDemo) agentKey() skald.PublicKey { return d.agent.Identity().PublicKey() }

// close stops the peers and the relay.
func (d *skaldDemo) close(ctx context.Context) {
	d.agentRun.Stop()
	for _, p := range []*demoPhone{d.ana, d.ben} {
		if err := p.close(); err != nil {
			d.screen.Warn("demo: %v", err)
		}
	}
	d.stopRelay(ctx)
}
