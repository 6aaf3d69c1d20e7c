package main

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// With one processor a goroutine runs until it blocks, and with four several run at once. Each hides races that the
// other shows.
var processors = []int{1, 4}

const (
	// A few tests take most of a package's time. So after each run of all, the quick ones are repeated this often.
	quickRepeats = 20
	// leastTurn is the time that these repeats may take in a small package, whose run costs less than linking it.
	leastTurn = 5 * time.Second
)

type soak struct {
	goCommand string
	seed      func() int32 // of -shuffle
	tally     *tally
}

// turn is a package that waits for a worker.
type turn struct {
	pkg    string
	number int
}

// repeat lets the packages take turns until ctx ends, and waits for the turns that have begun. No package runs twice at
// once, which its tests need not expect.
func (s soak) repeat(ctx context.Context, packages []string, atOnce int) {
	waiting := make(chan turn, len(packages))
	for i, pkg := range packages {
		waiting <- turn{pkg, i} // so that neighbours begin with different processors
	}
	var workers sync.WaitGroup
	for range min(atOnce, len(packages)) {
		workers.Go(func() {
			for ctx.Err() == nil {
				t := <-waiting
				s.take(ctx, t)
				waiting <- turn{t.pkg, t.number + 1}
			}
		})
	}
	workers.Wait()
}

func (s soak) take(ctx context.Context, t turn) {
	run := goTest{pkg: t.pkg, processors: processors[t.number%len(processors)], count: 1, seed: s.seed()}
	all := run.execute(s.goCommand)
	s.tally.add(run, all)

	run.skip = slowTests(all.times, all.took)
	if all.crash != "" || len(run.skip) == len(all.times) || ctx.Err() != nil {
		return
	}
	run.count = quickRepeats
	run.seed = s.seed()
	s.tally.add(run, run.execute(s.goCommand))
}

// slowTests returns the tests to leave out, so that the repeats of the others take no longer than one run of all.
// That run took less than the sum of its tests, because many run in parallel.
func slowTests(times map[string]time.Duration, took time.Duration) []string {
	left := max(took, leastTurn) / quickRepeats
	tests := slices.SortedFunc(maps.Keys(times), func(a, b string) int {
		return cmp.Or(cmp.Compare(times[a], times[b]), cmp.Compare(a, b))
	})
	for len(tests) > 0 && times[tests[0]] <= left {
		left -= times[tests[0]]
		tests = tests[1:]
	}
	return tests
}
