package mailbox_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/relaytest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// These tests cover how a member's queue lies in the table: pages that have expired, and frames that fill an item.

// A page of the mailbox in which everything has expired is not its end.
func TestExpiredMessagesHideNoFreshOne(t *testing.T) {
	s := relaytest.Begin(t)
	agent, phone := s.BothOnline()
	s.Disconnect(phone)
	for range 30 { // more than a page of 1 MB
		s.SendStored(agent, 1, string(make([]byte, 60_000)))
	}
	s.Now = s.Now.Add(4 * 24 * time.Hour)
	s.SendStored(agent, 1, "fresh")
	s.Now = s.Now.Add(4 * 24 * time.Hour)
	relaytest.WantReceived(t, s.ConnectAs(1), "fresh")
}

// expiredFirst begins each mailbox with a page whose items have all expired, as DynamoDB may.
type expiredFirst struct{ table.Table }

func (e expiredFirst) Query(ctx context.Context, q table.Query) (table.Page, error) {
	if last := "0000000000000000x"; strings.HasPrefix(q.Partition, "l/") && q.After < last {
		return table.Page{More: true, Next: last}, nil
	}
	return e.Table.Query(ctx, q)
}

func TestMailboxGoesOnAfterAnEmptyPage(t *testing.T) {
	h := relaytest.NewPairedRelay(t, func(o *relay.Options) { o.Table = expiredFirst{o.Table} })
	h.TakePhoneOffline(2)
	relaytest.WantReceived(t, h.ConnectAs(1), relaytest.Numbered(2)...)
	h.Frame(h.Agent, rawpeer.Marshal(rawpeer.Authorize()), false)
	relaytest.Want(t, "entries after the purge", h.Count("l/"), 0)
}

// itemFull is the largest frame that takes one item.
const itemFull = 390 << 10

// forwarder stores each frame for the phone, whatever its size.
type forwarder struct {
	relaytest.Refuser
	boxes *mailbox.Mailbox
}

func (d forwarder) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	return gateway.FrameResult{}, relaytest.ErrOf(d.boxes.Send(ctx, &mailbox.Message{Sender: c, To: relaytest.KeyOf(1), Frame: core.Frame{Data: e.Data}}))
}

// With the mark of two items, its confirmation would delete the message before it.
func TestFrameThatFillsAnItemKeepsItsMark(t *testing.T) {
	h := relaytest.NewPairedRelay(t)
	h.Relay = h.Process()
	h.Relay.Use(forwarder{boxes: h.Boxes()})
	h.Set(relaytest.ConnItem(h.Agent), "d", table.String("refuser"))
	over := len(rawpeer.Marshal(rawpeer.Message(relaytest.Actors[0].Pub, make([]byte, itemFull), false))) - itemFull
	send := h.Sends(h.Agent, rawpeer.Message(relaytest.Actors[0].Pub, make([]byte, itemFull-over), false))
	h.Handled("the frame and its duplicate", errors.Join(send(), send()))
	relaytest.Want(t, "marks", h.UnconfirmedMarks(h.Phone), []string{"1"})
}
