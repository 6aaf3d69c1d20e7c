package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/shared/client/skald"
)

// storedTexts are the messages for a phone that sleeps.
var storedTexts = []string{
	"one: the nightly backup is done",
	"two: the boat drags its anchor",
	"three: somebody rang at the door",
	"four: the tests are green",
	"five: please call your mother",
}

// sleep sends messages to a phone that is away.
func (d *skaldDemo) sleep(ctx context.Context) error {
	d.chapter("A sleeping phone",
		"Some messages are only useful right away, so they are sent live. The others wait in a mailbox at the relay, encrypted, and a push wakes the phone.")
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		p, err := d.notify("are you there")
		if err != nil {
			return err
		}
		if err := d.agent.Send(ctx, d.ben.key(), p, true); err != nil {
			return err
		}
		_, err = driver.Await(ctx, d.agentEvents, "the relay's answer", func(e skald.PeerOffline) bool { return e.Peer == d.ben.key() })
		return err
	}), "a live message to Ben comes back: he is not there")
	return nil
}

// wake leaves five messages for Ben and lets him come back.
func (d *skaldDemo) wake(ctx context.Context) error {
	var sent []skald.Payload
	err := d.withTimeout(ctx, func(ctx context.Context) error {
		for _, text := range storedTexts {
			p, err := d.tellPhone(ctx, d.ben, text)
			if err != nil {
				return err
			}
			sent = append(sent, p)
		}
		if _, err := d.awaitHandled(ctx); err != nil {
			return err
		}
		if refused := d.agentEvents.Complaints(); len(refused) > 0 {
			return refused[0]
		}
		return nil
	})
	_ = d.check(err, "five messages to Ben wait in his mailbox")
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error { return d.relay.pushes.wait(ctx, d.ben.token, 1) }),
		"the wake for his phone arrives at the push provider (a mock of FCM, over TLS)")
	_ = d.check(d.onDisk(), "the relay's database has only their ciphertext")
	d.tell("Ben opens the app.")
	if err := d.check(d.withTimeout(ctx, d.ben.online), "his phone connects again"); err != nil {
		return err
	}
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error { return d.collect(ctx, sent) }),
		"the five messages arrive, each once, in the order in which they were sent")
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		if err := d.awaitPresence(ctx, d.agentEvents, d.ben, true); err != nil {
			return err
		}
		return d.sendAndAwait(ctx, d.ben, "six: good morning")
	}), "the agent sees him online, and a sixth message reaches him at once")
	return nil
}

// collect reads messages and checks their order: by content, and by the counter
// that the sender has sealed into each.
func (d *skaldDemo) collect(ctx context.Context, sent []skald.Payload) error {
	if len(sent) != len(storedTexts) {
		return errors.New("they were not all sent")
	}
	last := uint64(0)
	for i, p := range sent {
		m, err := readMessage(ctx, d.ben.events, d.agentKey(), p)
		if err != nil {
			return fmt.Errorf("number %d: %w", i+1, err)
		}
		if m.Counter <= last {
			return fmt.Errorf("number %d has an old counter", i+1)
		}
		last = m.Counter
	}
	return nil
}

// loseNetwork cuts a phone's network without either end noticing, and checks that no message is lost.
func (d *skaldDemo) loseNetwork(ctx context.Context) error {
	d.chapter("A phone in a lift",
		"Ana's network vanishes: no goodbye, the connection just stops carrying anything. The relay cannot know, and neither can the agent.")
	d.ana.net.vanish()
	var sent skald.Payload
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		var err error
		if sent, err = d.tellPhone(ctx, d.ana, "the lift is stuck on the third floor"); err != nil {
			return err
		}
		online, err := d.awaitHandled(ctx)
		if err == nil && !slices.Contains(online, d.ana.key()) {
			err = errors.New("the relay lists her as offline")
		}
		return err
	}), "the agent sends Ana a message; to the relay she still looks online")
	d.tell("The lift opens, and her phone connects over another network.")
	d.ana.client.Reconnect()
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		_, err := readMessage(ctx, d.ana.events, d.agentKey(), sent)
		return err
	}), "the message is there: the relay had kept it, because her phone had never confirmed it")
	return nil
}
