package relay_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// These tests cover edge cases of a member's message queue (its lane) and of the drain that posts its backlog.
// A letter is a mailbox.Message. A note is the record of a post, which lists the posted entries by their marks
// (numbers) until later activity of the peer, a sign of life, confirms them.

// itemFull is the largest frame that takes one item.
const itemFull = 390 << 10

// draining puts the phone back to draining, and returns its drain.
func (h *pairedRelay) draining() func() {
	okOf(h.table.Write(h.ctx, h.member(h.t, 1).DrainOp()))
	return func() {
		h.handled("the drain", h.boxes().Drain(h.ctx, h.conn(h.phone)))
		want(h.t, "open", h.member(h.t, 1).Open(), true)
	}
}

func readsALane(s relay.Step) bool { return strings.HasPrefix(s.Key.Partition, "l/") }

func TestDrainSkipsWhatWasPostedAndTakesWhatComesLast(t *testing.T) {
	h := newPairedRelay(t)
	h.sendStored(h.agent, 1, "posted")
	drain := h.draining()
	h.raceBefore(writes(memberItem(1)), h.sends(h.agent, message(actors[1].pub, []byte("last"), false)))
	drain()
	wantReceived(t, h.phone, "posted", "last")
}

func TestDrainEndsBesideHalfAFrame(t *testing.T) {
	h := newPairedRelay(t)
	drain := h.draining()
	h.sendOfSize(relay.ClassLive, itemFull+1)
	h.deleteItem(okOf(h.table.Everything(h.ctx, "l/"))[0].Key)
	drain()
}

func TestDrainOfLiveFramesAwaitsNoSignOfLife(t *testing.T) {
	for _, h := range []*pairedRelay{newPairedRelay(t), localPairedRelay(t)} {
		h.limit(func(l *relay.Limits) { l.Silence = time.Second })
		drain := h.draining()
		h.sendLive(h.agent, 1, "live")
		drain()
		want(t, "looks and the last noted post", []any{h.checks(h.phone), h.unconfirmedMarks(h.phone), h.conn(h.phone).Kept("tl").Kind() != 0}, []any{0, []string(nil), false})
	}
}

func TestNoteGoesOnlyWithItsFrame(t *testing.T) {
	for confirmed, stays := range map[uint64]bool{1: false, 2: true} {
		h := newPairedRelay(t, func(o *relay.Options) { o.Limits.MailboxCap = 2 })
		h.sendStored(h.agent, 1, "one")
		h.sendStored(h.agent, 1, "two")
		h.raceBefore(writes(memberItem(1)), func() error { return h.boxes().Confirmed(h.ctx, h.conn(h.phone), []uint64{confirmed}) })
		h.sendStored(h.agent, 1, "three")
		want(t, "the note of the oldest stays", slices.Contains(h.unconfirmedMarks(h.phone), "1"), stays)
	}
}

func TestLetterToItselfSeesTheRoomThatItMakes(t *testing.T) {
	h := newPairedRelay(t, func(o *relay.Options) { o.Limits.MailboxCap = 1 })
	h.sendStored(h.phone, 1, "one")
	h.now = h.now.Add(3 * time.Second)
	h.onceBefore(readsALane, fails) // as a full mailbox would
	h.sendStored(h.phone, 1, "two")
	wantReceived(t, h.phone, "one", "two")
}

// expiredFirst begins each lane with a page whose items have all expired, as DynamoDB may.
type expiredFirst struct{ table.Table }

func (e expiredFirst) Query(ctx context.Context, q table.Query) (table.Page, error) {
	if last := "0000000000000000x"; strings.HasPrefix(q.Partition, "l/") && q.After < last {
		return table.Page{More: true, Next: last}, nil
	}
	return e.Table.Query(ctx, q)
}

func TestLaneGoesOnAfterAnEmptyPage(t *testing.T) {
	h := newPairedRelay(t, func(o *relay.Options) { o.Table = expiredFirst{o.Table} })
	h.takePhoneOffline(2)
	wantReceived(t, h.connectAs(1), numbered(2)...)
	h.frame(h.agent, marshal(authorize()), false)
	want(t, "entries after the purge", h.count("l/"), 0)
}

func TestOnlyAQuotaOfBytesMakesAGroupTakeTurns(t *testing.T) {
	for rules, waits := range map[string]bool{"": false, "stored-bytes=1000": true} {
		synctest.Test(t, func(t *testing.T) {
			h := newPairedRelay(t, quota(rules), func(o *relay.Options) { o.Locks = 4096 })
			h.takePhoneOffline(0)
			ctx, cancel := context.WithTimeout(h.ctx, time.Second)
			defer cancel()
			var err error
			h.onceBefore(writes(memberItem(0)), func() error {
				_, err = h.boxes().Send(ctx, &mailbox.Letter{Sender: h.conn(h.agent), To: keyOf(1), Frame: relay.Frame{Data: []byte("x")}})
				return nil
			})
			h.sendStored(h.agent, 0, "for another lane")
			want(t, "the second letter waits", errors.Is(err, context.DeadlineExceeded), waits)
		})
	}
}

func TestRevokedSenderWritesToNobody(t *testing.T) {
	h := newPairedRelay(t)
	h.frame(h.agent, marshal(authorize()), false)
	h.handled("its message", h.deliver(h.phone, message(make([]byte, 32), []byte("late"), false), "late"))
}

func TestTrailSaysWhyAFrameWasWithdrawn(t *testing.T) {
	h := newPairedRelay(t, func(o *relay.Options) { o.Trail = 1 })
	said := message(actors[0].pub, []byte("one"), false)
	h.losesAnswer(t, h.phone, said, 0)
	h.frame(h.agent, marshal(authorize()), false)
	h.handled("the message again", h.deliver(h.phone, said, "said"))
	want(t, "the reason", strings.Contains(h.log.String(), `"why":"stale_sender"`), true)
}

// forwarder stores each frame for the phone, whatever its size.
type forwarder struct {
	refuser
	boxes *mailbox.Mailbox
}

func (d forwarder) Frame(ctx context.Context, c *relay.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	return gateway.FrameResult{}, errOf(d.boxes.Send(ctx, &mailbox.Letter{Sender: c, To: keyOf(1), Frame: relay.Frame{Data: e.Data}}))
}

// With the mark of two items, its confirmation would delete the message before it.
func TestFrameThatFillsAnItemKeepsItsMark(t *testing.T) {
	h := newPairedRelay(t)
	h.r = h.process()
	h.r.Use(forwarder{boxes: h.boxes()})
	h.set(connItem(h.agent), "d", table.String("refuser"))
	over := len(marshal(message(actors[0].pub, make([]byte, itemFull), false))) - itemFull
	send := h.sends(h.agent, message(actors[0].pub, make([]byte, itemFull-over), false))
	h.handled("the frame and its duplicate", errors.Join(send(), send()))
	want(t, "marks", h.unconfirmedMarks(h.phone), []string{"1"})
}
