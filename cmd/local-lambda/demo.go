package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
	"blindpost/shared/table"
)

const (
	demoDevice = "demo-phone"
	demoText   = "The backup has finished"
	// stepTimeout is reached only by a step that fails.
	stepTimeout = time.Minute
	// stepQuiet keeps the last invocations of a step above the next heading.
	stepQuiet = 100 * time.Millisecond
)

// scenario is a computer and a phone, both played by the Go client library.
type scenario struct {
	server   *server
	computer *skald.Agent
	phone    *skald.Client
	sent     skald.Payload
	received chan skald.Payload

	connect    func(run func(context.Context) error) <-chan error // keeps a peer running until the demo ends
	phoneEnded <-chan error
}

// demo runs the steps, each of which checks its own result.
func demo(ctx context.Context, s *server) error {
	d, err := newScenario(s)
	if err != nil {
		return err
	}
	var peers sync.WaitGroup
	defer peers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.stack.Close() // first, so that the peers' disconnects print nothing below the result
	d.connect = func(run func(context.Context) error) <-chan error {
		ended := make(chan error, 1)
		peers.Go(func() { ended <- run(ctx) })
		return ended
	}
	s.trace.printf(legend)
	for n, step := range []struct {
		title string
		run   func(context.Context) error
	}{
		{"A computer connects", d.connectComputer},
		{"A phone pairs with it, and goes to sleep", d.pair},
		{"A message for the sleeping phone is stored, and pushed by SNS", d.store},
		{"The phone wakes up, and the message is delivered", d.deliver},
		{"The computer revokes the phone", d.revoke},
	} {
		s.trace.printf("\n%d. %s\n", n+1, step.title)
		if err := d.runStep(ctx, step.run); err != nil {
			return fmt.Errorf("step %d failed: %w", n+1, err)
		}
	}
	s.trace.printf("\nAll steps passed. functions/README.md follows a frame through the code.\n")
	return nil
}

func newScenario(s *server) (d *scenario, err error) {
	d = &scenario{server: s, received: make(chan skald.Payload, 1)}
	d.computer, err = skald.NewAgent(skald.AgentConfig{
		URL: s.relayURL(), Policy: skald.TrustRelay, Store: &skald.MemoryStore{},
	})
	if err != nil {
		return nil, err
	}
	d.phone, err = skald.NewClient(skald.ClientConfig{
		DeviceToken: demoDevice, Store: &skald.MemoryStore{}, OnEvent: d.onPhoneEvent,
	})
	return d, err
}

func (d *scenario) onPhoneEvent(ctx context.Context, e skald.Event) {
	if m, ok := e.(skald.Message); ok {
		select {
		case d.received <- m.Payload:
		case <-ctx.Done():
		}
	}
}

func (d *scenario) runStep(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := step(ctx); err != nil {
		return err
	}
	return d.server.settle(ctx, stepQuiet)
}

func (d *scenario) connectComputer(ctx context.Context) error {
	d.connect(d.computer.Run)
	return d.computer.WaitConnected(ctx)
}

func (d *scenario) pair(ctx context.Context) error {
	window, err := d.computer.StartPairing(ctx, stepTimeout)
	if err != nil {
		return err
	}
	if err := d.phone.Pair(ctx, window.QR); err != nil {
		return err
	}
	return await(ctx, "the computer to accept the phone", func() bool {
		return slices.ContainsFunc(d.computer.Peers(), func(p skald.Peer) bool { return p.Status == skald.StatusAuthorized }) && d.mailboxesAreEmpty(ctx)
	})
}

func (d *scenario) store(ctx context.Context) (err error) {
	d.sent, err = d.computer.NewPayload(skald.KindNotification, map[string]string{"title": "nas", "body": demoText})
	if err != nil {
		return err
	}
	if err := d.computer.Send(ctx, d.phone.Identity().PublicKey(), d.sent, false); err != nil {
		return err
	}
	return await(ctx, "a push to the phone", func() bool {
		return slices.ContainsFunc(d.server.stack.SNS.Pushes(), func(p inprocess.Push) bool { return p.Token == demoDevice })
	})
}

func (d *scenario) deliver(ctx context.Context) error {
	d.phoneEnded = d.connect(d.phone.Run)
	select {
	case got := <-d.received:
		if got.ID != d.sent.ID {
			return errors.New("the phone got a different message from the one that was sent")
		}
	case <-ctx.Done():
		return fmt.Errorf("waiting for the message: %w", ctx.Err())
	}
	return await(ctx, "the message to be deleted", func() bool { return d.mailboxesAreEmpty(ctx) })
}

func (d *scenario) revoke(ctx context.Context) error {
	if err := d.computer.Revoke(ctx, d.phone.Identity().PublicKey()); err != nil {
		return err
	}
	if err := d.awaitPhoneEnd(ctx); !errors.Is(err, skald.ErrRevoked) {
		return fmt.Errorf("the phone was not told that it is revoked: %w", err)
	}
	return nil
}

func (d *scenario) awaitPhoneEnd(ctx context.Context) error {
	select {
	case err := <-d.phoneEnded:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *scenario) mailboxesAreEmpty(ctx context.Context) bool {
	messages := 0
	err := d.server.storage.table.Scan(ctx, func(item table.Item) error {
		if inprocess.KindOf(item.Key) == "message" {
			messages++
		}
		return nil
	})
	return err == nil && messages == 0
}

func await(ctx context.Context, what string, holds func() bool) error {
	for !holds() {
		if err := backoff.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
	}
	return nil
}
