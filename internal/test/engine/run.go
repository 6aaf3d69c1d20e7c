package engine

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// Options say what to run.
type Options struct {
	// World makes the world of one schedule.
	World func(*Engine) World
	// Start is the first seed, Seeds how many there are.
	Start, Seeds uint64
	// Workers is the number of schedules that run in parallel; 0 means one for each processor.
	Workers int
	// All continues after a failure.
	All bool
	// Mutation, if set, puts a fault into the relay's surroundings.
	Mutation *Mutation
	// Store is the kind of table; Mem if it is not set.
	Store Store
	// FunctionsOnly leaves out the schedules of the single process.
	FunctionsOnly bool
	// JumpsOnly leaves out the schedules in which nobody sets the clock, seven of eight.
	JumpsOnly bool
	// Serial keeps the front serial although the world calls [Engine.DispatchConcurrently]. It
	// exists for regression seeds, so a world may also turn off other features that are newer than
	// those seeds.
	Serial bool
}

// Report is the result of Run.
type Report struct {
	Schedules uint64
	Counts    Counts
	// Failure is the one with the lowest seed among those that were found, with its
	// trace.
	Failure *Failure
	// Failures lists every failure if Options.All is set, without traces.
	Failures []*Failure
	// Excuses says how many schedules have needed each exception; see Engine.Excuse.
	Excuses map[string]uint64
}

// Run runs the schedules until all are done or one has failed.
func Run(t *testing.T, o Options) Report {
	t.Helper()
	workers := o.Workers
	if workers == 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	var (
		next    atomic.Uint64
		stop    atomic.Bool
		mu      sync.Mutex
		rep     = Report{Excuses: map[string]uint64{}}
		running sync.WaitGroup
	)
	for range workers {
		running.Go(func() {
			for !stop.Load() {
				n := next.Add(1) - 1
				if n >= o.Seeds {
					return
				}
				if o.FunctionsOnly && drawPlan(o.Start+n).Mode != Functions {
					continue
				}
				if m := o.Mutation; (o.JumpsOnly || (m != nil && m.Jumps)) && !drawPlan(o.Start+n).Jumps {
					continue
				}
				e := runSchedule(t, o.Start+n, &o, nil)
				mu.Lock()
				rep.Schedules++
				rep.Counts.add(e.counts)
				for _, name := range e.excuses {
					rep.Excuses[name]++
				}
				if f := e.failure; f != nil {
					stop.Store(!o.All)
					rep.Failures = append(rep.Failures, f)
					if rep.Failure == nil || f.Seed < rep.Failure.Seed {
						rep.Failure = f
					}
				}
				mu.Unlock()
			}
		})
	}
	running.Wait()
	if f := rep.Failure; f != nil {
		var again *Failure
		f.Trace, again = Replay(t, f.Seed, o)
		if again == nil {
			f.Trace = append(f.Trace, "The same seed has not failed again: something in it is not decided by the seed.")
		}
	}
	return rep
}

// Replay runs one schedule again and returns its trace. The Failure is nil if all properties hold.
func Replay(t *testing.T, seed uint64, o Options) ([]string, *Failure) {
	tr := &trace{}
	e := runSchedule(t, seed, &o, tr)
	return append([]string{e.Plan.String()}, tr.lines...), e.failure
}

// runSchedule runs one schedule in a bubble of its own.
func runSchedule(t *testing.T, seed uint64, o *Options, tr *trace) (e *Engine) {
	defer func() { // add the seed to the panic that synctest raises for a blocked goroutine
		if p := recover(); p != nil {
			panic(fmt.Sprintf("seed %d: %v", seed, p))
		}
	}()
	synctest.Test(t, func(*testing.T) {
		e = newEngine(seed, o, tr)
		e.run()
	})
	if e.dir != "" {
		if err := os.RemoveAll(e.dir); err != nil {
			t.Errorf("failed to remove a table: %v", err)
		}
	}
	return e
}
