package engine

import (
	"maps"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/reach"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
)

// Suite provides the standard tests of a World, the simulated peers and model of one protocol. A schedule is
// one run from one seed, a mutation is a deliberate bug, and an excuse is a tolerated known limit.
type Suite struct {
	World func(*Engine) World
	// Dialect is the name that `make sim` knows the world by.
	Dialect string
	// Seeds is how many schedules a plain `go test` runs. File is how many run over the database
	// file, and Again how many run twice to check determinism.
	Seeds, File, Again uint64
	// Kept are regression seeds: each has failed once, and every test run repeats them.
	Kept []uint64
	// Mutations have to be found within Budget schedules each.
	Mutations []Mutation
	Budget    uint64
	// Excuses bound, in permille, how many of the usual schedules may need each; see Engine.Excuse.
	Excuses map[string]int
}

// Main runs the tests of a world.
func Main(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400) // the garbage of a schedule is small and short-lived
	}
	runtime.MemProfileRate = 0 // -memprofilerate turns it on again
	m.Run()
}

// Stores are the kinds of tables that TABLE names.
var Stores = map[string]func(*testing.T) Store{
	"":     func(*testing.T) Store { return Mem() },
	"mem":  func(*testing.T) Store { return Mem() },
	"bolt": func(*testing.T) Store { return Bolt() },
}

// Simulate runs the schedules from [seeds.First] on and shows the first that fails.
// `make sim` says which in the environment: SEED=n runs one and prints what happens in
// it, START and SEEDS run many, TABLE=bolt runs them over the database file, and SURVEY=1
// goes on after a failure and lists all kinds. JUMPS=1 runs only the seeds that set the
// clock, which is where most rare failures were. SERIAL=1 sets Options.Serial.
func (s Suite) Simulate(t *testing.T) {
	name := os.Getenv("TABLE")
	open := Stores[name]
	if open == nil {
		t.Fatalf("there is no table %q here (dynamo needs -tags aws, and is for skald)", name)
	}
	o := Options{World: s.World, Seeds: seeds.Env("SEEDS", shortform.Seeds(s.Seeds/slowdown)), Store: open(t), Serial: os.Getenv("SERIAL") != ""}
	if seed := seeds.Env("SEED", 0); seed != 0 {
		lines, f := Replay(t, seed, o)
		t.Logf("seed %d\n%s", seed, strings.Join(lines, "\n"))
		if f != nil {
			t.Fatal(f)
		}
		return
	}
	o.All = os.Getenv("SURVEY") != ""
	o.JumpsOnly = os.Getenv("JUMPS") != ""
	s.Hold(t, o)
}

// HoldOverFile runs schedules over the database file, which is closed and opened again at
// every crash of the process.
func (s Suite) HoldOverFile(t *testing.T) {
	s.Hold(t, Options{World: s.World, Seeds: s.File / slowdown, Store: Bolt()})
}

// Hold runs the schedules from [seeds.First] on and shows the first that fails.
func (s Suite) Hold(t *testing.T, o Options) {
	t.Helper()
	o.Start = seeds.First(t)
	began := time.Now()
	var rep Report
	reach.Count(t, s.Dialect, func() uint64 { rep = Run(t, o); return rep.Schedules })
	took := time.Since(began)
	t.Logf("%d schedules over %s in %v (%.0f a second): %+v", rep.Schedules, o.Store.Name, took.Round(time.Millisecond),
		float64(rep.Schedules)/took.Seconds(), rep.Counts)
	if len(rep.Excuses) > 0 {
		t.Logf("schedules with excuses: %v", rep.Excuses)
	}
	// Other schedules have more faults, and so more excuses.
	if usual := o.Start < Harsh && !o.JumpsOnly && !o.FunctionsOnly; usual && rep.Failure == nil {
		if err := rep.CheckExcuses(s.Excuses); err != nil {
			t.Error(err)
		}
	}
	if o.All {
		survey(t, rep)
	}
	if f := rep.Failure; f != nil {
		t.Fatalf("%s\n%v\nReplay it with: make sim DIALECT=%s SEED=%d", strings.Join(f.Trace, "\n"), f, s.Dialect, f.Seed)
	}
}

// detail matches the names and numbers in which two failures of the same kind differ.
var detail = regexp.MustCompile(`\b[tcm]\d+(\([^)]*\))?|(agent|phone|boat|viewer)\d[a-z]?|[0-9a-f]*\d[0-9a-f]*`)

// survey lists the kinds of failures, each with its shortest schedule.
func survey(t *testing.T, rep Report) {
	t.Helper()
	type kind struct {
		n    int
		best *Failure
	}
	kinds := map[string]*kind{}
	for _, f := range rep.Failures {
		key := drawPlan(f.Seed).Mode.String() + f.Property + detail.ReplaceAllString(f.Detail, "_")
		k := kinds[key]
		if k == nil {
			k = &kind{best: f}
			kinds[key] = k
		}
		k.n++
		if f.Step < k.best.Step {
			k.best = f
		}
	}
	for _, k := range slices.SortedFunc(maps.Values(kinds), func(a, b *kind) int { return b.n - a.n }) {
		t.Logf("%5d times %v", k.n, k.best)
	}
	t.Logf("%d failures of %d kinds", len(rep.Failures), len(kinds))
}

// Keep runs the regression seeds. Some have failed on a serial front, so each runs with and without
// Options.Serial.
func (s Suite) Keep(t *testing.T) {
	for _, seed := range s.Kept {
		for _, serial := range []bool{false, true} {
			if lines, f := Replay(t, seed, Options{World: s.World, Serial: serial}); f != nil {
				t.Errorf("%s\n%v (serial front: %t)", strings.Join(lines, "\n"), f, serial)
			}
		}
	}
}

// Find checks that a fixed range of seeds detects each mutation. The variable MUTATION selects one
// mutation, searches from the seed START, and prints the failing trace.
func (s Suite) Find(t *testing.T) {
	only := os.Getenv("MUTATION")
	start := uint64(1)
	if only != "" {
		start = seeds.Env("START", start)
	}
	for _, m := range s.Mutations {
		if only != "" && only != m.Name {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			began := time.Now()
			o := Options{World: s.World, Start: start, Seeds: s.Budget, Mutation: &m}
			if m.Harsh {
				o.Start = Harsh + start
				o.FunctionsOnly = true
			}
			rep := Run(t, o)
			if rep.Failure == nil {
				t.Fatalf("not found in %d schedules: %s", rep.Schedules, m.What)
			}
			t.Logf("%4d schedules, %v: %v", rep.Schedules, time.Since(began).Round(time.Millisecond), rep.Failure)
			if only != "" {
				t.Log(strings.Join(rep.Failure.Trace, "\n"))
			}
		})
	}
}
