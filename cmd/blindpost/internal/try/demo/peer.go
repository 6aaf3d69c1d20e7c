package demo

import (
	"bytes"
	"context"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/shared/client/skald"
)

// demoBackoff is short, to keep the demo fast.
var demoBackoff = skald.Backoff{Min: 50 * time.Millisecond, Max: time.Second, Jitter: 0.25}

// demoPhone is a phone with its network.
type demoPhone struct {
	name   string
	token  string // for pushes
	client *skald.Client
	events *driver.Events
	net    *network
	run    *driver.Run
}

func newDemoPhone(name string, r *demoRelay, dial skald.DialOptions) (*demoPhone, error) {
	n, err := newNetwork(r.addr)
	if err != nil {
		return nil, err
	}
	p := &demoPhone{name: name, token: "push-token-of-" + name, events: driver.NewEvents(), net: n}
	dial.DialContext = n.dial
	p.client, err = skald.NewClient(skald.ClientConfig{
		Store:       &skald.MemoryStore{},
		OnEvent:     p.events.Take,
		Dial:        dial,
		Backoff:     demoBackoff,
		Platform:    skald.PlatformAndroid,
		DeviceToken: p.token,
	})
	if err != nil {
		return nil, errors.Join(err, n.close())
	}
	return p, nil
}

func (p *demoPhone) key() skald.PublicKey { return p.client.Identity().PublicKey() }

// online connects the phone, as opening the app does, and waits for the connection.
func (p *demoPhone) online(ctx context.Context) error {
	p.run = driver.Start(p.client.Run)
	_, err := driver.Await[skald.Connected](ctx, p.events, "a connection of "+p.name, nil)
	return err
}

// offline closes the app.
func (p *demoPhone) offline() {
	p.run.Stop()
	p.run = nil
}

// close ends the phone and its network. It may be called again.
func (p *demoPhone) close() error {
	if p == nil {
		return nil
	}
	p.offline()
	return p.net.close()
}

// readMessage waits for the next message and compares it with what was sent.
func readMessage(ctx context.Context, q *driver.Events, from skald.PublicKey, want skald.Payload) (skald.Message, error) {
	m, err := driver.Await[skald.Message](ctx, q, "the message", nil)
	switch {
	case err != nil:
		return m, err
	case m.From != from:
		return m, errors.New("it comes from another sender")
	case m.Payload.ID != want.ID:
		return m, errors.New("a different message arrived")
	case m.Payload.Kind != want.Kind || m.Payload.TS != want.TS || !bytes.Equal(m.Payload.Body, want.Body):
		return m, errors.New("it is not what was sent")
	}
	return m, nil
}
