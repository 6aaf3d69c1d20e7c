package core

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// paced is a core in Lambda mode, for a synctest bubble. Each table operation and each call to the
// front takes time. A look is one visit of the sweeper to a group.
type paced struct {
	Core
	items *mem.Table
	each  time.Duration

	mu    sync.Mutex
	looks map[string][]time.Time
	atOne int // looks in progress
	most  int
}

func (p *paced) delay(s faulty.Step, do func() error) error {
	if s.Call != faulty.Transact {
		time.Sleep(p.each)
	}
	return do()
}

type pacedFront struct {
	gateway.Front
	p *paced
}

func (f pacedFront) Stat(context.Context, gateway.Conn) (gateway.Stat, error) {
	time.Sleep(f.p.each)
	return gateway.Stat{}, nil
}

type pacedDialect struct {
	Dialect
	p *paced
}

func (pacedDialect) Name() string { return "paced" }

func (pacedDialect) Features() Features { return Features{} }

func (d pacedDialect) SweepGroup(ctx context.Context, group string) (time.Time, error) {
	p := d.p
	p.mu.Lock()
	p.looks[group] = append(p.looks[group], time.Now())
	p.atOne++
	p.most = max(p.most, p.atOne)
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.atOne--
	}()
	return p.Groups.SweepMembers(ctx, group, 7*24*time.Hour)
}

// newPaced makes n households with three connected members each.
func newPaced(t *testing.T, n, atOnce int) *paced {
	p := &paced{items: mem.New(time.Now), looks: make(map[string][]time.Time)}
	p.Core = New(&Env{
		Table: &faulty.Table{Table: p.items, Around: p.delay}, Front: pacedFront{p: p}, Log: slog.New(slog.DiscardHandler), Now: time.Now, Entropy: rand.Reader,
		NewID: rand.Text, Distributed: true, Locks: 1,
	}, Options{SweepAtOnce: atOnce})
	p.Protocols.Add(pacedDialect{p: p})
	for i := range n {
		group := fmt.Sprintf("paced/%d", i)
		ops := []table.Op{p.Members.RootOp(group, "g", "agent")}
		for _, key := range []string{"agent", "phone", "tablet"} {
			op := p.Members.CreateOp(group, key, NewMember{Generation: "g"})
			op.Set[attrConn] = table.String(fmt.Sprintf("%s-%d@https://front.example", key, i))
			ops = append(ops, op)
		}
		for _, op := range ops {
			if _, err := p.items.Write(t.Context(), op); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.Runtime.prepareJoin(t.Context(), &Conn{}, &Member{Group: group}, table.Attrs{}); err != nil {
			t.Fatal(err)
		}
	}
	p.each = 6 * time.Millisecond // a look then takes some 66 ms
	return p
}

// run sweeps every minute, as the clock of AWS does, for some time. A sweep that is late
// does not stop the next.
func (p *paced) run(t *testing.T, total time.Duration) {
	var sweeps sync.WaitGroup
	for end := time.Now().Add(total); time.Now().Before(end); time.Sleep(time.Minute) {
		sweeps.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := p.Groups.Sweep(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	sweeps.Wait()
}

// A sequential sweep could handle at most 27,000 connected households: at 66 ms each they take half
// an hour. Every one is swept in each half hour, and the load is spread evenly.
func TestAllHouseholdsAreLookedAtInTheirHalfHour(t *testing.T) {
	shortform.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		const households = 27_000
		p := newPaced(t, households, 16)
		begin := time.Now()
		p.run(t, time.Hour)
		end := time.Now()
		minutes := map[int]int{}
		for i := range households {
			looks := append(p.looks[fmt.Sprintf("paced/%d", i)], end)
			last := begin
			for _, at := range looks {
				if at.Sub(last) > livenessEvery+2*time.Minute {
					t.Fatalf("household %d: not looked at for %v", i, at.Sub(last))
				}
				last = at
				if !at.Equal(end) {
					minutes[int(at.Sub(begin)/time.Minute)]++
				}
			}
		}
		busiest := 0
		for _, n := range minutes {
			busiest = max(busiest, n)
		}
		t.Logf("at most %d looks in a minute, %d at a time", busiest, p.most)
		if want := households / 30 * 5 / 4; busiest > want {
			t.Errorf("%d looks in one minute, want at most %d", busiest, want)
		}
		if p.most > 16 {
			t.Errorf("%d looks at a time; want at most 16", p.most)
		}
	})
}

// After an outage everything is due at once. A sweep stops when its time is over, without
// an error, and the next one goes on there.
func TestSweepGoesOnWhereTheLastHasStopped(t *testing.T) {
	shortform.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		const households = 14_000
		p := newPaced(t, households, 16)
		time.Sleep(2 * livenessEvery)
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := p.Groups.Sweep(ctx); err != nil {
			t.Fatal(err)
		}
		first := len(p.looks)
		if took := time.Since(begin); took > time.Minute-sweepReserve+time.Second || first < 10_000 || first == households {
			t.Fatalf("the first sweep has taken %v and looked at %d; want it to stop in time, after at least 10000 but not all", took, first)
		}
		if err := p.Groups.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(p.looks) != households {
			t.Errorf("%d of %d households were looked at", len(p.looks), households)
		}
		again := -households // counts second visits, to groups that became due again meanwhile
		for _, looks := range p.looks {
			again += len(looks)
		}
		if again > households/15 {
			t.Errorf("%d households were looked at twice; want at most %d", again, households/15)
		}
	})
}
