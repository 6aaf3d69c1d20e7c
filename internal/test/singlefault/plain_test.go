//go:build aws

package singlefault

import (
	"context"
	"errors"
	"io"
	"time"

	"blindpost/shared/client/skald"
)

// connectedHousehold returns a household whose phone is connected until closeApp is called.
func (c *cloud) connectedHousehold() (h *household, closeApp func()) {
	h = c.pairedHousehold()
	closeApp = c.connect(h.phone.Run)
	c.settle()
	return h, closeApp
}

// Both ends are connected, and send at the same time.
func conversation(c *cloud) {
	h, _ := c.connectedHousehold()
	c.faults.begin()
	h.tellPhone("first", "second", "third")
	h.tellComputer("answer")
	c.wantExactly(&h.atPhone, "first", "second", "third")
	c.wantExactly(&h.atComputer, "answer")
}

// Only the recipient reconnects, because docs/development/rare-races.md makes an exception for a plain sender that does.
func reconnectingPhone(c *cloud) {
	h, _ := c.connectedHousehold()
	c.faults.begin()
	h.tellPhone("first")
	h.phone.Reconnect()
	h.tellPhone("second", "third")
	c.wantExactly(&h.atPhone, "first", "second", "third")
}

// A computer connects, sends to a sleeping phone and exits. Its Auth may fail after it has had the answer.
func sendAndClose(c *cloud) {
	h := c.pairedHousehold()
	h.stopComputer()
	c.settle()
	c.faults.begin()
	exit := c.connect(h.computer.Run)
	h.tellPhone("first", "second", "third")
	time.Sleep(time.Millisecond) // the library writes them
	exit()
	c.await("a push for each message", func() bool { return h.pushedMessages() == 3 })
	c.connect(h.phone.Run)
	c.wantExactly(&h.atPhone, "first", "second", "third")
}

// A phone answers and closes, and the computer sends to it while those frames may still wait at the front. The failed
// write must not discard them, and they must not confirm the message that the phone has missed.
func answerAndClose(c *cloud) {
	h, closeApp := c.connectedHousehold()
	c.faults.begin()
	h.tellComputer("first")
	time.Sleep(time.Millisecond) // the front reads the rest only after it has handled this
	h.tellComputer("second")
	closeApp()
	h.tellPhone("missed")
	c.wantExactly(&h.atComputer, "first", "second")
	c.await("a push", func() bool { return h.pushedMessages() > 0 })
	c.connect(h.phone.Run)
	c.wantExactly(&h.atPhone, "missed")
}

// A phone opens a pipe to its computer, and writes to it.
func pipe(c *cloud) {
	h := c.pairedHousehold()
	h.stopComputer()
	invitations := make(chan skald.PipeInvited, 4)
	h.config.OnEvent = func(_ context.Context, e skald.Event) {
		if invitation, ok := e.(skald.PipeInvited); ok {
			invitations <- invitation
		}
	}
	computer, err := skald.NewAgent(h.config)
	c.must(err)
	c.connect(computer.Run)
	c.connect(h.phone.Run)
	c.start(func(ctx context.Context) {
		for {
			select {
			case invitation := <-invitations:
				go readPipe(ctx, computer, invitation, &h.atComputer)
			case <-ctx.Done():
				return
			}
		}
	})
	c.settle()
	c.faults.begin()
	c.retry(func() error {
		p, err := h.phone.OpenPipe(c.ctx, computer.Identity().PublicKey(), "file", nil)
		if err != nil {
			return err
		}
		_, err = io.WriteString(p, private)
		return errors.Join(err, p.Close())
	})
	c.await("the content of the pipe", func() bool { return h.atComputer.has(private) })
}

// readPipe records what a pipe has carried. It ignores a failure, which the writer sees too.
func readPipe(ctx context.Context, computer *skald.Agent, invitation skald.PipeInvited, r *received) {
	p, err := computer.AcceptPipe(ctx, invitation)
	if err != nil {
		return
	}
	defer p.Close()
	content, _ := io.ReadAll(p)
	r.add(string(content))
}
