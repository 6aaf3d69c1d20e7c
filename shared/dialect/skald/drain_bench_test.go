package skald_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// queriedItems is a table that counts the items which its queries return. DynamoDB charges for each of them.
type queriedItems struct {
	table.Table
	count int
}

func (t *queriedItems) Query(ctx context.Context, q table.Query) (table.Page, error) {
	page, err := t.Table.Query(ctx, q)
	t.count += len(page.Items)
	return page, err
}

// backlog is a sleeping phone whose agent has stored messages for it.
type backlog struct {
	*bench
	agent gateway.Conn
	phone sleeper
	// stored is the number of the last envelope, and so that of its message in the mailbox.
	stored uint64
}

func newBacklog(tb testing.TB, items table.Table) *backlog {
	b := &backlog{bench: newBenchOver(tb, relay.Options{Table: items, Front: &sink{}}), stored: nextEnvelope - 1}
	b.agent, b.phone = b.sleepingPhone(0)
	return b
}

func (b *backlog) store(messages int) {
	for range messages {
		b.stored++
		b.frame(b.agent, storedEnvelope(b.stored, b.phone.Pub))
	}
}

// acknowledge sends an acknowledgement for every so many of the last messages.
func (b *backlog) acknowledge(conn gateway.Conn, messages, every int) {
	for left := messages - every; left >= 0; left -= every {
		b.frame(conn, rawpeer.Marshal(&skaldpb.RelayFrame{Ack: b.stored - uint64(left)}))
	}
}

func TestAnAcknowledgementReadsOnlyWhatItConfirms(t *testing.T) {
	const messages = 40
	for _, every := range []int{1, 10, messages} {
		items := &queriedItems{Table: mem.New(time.Now)}
		b := newBacklog(t, items)
		b.store(messages)
		conn := b.wake(b.phone)
		items.count = 0
		b.acknowledge(conn, messages, every)
		if items.count != messages {
			t.Errorf("acknowledgements of %d messages each have read %d items, want %d", every, items.count, messages)
		}
	}
}

// BenchmarkDrain is a phone that connects, gets 40 messages, acknowledges them and leaves.
func BenchmarkDrain(b *testing.B) {
	const messages = 40
	for _, every := range []int{1, messages} {
		b.Run(fmt.Sprint("messages-per-ack=", every), func(b *testing.B) {
			items := mem.New(time.Now)
			items.Decoded = new(table.Decoded) // as in the binary
			s := newBacklog(b, items)
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				s.store(messages)
				b.StartTimer()
				conn := s.wake(s.phone)
				s.acknowledge(conn, messages, every)
				s.leave(conn)
			}
		})
	}
}
