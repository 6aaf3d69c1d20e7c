package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// Each case holds the member's current connection, the one with which it last went offline, and the
// predecessor that the joining connection "c" must wait for. "noted" means that the predecessor is unchanged.
func TestJoinWaitsForTheConnectionBefore(t *testing.T) {
	for _, x := range [][3]gateway.Conn{{"old", "older", "old"}, {"", "old", "old"}, {"", "c", "noted"}, {"c", "older", "noted"}} {
		c := &Conn{ID: "c", predecessor: "noted", memberLeft: true, Drain: Drain{1, 1}}
		c.bindTo(&Member{Conn: x[0], attrs: table.Attrs{attrLeft: table.String(string(x[1]))}})
		same(t, fmt.Sprint(x), c, &Conn{ID: "c", predecessor: x[2], Epoch: 1})
	}
}

var errRead = errors.New("the read has failed")

// failingRead is a table in which only the read with the number failAt fails, counted from 1.
type failingRead struct {
	table.Table
	failAt, reads int
	failed        table.Key
}

func (f *failingRead) Get(ctx context.Context, k table.Key) (table.Item, error) {
	f.reads++
	if f.reads == f.failAt {
		f.failed = k
		return table.Item{}, errRead
	}
	return f.Table.Get(ctx, k)
}

// wantWaitFails lets a connection wait for a predecessor that never ends. The wait must fail with want, and the record
// must still name the predecessor. Otherwise the redelivered frame would overtake the predecessor's frames.
func wantWaitFails(ctx context.Context, t *testing.T, items *failingRead, want error) {
	t.Helper()
	items.Table = mem.New(time.Now)
	r := bare(&Env{Distributed: true, Table: items, Log: slog.New(slog.DiscardHandler)}, Limits{})
	for _, c := range []*Conn{{ID: "old"}, {ID: "c", Group: "g", Member: "m", predecessor: "old"}} {
		if err := r.Conns.Save(ctx, c); err != nil {
			t.Fatal(err)
		}
	}
	c, _, err := r.Runtime.(*lambda).lockInOrder(ctx, "c", (*Conn).Joined)
	if c != nil || !errors.Is(err, want) {
		t.Fatalf("after %d reads, lockInOrder = %+v, %v, want the error %v", items.reads, c, err, want)
	}
	if c, err := r.Conns.Load(t.Context(), "c"); err != nil || c.predecessor != "old" {
		t.Errorf("after %d reads, the record is %+v, %v, want the predecessor old", items.reads, c, err)
	}
}

func TestPredecessorIsKeptAfterAFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The member's item is the last that the wait reads.
		for items := new(failingRead); items.failed != memberKey("g", "m"); {
			items = &failingRead{failAt: items.failAt + 1}
			wantWaitFails(t.Context(), t, items, errRead)
		}
	})
}

func TestPredecessorIsKeptAfterTheHandlersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), predecessorWait/2)
		defer cancel()
		wantWaitFails(ctx, t, new(failingRead), context.DeadlineExceeded)
	})
}
