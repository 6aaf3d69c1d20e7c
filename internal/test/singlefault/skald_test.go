//go:build aws

package singlefault

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
	dialect "blindpost/shared/dialect/skald"
	"blindpost/shared/relay"
)

// A computer connects for the first time and pairs a phone. The code then works for no other phone.
func pairing(c *cloud) {
	c.faults.begin()
	h := c.newHousehold()
	code := h.openWindow()
	c.retry(func() error {
		err := h.phone.Pair(c.ctx, code)
		if errors.Is(err, skald.ErrUnconfirmed) {
			code = h.openWindow() // the first code may be spent
		}
		return err
	})
	h.awaitAuthorized()
	if c.isBehindFront() {
		c.wantOneNoticePerConnection()
	}
	c.connect(h.phone.Run)
	h.tellComputer("hello")
	c.wantExactly(&h.atComputer, "hello")
	c.finally(func() {
		if err := c.newPhone(3, &received{}).Pair(c.ctx, code); !skald.IsCode(err, skald.CodePairingClosed) {
			c.Errorf("Pair with a spent code = %v, want %s", err, skald.CodePairingClosed)
		}
		h.tellPhone("welcome")
		c.await("a message for the new phone", func() bool { return h.atPhone.has("welcome") })
	})
}

func sleepingPhone(c *cloud) {
	h := c.pairedHousehold()
	h.ringAndFetch(0, "first", "second")
}

// The phone's network is gone, but API Gateway still accepts posts for it.
func vanishedPhone(c *cloud) {
	h := c.pairedHousehold()
	closeApp := c.connect(h.phone.Run)
	c.must(h.phone.WaitConnected(c.ctx))
	h.stopComputer()
	c.settle()
	c.api.Vanish()
	closeApp()
	c.connect(h.computer.Run)
	c.settle()
	silence := 10 * time.Second
	if c.plain {
		silence = 2 * time.Minute
	}
	h.ringAndFetch(silence, "first")
}

// The phone has left, and API Gateway has not invoked $disconnect, which it does not promise.
func lostDisconnect(c *cloud) {
	h := c.pairedHousehold()
	closeApp := c.connect(h.phone.Run)
	c.must(h.phone.WaitConnected(c.ctx))
	c.dropDisconnects.Store(true)
	closeApp()
	c.settle()
	c.dropDisconnects.Store(false)
	h.ringAndFetch(0, "first")
}

// ringAndFetch sends messages to a phone that is not running. Each is stored once and pushed, and then fetched.
func (h *household) ringAndFetch(pushDelay time.Duration, texts ...string) {
	before := h.items("message") // a plain computer may have yet to confirm the notice of the pairing
	h.faults.begin()
	h.tellPhone(texts...)
	h.awaitAfter(pushDelay, "a push for each message", func() bool { return h.pushedMessages() == len(texts) })
	if stored := h.items("message") - before; stored > len(texts) {
		h.Errorf("%d messages are stored, want %d", stored, len(texts))
	}
	h.connect(h.phone.Run)
	h.wantExactly(&h.atPhone, texts...)
	h.wantTotal(len(texts))
	h.wantEmptyMailboxes()
}

// wantTotal checks the messages_total of `admin list` at the end of the run.
func (h *household) wantTotal(want int) {
	h.finally(func() {
		r := relay.New(relay.Options{Table: h.stack.Table, Now: time.Now, Random: rand.Reader})
		peers, err := dialect.New(r, dialect.Options{}).Peers(h.ctx, "skald/"+h.computer.Identity().Namespace().Hex())
		h.must(err)
		if got := *peers[0].MessagesTotal; got != int64(want) {
			h.Errorf("messages_total = %d, want %d", got, want)
		}
	})
}

func (h *household) wantEmptyMailboxes() {
	if !h.plain { // otherwise only later activity confirms a message
		h.await("empty mailboxes", func() bool { return h.items("message") == 0 })
	}
}

// Both ends reconnect between their messages.
func reconnecting(c *cloud) {
	h := c.pairedHousehold()
	c.connect(h.phone.Run)
	c.settle()
	c.faults.begin()
	h.tellPhone("first")
	h.phone.Reconnect()
	h.tellPhone("second")
	h.computer.Reconnect()
	time.Sleep(time.Millisecond) // the library notices the end of its connection
	h.tellComputer("answer")
	h.tellPhone("third")
	c.wantExactly(&h.atPhone, "first", "second", "third")
	c.wantExactly(&h.atComputer, "answer")
	h.wantTotal(4)
	h.wantEmptyMailboxes()
	c.finally(func() {
		if online, err := h.computer.Presence(c.ctx); err != nil || len(online) != 2 {
			c.Errorf("Presence = %v, %v, want both ends, whatever their replaced connections did", online, err)
		}
	})
}

// The computer revokes a sleeping phone that has a stored message and an SNS endpoint.
func revocation(c *cloud) {
	h := c.pairedHousehold()
	h.tellPhone("unread")
	c.settle()
	if n := c.stack.SNS.Endpoints(); n != 1 {
		c.Fatalf("SNS has %d endpoints before the revocation, want 1", n)
	}
	c.faults.begin()
	h.revoke()
	closeApp := c.start(func(ctx context.Context) { _ = h.phone.Run(ctx) })
	time.Sleep(500 * time.Millisecond) // enough for one attempt to connect
	closeApp()
	c.wantExactly(&h.atPhone)
	h.wantTotal(1)
	c.awaitAfter(5*time.Minute, "the deletion of the SNS endpoint", func() bool { return c.stack.SNS.Endpoints() == 0 })
}

// revoke returns when the phone's item and mailbox are gone. After a success they must be gone at once.
func (h *household) revoke() {
	isGone := func() bool { return h.items("member") == 1 && h.items("message") == 0 }
	err := h.computer.Revoke(h.ctx, h.phone.Identity().PublicKey())
	if err == nil && !isGone() {
		h.Errorf("Revoke = nil with %d members and %d messages left, want only the computer", h.items("member"), h.items("message"))
	}
	h.await("the removal of the phone", isGone) // the library declares its list again on each connection
}

// The computer revokes a phone that is connected.
func revocationOnline(c *cloud) {
	h := c.pairedHousehold()
	var ended received
	c.start(func(ctx context.Context) {
		if errors.Is(h.phone.Run(ctx), skald.ErrRevoked) {
			ended.add("ErrRevoked")
		}
	})
	c.settle()
	c.faults.begin()
	h.revoke()
	c.wantExactly(&ended, "ErrRevoked")
}

// startInboxWithAlarms replaces the computer by an inbox whose phone can show alarms.
func (h *household) startInboxWithAlarms() (in *skald.Inbox, stop func()) {
	h.stopComputer()
	in, err := skald.NewInbox(skald.InboxConfig{AgentConfig: h.config})
	h.must(err)
	inbox.Of(in).Remember(map[inbox.Key][]string{h.phone.Identity().PublicKey(): {"alarms"}}, nil)
	stop = h.connect(in.Run)
	h.settle()
	return in, stop
}

// A computer checks in and dies. Its alarm becomes one message with a push, and not before the deadline.
func alarm(c *cloud) {
	const within = 3 * time.Minute
	h := c.pairedHousehold()
	in, stop := h.startInboxWithAlarms()

	c.faults.begin()
	checkIn := inbox.CheckIn{Name: "nas", Within: within, Text: private, At: time.Now()}
	c.retry(func() error {
		_, err := inbox.Of(in).CheckIn(c.ctx, checkIn, inbox.Options{})
		return err
	})
	stop()
	c.awaitAfter(within+2*time.Minute, "the alarm's push", func() bool { return h.pushedMessages() > 0 })
	if took := time.Since(checkIn.At); took < within {
		c.Errorf("the alarm rang after %v, want at least %v", took, within)
	}
	c.finally(func() {
		if stored := c.items("message"); stored != 1 {
			c.Errorf("the alarm has become %d messages, want 1", stored)
		}
	})
	h.wantTotal(1)
}
