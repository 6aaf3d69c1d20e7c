package agentknock

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/table"
)

// tally counts the operations on a table. items counts the items in transactions.
type tally struct {
	reads, writes, transactions, items int
	// expiries counts the insertions and deletions that the transactions would cause in an index of
	// expiry times.
	expiries int
	expires  map[table.Key]int64
}

func (t *tally) around(s faulty.Step, do func() error) error {
	switch s.Call {
	case faulty.Get, faulty.Query:
		t.reads++
	case faulty.Write:
		t.writes++
	case faulty.Transact:
		t.countTransaction(s.Ops)
	}
	return do()
}

func (t *tally) countTransaction(ops []table.Op) {
	t.transactions++
	t.items += len(ops)
	for _, op := range ops {
		was, had := t.expires[op.Key]
		switch will := op.Expires.Add(time.Second - 1).Unix(); {
		case op.Action == table.Delete:
			t.expiries += boolToInt(had)
			delete(t.expires, op.Key)
		case !op.Expires.IsZero() && will != was:
			t.expiries += boolToInt(had) + 1
			t.expires[op.Key] = will
		}
	}
}

// runExchanges has a client go through whole exchanges, one every two seconds, with the default
// limits. It returns the work for one.
func runExchanges(t testing.TB, functions bool, more func() bool) map[string]float64 {
	c := newScenario(t, functions, &testExchange{})
	device, client := c.dial(c.device.path, c.device.token), c.dial(c.client.path, c.client.token)
	c.settle()
	c.conns[device].inbox = nil
	work := &tally{expires: map[table.Key]int64{}}
	c.around = func(next table.Table) table.Table { return &faulty.Table{Table: next, Around: work.around} }
	c.relay, c.knock = c.process()
	payload := `,"payload":"` + strings.Repeat("x", 254) + `"}`
	n, posts := 0, 0
	for ; more(); n++ {
		c.now = c.now.Add(2 * time.Second)
		ids := `","client_id":"` + c.exchanges[0].client + `","request_id":"` + simID(1, c.now) + `"`
		from := client
		to := device
		for _, k := range kinds {
			c.frame(from, `{"type":"message","kind":"`+string(k)+ids+payload)
			c.frame(to, `{"type":"ack","kind":"`+string(k)+ids+`}`)
			if !strings.Contains(c.last(from), peer.Receipt) {
				t.Fatalf("exchange %d: the sender of the %s gets %s, want a receipt last", n, k, c.conns[from].inbox)
			}
			from, to = to, from
		}
		for _, conn := range c.conns {
			posts += len(conn.inbox)
			conn.inbox = conn.inbox[:0]
		}
	}
	each := func(all int) float64 { return float64(all) / float64(n) }
	return map[string]float64{
		"reads": each(work.reads), "writes": each(work.writes), "transactions": each(work.transactions),
		"items": each(work.items), "expiries": each(work.expiries), "posts": each(posts),
	}
}

// The average number of table operations and posts for one exchange must stay within these budgets.
// The fractions come from a recount of the usage counters every 64 exchanges. Lambda needs more,
// because it keeps flow control and frame counts in the table, and rereads the device after a client's
// frame.
func TestWorkOfAnExchange(t *testing.T) {
	for functions, most := range map[bool]map[string]float64{
		false: {"reads": 27.2, "writes": 0.1, "transactions": 6, "items": 24, "expiries": 11, "posts": 9},
		true:  {"reads": 38.2, "writes": 8, "transactions": 6, "items": 24, "expiries": 11, "posts": 9},
	} {
		n := 0
		for what, each := range runExchanges(t, functions, func() bool { n++; return n <= 130 }) {
			if each > most[what] {
				t.Errorf("functions %v: an exchange takes %.2f %s, more than %v", functions, each, what, most[what])
			}
		}
	}
}

// BenchmarkExchange measures the core and the dialect over a table in memory.
func BenchmarkExchange(b *testing.B) {
	for _, mode := range []string{"binary", "functions"} {
		b.Run(mode, func(b *testing.B) {
			b.ReportAllocs()
			n := 0
			for what, each := range runExchanges(b, mode == "functions", func() bool { n++; return n <= b.N }) {
				b.ReportMetric(each, what+"/op")
			}
		})
	}
}
