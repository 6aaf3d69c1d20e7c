package wiring_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin/control"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// countingTable counts the items that queries return.
type countingTable struct {
	table.Table
	items atomic.Int64
}

func (c *countingTable) Query(ctx context.Context, q table.Query) (table.Page, error) {
	page, err := c.Table.Query(ctx, q)
	c.items.Add(int64(len(page.Items)))
	return page, err
}

// customers is a private stack whose customers each have an admission, a computer, a phone and a next sweep.
type customers struct {
	tb    testing.TB
	stack *inprocess.Stack
	table *countingTable
	calls atomic.Int64 // to AWS
}

func openCustomers(tb testing.TB, count int) *customers {
	c := &customers{tb: tb, table: &countingTable{Table: mem.New(time.Now)}}
	var process atomic.Pointer[inprocess.Process]
	var err error
	c.stack, err = inprocess.New(inprocess.Options{
		Env: []string{"BLINDPOST_ADMISSION=ask"}, Table: c.table, NoSchedule: true, IdleLife: time.Hour,
		OnStart: func(p *inprocess.Process, _ *wiring.Backend) { process.CompareAndSwap(nil, p) },
		OnCall: func(_ context.Context, call inprocess.Call, do func() error) error {
			if f := call.Process.Function; f == wiring.Control || f == wiring.Reader {
				c.calls.Add(1)
			}
			return do()
		},
	})
	c.check(err)
	tb.Cleanup(c.stack.Close)
	c.check(c.stack.Start("https://api.example.org/prod", &mockConnections{}))
	c.invoke(control.Request{Do: "list"})
	relay, err := process.Load().App.Relay(tb.Context())
	c.check(err)
	for n := range count {
		id := numberedID(n)
		c.check(relay.Admission.Admit(tb.Context(), id, "pro"))
		c.check(c.table.Transact(tb.Context(), []table.Op{
			relay.Members.RootOp(id, "generation", "agent"),
			relay.Members.CreateOp(id, "agent", core.NewMember{Generation: "generation", Role: "agent"}),
			relay.Members.CreateOp(id, "phone", core.NewMember{Generation: "generation", Role: "client"}),
			core.DueOp(time.Now().Add(24*time.Hour), id),
		}))
	}
	return c
}

func (c *customers) check(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}

// invoke returns what a request has cost: its calls to AWS, and the items that its queries have read.
func (c *customers) invoke(q control.Request) (calls, items int64) {
	c.tb.Helper()
	payload, err := json.Marshal(q)
	c.check(err)
	calls, items = c.calls.Load(), c.table.items.Load()
	_, err = c.stack.Invoke(wiring.Control, payload)
	c.check(err)
	return c.calls.Load() - calls, c.table.items.Load() - items
}

// requestsAmong returns a request of each kind that may have many ids, for the customers in the middle of a fleet.
func requestsAmong(count int) []control.Request {
	var ids []string
	for n := range control.MaxIDs {
		ids = append(ids, numberedID(count/2+n))
	}
	return []control.Request{
		{Do: "list", After: numberedID(count / 2)}, {Do: "show", IDs: ids}, {Do: "admit", IDs: ids, Label: "basic"},
		{Do: "resume", IDs: ids}, {Do: "suspend", IDs: ids},
	}
}

func TestRequestsDoNotGrowWithTheFleet(t *testing.T) {
	const few, many = 250, 1000
	small, large := openCustomers(t, few), openCustomers(t, many)
	for i, q := range requestsAmong(few) {
		wantCalls, wantItems := small.invoke(q)
		// The jobs of a suspension read the table too, at any time.
		if calls, items := large.invoke(requestsAmong(many)[i]); calls != wantCalls || (items != wantItems && q.Do != "suspend") || calls == 0 {
			t.Errorf("%s among %d customers makes %d calls and reads %d items, want %d and %d as among %d", q.Do, many, calls, items, wantCalls, wantItems, few)
		}
	}
}

// Only forget may cost more among more customers. BenchmarkForget has customers who come and go.
func BenchmarkControl(b *testing.B) {
	for _, count := range []int{5_000, 50_000} {
		c := openCustomers(b, count)
		for _, q := range append([]control.Request{{Do: "forget", IDs: []string{numberedID(0)}}}, requestsAmong(count)...) {
			b.Run(fmt.Sprintf("%s/%d", q.Do, count), func(b *testing.B) {
				var calls, items int64
				for b.Loop() {
					calls, items = c.invoke(q)
				}
				b.ReportMetric(float64(calls), "calls/op")
				b.ReportMetric(float64(items), "queried-items/op")
			})
		}
	}
}
