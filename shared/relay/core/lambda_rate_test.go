package core

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
)

var errInjected = errors.New("injected fault")

// loseNextAnswer makes the next write take effect and report a failure.
func loseNextAnswer(tbl *faulty.Table) {
	tbl.Around = func(s faulty.Step, do func() error) error {
		err := do()
		if s.IsRead() {
			return err
		}
		tbl.Around = nil
		return errInjected
	}
}

// countingDialect counts each frame against a budget, and then fails if failsNext is set.
type countingDialect struct {
	Dialect
	take      func(context.Context, *Conn) (bool, error)
	failsNext bool
	refused   int
}

func (*countingDialect) Name() string { return "d" }

func (*countingDialect) Features() Features { return Features{} }

func (d *countingDialect) Frame(ctx context.Context, c *Conn, _ gateway.FrameEvent) (gateway.FrameResult, error) {
	ok, err := d.take(ctx, c)
	if err == nil && !ok {
		d.refused++
	}
	if d.failsNext {
		d.failsNext = false
		err = errInjected
	}
	return gateway.FrameResult{}, err
}

// A process has counted some messages in an earlier minute, and has never saved them.
func TestUnsavedCountEndsWithItsMinute(t *testing.T) {
	const limit = 60
	at := noon
	now := func() time.Time { return at }
	tbl := connTable(t, now)
	first, _ := counter(t, tbl, limit, now)
	second, _ := counter(t, tbl, limit, now)
	for range saveEvery / 2 {
		first()
	}
	at = at.Add(5 * rate.Length)
	for range saveEvery {
		second()
	}
	passed := saveEvery
	for first() {
		passed++
	}
	same(t, "messages that pass", passed, limit)
}

// A record is saved outside of a frame, as by a job. The write takes effect, and its answer is lost.
func TestUnsavedCountIsNotAddedTwiceAfterALostAnswer(t *testing.T) {
	const limit, before = 60, saveEvery / 2
	now := func() time.Time { return noon }
	tbl := connTable(t, now)
	take, conns := counter(t, tbl, limit, now)
	for range before {
		take()
	}
	c, err := conns.Load(t.Context(), "conn")
	if err != nil {
		t.Fatal(err)
	}
	loseNextAnswer(tbl)
	if err := conns.Save(t.Context(), c); !errors.Is(err, errInjected) {
		t.Fatalf("Save = %v, want %v", err, errInjected)
	}
	passed := before
	for take() {
		passed++
	}
	same(t, "messages that pass", passed, limit)
}

// The sender uses its whole limit in bursts, and never more in any 60 seconds. Its frames move between processes.
func TestSenderWithinItsLimitIsNeverRefused(t *testing.T) {
	budgets := map[string]func(*Conns, context.Context, *Conn) (bool, error){
		"messages":       (*Conns).TakeMessage,
		"control frames": (*Conns).TakeControl,
	}
	for name, take := range budgets {
		for _, faults := range []string{"no fault", "lost answers", "failing handlers"} {
			t.Run(name+", "+faults, func(t *testing.T) {
				for seed := range uint64(10) {
					if refused := refusedOfFullRate(t, take, faults, seed); refused > 0 {
						t.Errorf("seed %d: %d frames are refused, want none", seed, refused)
					}
				}
			})
		}
	}
}

func refusedOfFullRate(t *testing.T, take func(*Conns, context.Context, *Conn) (bool, error), faults string, seed uint64) int {
	const limit, frames = 60, 600
	random := rand.New(rand.NewPCG(seed, 0))
	at := noon
	now := func() time.Time { return at }
	tbl := connTable(t, now)
	var process Core
	dialect := &countingDialect{take: func(ctx context.Context, c *Conn) (bool, error) { return take(process.Conns, ctx, c) }}
	var processes []Core
	for range 4 {
		p := bare(&Env{Table: tbl, Distributed: true, Now: now}, Limits{MessagesPerMinute: limit, ControlPerMinute: limit})
		p.Protocols.Add(dialect)
		processes = append(processes, p)
	}
	process = processes[0]

	var sent []time.Time
	for n := range frames {
		if random.IntN(30) == 0 {
			at = at.Add(time.Duration(random.IntN(90)) * time.Second)
		}
		if n >= limit && at.Sub(sent[n-limit]) < rate.Length {
			at = sent[n-limit].Add(rate.Length)
		}
		sent = append(sent, at)
		for {
			if random.IntN(5) == 0 {
				process = processes[random.IntN(len(processes))]
			}
			isFaulty := random.IntN(10) == 0
			tbl.Around = nil
			if isFaulty && faults == "lost answers" {
				loseNextAnswer(tbl)
			}
			dialect.failsNext = isFaulty && faults == "failing handlers"
			_, err := process.Sessions.Frame(t.Context(), gateway.FrameEvent{Conn: "conn", ID: strconv.Itoa(n)})
			if err == nil {
				break
			}
			if !errors.Is(err, errInjected) {
				t.Fatal(err)
			}
		}
	}
	return dialect.refused
}

// Handlers fail so often that the process never has enough unsaved frames for a write between two failures.
func TestFailingHandlersDoNotLiftTheLimit(t *testing.T) {
	const limit = 60
	now := func() time.Time { return noon }
	process := bare(&Env{Table: connTable(t, now), Distributed: true, Now: now}, Limits{MessagesPerMinute: limit})
	dialect := &countingDialect{take: process.Conns.TakeMessage}
	process.Protocols.Add(dialect)

	passed := 0
	for n := range 3 * limit {
		frame := gateway.FrameEvent{Conn: "conn", ID: strconv.Itoa(n)}
		if n%(saveEvery/2) == 0 {
			dialect.failsNext = true
			if _, err := process.Sessions.Frame(t.Context(), frame); !errors.Is(err, errInjected) {
				t.Fatalf("Frame = %v, want %v", err, errInjected)
			}
		}
		if _, err := process.Sessions.Frame(t.Context(), frame); err != nil {
			t.Fatal(err)
		}
		if dialect.refused == 0 {
			passed++
		}
	}
	same(t, "messages that pass", passed, limit)
}

func TestUnsavedCountsBeginWithTheirWindow(t *testing.T) {
	now := noon
	state := newLambdaConns(&Env{Now: func() time.Time { return now }})
	counted := &Conn{ID: "c"}
	read := &Conn{ID: "c"}
	state.take(counted, controlBudget, batchFrom)
	now = now.Add(time.Hour)
	state.take(counted, controlBudget, batchFrom)
	state.restore(read)
	same(t, "control frames", read.windows[controlBudget].N, 1)
}
