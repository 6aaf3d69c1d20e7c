package explore

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	aelos "blindpost/internal/test/aelos/sim"
	agentknock "blindpost/internal/test/agentknock/sim"
	"blindpost/internal/test/engine"
	"blindpost/internal/test/reach"
	skald "blindpost/internal/test/skald/sim"
)

// These tests run every order of events in a few tiny scenarios ("worlds"), up to a bound on how often a
// handler is interrupted. The flag -form selects how much is searched.

var (
	form  = flag.String("form", "least", "least, short or long (make explore)")
	limit = flag.Duration("time", time.Minute, "for all worlds of the long form")
	most  = flag.Int("schedules", 0, "for each world and mode of the long form; 0: as many as the time allows")
	only  = flag.String("world", "", "the only world to search")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the garbage of a schedule is short-lived
	debug.SetMemoryLimit(3 << 30)
	os.Exit(m.Run())
}

var modes = []engine.Mode{engine.OneProcess, engine.Functions}

// boundsByCost lists the search bounds, roughly from the cheapest to the most expensive.
var boundsByCost = []engine.Bound{
	{Preemptions: 1, Fault: true, Narrow: true},
	{Preemptions: 0},
	{Preemptions: 1},
	{Preemptions: 0, Fault: true},
	{Preemptions: 2},
	{Preemptions: 3},
	{Preemptions: 1, Fault: true},
	{Preemptions: 2, Fault: true},
	{Preemptions: 3, Fault: true},
}

// requiredBounds says how many of boundsByCost each world must complete in the forms without a time limit.
var requiredBounds = map[string]map[string]int{
	"least": {"pairing": 1},
	"short": {"pairing": 2, "revocation": 2, "mailbox": 1, "takeover": 1, "exchange": 1},
}

func never() bool { return false }

// eachWorld runs a test for each world of the form, the smallest first, and both modes side by
// side. left counts this world and those after it.
func eachWorld(t *testing.T, test func(t *testing.T, s engine.Search, left int)) {
	worlds := slices.DeleteFunc(slices.Concat(skald.Small(), aelos.Small(), agentknock.Small()), func(w engine.Small) bool {
		return (*only != "" && w.Name != *only) || (*form != "long" && requiredBounds[*form][w.Name] == 0)
	})
	if len(worlds) == 0 {
		t.Fatalf("the form %q has no world %q", *form, *only)
	}
	for _, mode := range modes {
		t.Run(mode.String(), func(t *testing.T) {
			t.Parallel()
			for i, w := range worlds {
				t.Run(w.Name, func(t *testing.T) { test(t, engine.Search{World: w, Mode: mode}, len(worlds)-i) })
			}
		})
	}
}

// complete searches within a bound, and fails the test if a property does not hold.
func complete(t *testing.T, s *engine.Search, b engine.Bound, stop func() bool) bool {
	t.Helper()
	done := s.Complete(t, b, stop)
	if f := s.Failure; f != nil {
		t.Fatalf("%s\n%v, schedule %d: %s: %s", strings.Join(f.Trace, "\n"), b, s.Schedules, f.Property, f.Detail)
	}
	return done
}

func figures(s *engine.Search) string {
	all, final := s.States()
	return fmt.Sprintf("%d schedules (%d cut), %d moves commuted, %d states (%d final)", s.Schedules, s.Cut, s.Commuted, len(all), len(final))
}

func TestSmallWorlds(t *testing.T) {
	reach.Count(t, "search", func() uint64 {
		var schedules atomic.Uint64
		t.Run(*form, func(t *testing.T) { searchAllWorlds(t, &schedules) })
		return schedules.Load()
	})
}

// searchAllWorlds searches each world with wider and wider bounds.
func searchAllWorlds(t *testing.T, schedules *atomic.Uint64) {
	end := time.Now().Add(*limit)
	eachWorld(t, func(t *testing.T, s engine.Search, left int) {
		defer func() { schedules.Add(uint64(s.Schedules)) }()
		bounds := boundsByCost[:requiredBounds[*form][s.World.Name]]
		stop := never
		if *form == "long" { // a world leaves the time that it does not need to the others
			own := time.Now().Add(time.Until(end) / time.Duration(left))
			bounds = boundsByCost
			stop = func() bool { return time.Now().After(own) || s.Schedules == *most }
		}
		for i, b := range bounds {
			if !complete(t, &s, b, stop) {
				t.Logf("%s, %v: NOT complete for %v: %s", s.World.Name, s.Mode, b, figures(&s))
				if i == 0 {
					t.Error("the time was too short for any bound")
				}
				return
			}
			t.Logf("%s, %v: complete for %v: %s", s.World.Name, s.Mode, b, figures(&s))
		}
	})
}

// The search saves work by two reductions: it stops at a known state (the "cut"), and skips one order of moves
// that commute. It must reach the same states, and the same final ones, with and without them.
func TestReductions(t *testing.T) {
	eachWorld(t, func(t *testing.T, s engine.Search, _ int) {
		s.NoFinish = true
		compare := func(b engine.Bound, noCut bool) (reduced engine.Search) {
			reduced = s
			plain := s
			plain.NoCut = noCut
			plain.NoCommute = true
			complete(t, &reduced, b, never)
			complete(t, &plain, b, never)
			t.Logf("%s, %v, %v:\nwith:    %s\nwithout: %s", s.World.Name, s.Mode, b, figures(&reduced), figures(&plain))
			all, final := reduced.States()
			wantAll, wantFinal := plain.States()
			if !slices.Equal(all, wantAll) || !slices.Equal(final, wantFinal) {
				t.Error("the reductions change which states are reached")
			}
			if reduced.Cut == 0 || len(final) < 2 {
				t.Errorf("the search cut %d schedules and reached %d final states, want at least 1 and 2", reduced.Cut, len(final))
			}
			return reduced
		}
		name := s.World.Name
		long := *form == "long"
		if long || (name != "exchange" && name != "mailbox") {
			compare(boundsByCost[0], true)
		}
		if long && name != "exchange" {
			compare(engine.Bound{Preemptions: 2, Narrow: true}, true)
		}
		// Few moves commute within a narrow bound. A wider one needs the cut on both sides.
		if name == "pairing" && *form != "least" && s.Mode == engine.Functions {
			b := engine.Bound{Preemptions: 1}
			if long {
				b.Preemptions = 2
			}
			if compare(b, false).Commuted == 0 {
				t.Error("Search.Commuted = 0, want some moves to be skipped")
			}
		}
	})
}
