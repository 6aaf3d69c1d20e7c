//go:build aws

package singlefault

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/client/aelos"
	dialect "blindpost/shared/dialect/aelos"
)

// aelosEnd is a boat or a viewer.
type aelosEnd interface {
	Hello(token string) aelos.Message
	Receive(aelos.Message) ([]aelos.Message, aelos.Event, error)
}

// reaction returns the messages with which an app responds to an event.
type reaction func(aelos.Event) []aelos.Message

// connectAelos runs an end, and dials again after any error, as the protocol's apps do.
func (c *cloud) connectAelos(end aelosEnd, claims aelos.Claims, react reaction) {
	token, err := aelos.Mint([]byte(aelosKey), claims)
	c.must(err)
	c.start(func(ctx context.Context) {
		for backoff.Sleep(ctx, time.Second) == nil {
			_ = c.runAelos(ctx, end, token, react)
		}
	})
}

func (c *cloud) runAelos(ctx context.Context, end aelosEnd, token string, react reaction) error {
	line, _, err := aelos.Dial(ctx, c.api.URL()+dialect.Path, aelos.DialOptions{Client: c.api.Client(), Base64: !c.isBehindFront()})
	if err != nil {
		return err
	}
	defer line.Abort()
	outgoing := []aelos.Message{end.Hello(token)}
	for {
		if err := line.Send(ctx, outgoing...); err != nil {
			return err
		}
		m, err := line.Receive(ctx)
		if err != nil {
			return err
		}
		replies, event, err := end.Receive(m)
		if err != nil {
			return err
		}
		outgoing = slices.Concat(replies, react(event))
	}
}

// A viewer connects to a boat, and sends a command in each new session until it has the boat's answer.
func aelosCommand(c *cloud) {
	const command, outcome = private + " command", private + " outcome"
	boatKeys, err := aelos.GenerateKeyPair(rand.Reader)
	c.must(err)
	viewerKeys, err := aelos.GenerateKeyPair(rand.Reader)
	c.must(err)
	boat := aelos.NewBoat(aelos.BoatConfig{Keys: boatKeys, Apps: []aelos.PublicKey{viewerKeys.Public}, Random: rand.Reader})
	viewer := aelos.NewViewer(aelos.ViewerConfig{Keys: viewerKeys, Boat: boatKeys.Public, Random: rand.Reader})
	expires := time.Now().Add(time.Hour)
	sealed := func(m aelos.Message, err error) []aelos.Message {
		if err != nil {
			c.Errorf("sealing a payload: %v", err)
		}
		return []aelos.Message{m}
	}
	var sent, atBoat, atViewer received

	c.faults.begin()
	c.connectAelos(boat, aelos.BoatClaims("org", "boat", expires), func(e aelos.Event) []aelos.Message {
		if _, rejected := e.(aelos.Rejected); rejected {
			// docs/development/rare-races.md: a repeated handshake leaves the ends with different keys until the boat's next snapshot.
			snapshots, err := boat.Publish([]byte(private))
			if err != nil {
				c.Errorf("Publish = %v, want nil", err)
			}
			return snapshots
		}
		got, ok := e.(aelos.Received)
		if !ok {
			return nil
		}
		atBoat.add(string(got.Plaintext))
		return sealed(boat.Answer(got.Tag, []byte(outcome)))
	})
	time.Sleep(time.Second)
	c.connectAelos(viewer, aelos.ControllerClaims("org", "user", "boat", expires), func(e aelos.Event) []aelos.Message {
		if got, ok := e.(aelos.Received); ok {
			atViewer.add(string(got.Plaintext))
		}
		if _, ok := e.(aelos.Secured); !ok || atViewer.has(outcome) {
			return nil
		}
		sent.add(command)
		return sealed(viewer.Command([]byte(command)))
	})
	c.await("the outcome of the command", func() bool { return atViewer.has(outcome) })
	c.finally(func() {
		if !atBoat.has(command) || len(atBoat.all()) > len(sent.all()) {
			c.Errorf("the boat received %q, and the viewer sent %q", atBoat.all(), sent.all())
		}
	})
}
