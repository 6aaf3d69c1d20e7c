package wiring_test

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// oldSweeps adds the due items that v0.19.0 has left of customers who connect daily: one for each customer and day. It makes
// each page when it is read, so that only the function's own memory can grow. They sort after all other due items.
type oldSweeps struct {
	table.Table
	ids     []string
	count   int
	first   time.Time // when the first is due; each further one is due a second later
	deleted map[table.Key]bool
	onPage  func()
}

func (c *customers) addOldSweeps(customers, days int, onPage func()) *oldSweeps {
	o := &oldSweeps{Table: c.table.Table, count: customers * days, first: time.Now().Add(48 * time.Hour), deleted: map[table.Key]bool{}, onPage: onPage}
	for n := range customers {
		o.ids = append(o.ids, numberedID(n))
	}
	c.table.Table = o
	return o
}

func (o *oldSweeps) item(i int) table.Item {
	op := core.DueOp(o.first.Add(time.Duration(i)*time.Second), o.ids[i%len(o.ids)])
	return table.Item{Key: op.Key, Attrs: op.Set}
}

func (o *oldSweeps) Query(ctx context.Context, q table.Query) (table.Page, error) {
	page, err := o.Table.Query(ctx, q)
	if err != nil || page.More || !core.IsDueItem(table.Key{Partition: q.Partition}) {
		return page, err
	}
	digits, _, _ := strings.Cut(q.After, "/")
	second, _ := strconv.ParseInt(digits, 10, 64) // 0 for the first page
	i := max(0, int(second-o.first.Unix())+1)
	for size := 0; i < o.count && size < 1<<20; i++ {
		it := o.item(i)
		page.Next = it.Key.Sort
		if !o.deleted[it.Key] {
			page.Items = append(page.Items, it)
			size += table.Size(it.Key, it.Attrs)
		}
	}
	page.More = i < o.count
	o.onPage()
	return page, ctx.Err()
}

func (o *oldSweeps) Write(ctx context.Context, op table.Op) (table.Item, error) {
	if op.Action == table.Delete && core.IsDueItem(op.Key) {
		o.deleted[op.Key] = true
	}
	return o.Table.Write(ctx, op)
}

type forgotten struct {
	Code       string
	SweepsLeft bool `json:"sweeps_left"`
}

// forget returns the result for the first customer.
func (c *customers) forget() forgotten {
	c.tb.Helper()
	out, err := c.stack.Invoke(wiring.Control, []byte(`{"do":"forget","ids":["`+numberedID(0)+`"]}`))
	c.check(err)
	var reply struct{ Results []forgotten }
	c.check(json.Unmarshal(out, &reply))
	return reply.Results[0]
}

func TestForgetErasesTheSweepsOnEveryPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openCustomers(t, 1)
		old := c.addOldSweeps(250, 76, func() { time.Sleep(time.Second) })
		if got := c.forget(); got != (forgotten{}) || len(old.deleted) != 77 {
			t.Errorf("forget = %+v, and has deleted %d sweeps; want it done, and 77 deleted", got, len(old.deleted))
		}
		if got := c.forget(); got != (forgotten{Code: "unknown_id"}) {
			t.Errorf("a second forget = %+v, want unknown_id", got)
		}
	})
}

// Each repeat would begin with the first page, and time out like the first call.
func TestForgetAnswersIfItCannotReadAllSweepsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openCustomers(t, 1)
		c.addOldSweeps(50_000, 76, func() { time.Sleep(6 * time.Second) })
		for call := range 2 { // unknown_id would tell the caller of a repeat that nothing has the id
			if got := c.forget(); got != (forgotten{SweepsLeft: true}) {
				t.Errorf("forget %d = %+v, want it done, with sweeps_left", call+1, got)
			}
		}
	})
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The customers connect daily. Each has its weekly turn, and then either the check after its last login, or the 76 items of
// v0.19.0. held-MB is what the function keeps in memory while it reads them.
func BenchmarkForget(b *testing.B) {
	const count = 50_000
	allowed := settings.Memory["sweeper"].Of(settings.Defaults()) << 20 / 4 // the rest is for the program and its garbage
	for _, days := range []int{1, 76} {
		b.Run(fmt.Sprintf("%d/further-items=%d", count, days), func(b *testing.B) {
			c := openCustomers(b, count)
			var before, held, pages int64
			old := c.addOldSweeps(count, days, func() {
				if pages++; pages&(pages-1) == 0 { // a collection takes long, so only at each power of two
					b.StopTimer()
					held = max(held, liveHeap()-before)
					b.StartTimer()
				}
			})
			before = liveHeap()
			for b.Loop() {
				c.forget()
			}
			items := float64(c.table.items.Load()) / float64(b.N)
			each := old.item(0)
			b.ReportMetric(items, "queried-items/op")
			b.ReportMetric(items*float64(table.Size(each.Key, each.Attrs))/4096, "read-units/op")
			b.ReportMetric(float64(held)/(1<<20), "held-MB")
			if held > allowed {
				b.Errorf("forget holds %d MB, want at most %d", held>>20, allowed>>20)
			}
		})
	}
}
