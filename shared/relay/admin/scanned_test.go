package admin

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// scanPage is how much DynamoDB returns for one request of a scan.
const scanPage = 1 << 20

// hosted is a relay over a table that counts the requests which DynamoDB would get.
type hosted struct {
	*Admin
	items           *mem.Table
	reads, scanning int
}

// newHosted stores households of a computer and a phone, for which one message of this size waits.
func newHosted(tb testing.TB, households, messageSize int) *hosted {
	tb.Helper()
	now := time.Now()
	clock := func() time.Time { return now }
	over := func(t table.Table) (*relay.Relay, error) {
		r := relay.New(relay.Options{
			Table: t, Now: clock, Random: rand.Reader, NewID: rand.Text,
			Log: slog.New(slog.DiscardHandler), Limits: core.LimitsFrom(settings.Defaults()),
		})
		r.Use(skald.New(r, skald.Options{}))
		r.Use(agentknock.New(r, agentknock.Options{}))
		return r, nil
	}
	h := &hosted{items: mem.New(clock)}
	r, _ := over(&faulty.Table{Table: h.items, Around: func(_ faulty.Step, do func() error) error {
		h.reads++
		return do()
	}})
	h.Admin = New(Options{Core: r, Groups: h.scan, Snapshot: h.scan, CoreOver: over})
	must := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
	}
	ctx := tb.Context()
	body := table.Attrs{"f": table.Bytes(make([]byte, messageSize)), "at": table.Number(now.UnixMilli())}
	for i := range households {
		key := fmt.Sprintf("%064x", i)
		id := "skald/" + key
		must(r.Admission.Admit(ctx, id, fmt.Sprint("customer ", i)))
		phone := r.Members.CreateOp(id, "phone", core.NewMember{Generation: "g", Role: "client"})
		phone.Set["n"] = table.Number(1) // the mailbox's count
		must(h.items.Transact(ctx, []table.Op{
			r.Members.CreateOp(id, key, core.NewMember{Generation: "g", Role: "agent"}), r.Members.RootOp(id, "g", key), phone,
		}))
		m, err := r.Members.Get(ctx, id, "phone")
		must(err)
		must(h.items.Transact(ctx, []table.Op{
			{Action: table.Put, Key: table.Key{Partition: "l/" + m.MailboxID, Sort: "0000000000000001"}, Set: body},
			{Action: table.Put, Key: core.GroupItem(id, "alarm/backup"), Set: body},
			{Action: table.Put, Key: table.Key{Partition: "ak/" + key + "/g", Sort: "p/exchange/request"}, Set: body},
		}))
	}
	h.reads = 0
	return h
}

func (h *hosted) scan(ctx context.Context, visit func(table.Item) error) error {
	h.scanning++
	size := 0
	return h.items.Scan(ctx, func(it table.Item) error {
		if size >= scanPage {
			h.scanning++
			size = 0
		}
		size += table.Size(it.Key, it.Attrs)
		return visit(it)
	})
}

func (h *hosted) scanned(tb testing.TB) *Admin {
	tb.Helper()
	a, err := h.Scanned(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return a
}

// Every scenario of the protocols also ends with a comparison of the two ways, in package bubble.
func TestScannedListsTheSameWithOneScanAndNoReadForEachGroup(t *testing.T) {
	var reads []int
	for _, households := range []int{10, 100} {
		h := newHosted(t, households, 100)
		answers := func(a *Admin) []any {
			groups, listErr := a.List(t.Context())
			if len(groups) != households || groups[0].WaitingBytes != 100 {
				t.Fatalf("List = %+v, %v, want %d groups, each with 100 bytes", groups, listErr, households)
			}
			admitted, admittedErr := a.Admitted(t.Context())
			overview, overviewErr := a.Overview(t.Context())
			return []any{groups, listErr, admitted, admittedErr, overview, overviewErr}
		}
		got := answers(h.scanned(t))
		if h.scanning != 1 {
			t.Errorf("%d households took %d requests to scan, want 1", households, h.scanning)
		}
		reads = append(reads, h.reads)
		if want := answers(h.Admin); !reflect.DeepEqual(got, want) {
			t.Errorf("the answers from a scan are\n%+v\nwant\n%+v", got, want)
		}
	}
	if reads[0] != reads[1] || reads[0] > 1 {
		t.Errorf("10 and 100 households took %v reads, want the same number, and at most 1", reads)
	}
}

func TestScannedKeepsNoBody(t *testing.T) {
	const households = 50
	h := newHosted(t, households, 64<<10)
	if each := keptByScan(t, h) / households; each > 8<<10 {
		t.Errorf("a scan keeps %d bytes for a household with three bodies of 64 KiB, want at most 8 KiB", each)
	}
}

// keptByScan returns how many bytes of the heap the result of a scan holds.
func keptByScan(tb testing.TB, h *hosted) int64 {
	inUse := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := inUse()
	a := h.scanned(tb)
	defer runtime.KeepAlive(a)
	return inUse() - before
}

func BenchmarkList(b *testing.B) {
	for _, households := range []int{1000, 10000} {
		h := newHosted(b, households, 300)
		for _, way := range []string{"reads", "scan"} {
			b.Run(fmt.Sprintf("%s/%d", way, households), func(b *testing.B) {
				h.reads = 0
				h.scanning = 0
				for b.Loop() {
					a := h.Admin
					if way == "scan" {
						a = h.scanned(b)
					}
					if _, err := a.List(b.Context()); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(h.reads+h.scanning)/float64(b.N), "requests/op")
				if way == "scan" {
					b.ReportMetric(float64(keptByScan(b, h))/float64(households), "kept-B/household")
				}
			})
		}
	}
}
