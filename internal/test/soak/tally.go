package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
)

// subject is what has a rate of failure: a test with a number of processors. Without a test, it is the calls of go test.
type subject struct {
	pkg, test  string
	processors int
}

type record struct {
	runs, failures int
	first          goTest // the call with the first failure
}

// tally counts runs and failures. It prints the output of a subject's first failure at once, so that an interrupted soak
// has shown it too.
type tally struct {
	mu      sync.Mutex
	out     io.Writer
	records map[subject]record
}

func newTally(out io.Writer) *tally { return &tally{out: out, records: map[subject]record{}} }

func (t *tally) add(call goTest, r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range append(r.ended, ending{failed: r.crash != "", output: r.crash}) {
		s := subject{call.pkg, e.test, call.processors}
		rec := t.records[s]
		rec.runs++
		if e.failed {
			rec.failures++
			if rec.failures == 1 {
				rec.first = call
				fmt.Fprintf(t.out, "\n%s\n%s", call, e.output)
			}
		}
		t.records[s] = rec
	}
}

// report prints the failures, and reports whether each of the packages has run a test, and all have passed.
func (t *tally) report(packages []string) bool {
	var failed []subject
	var runs int
	untested := slices.Clone(packages)
	for s, rec := range t.records {
		if rec.failures > 0 {
			failed = append(failed, s)
		}
		if s.test != "" {
			runs += rec.runs
			untested = slices.DeleteFunc(untested, func(pkg string) bool { return pkg == s.pkg })
		}
	}
	slices.SortFunc(failed, func(a, b subject) int {
		return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test), cmp.Compare(a.processors, b.processors))
	})
	for _, s := range failed {
		rec := t.records[s]
		again := rec.first
		if s.test != "" {
			again.only = s.test
			again.skip = nil
			again.count = 3 * rec.runs / rec.failures // which fails at least once in 19 of 20 calls, at that rate
		}
		fmt.Fprintf(t.out, "\nFAIL %s %s: %d of %d runs\n    %s\n", s.pkg, cmp.Or(s.test, "outside a test"), rec.failures, rec.runs, again)
	}
	if len(untested) > 0 {
		fmt.Fprintf(t.out, "\nFAIL: these packages have run no test. The time may be too short for them.\n    %s\n", strings.Join(untested, " "))
	}
	fmt.Fprintf(t.out, "\n%d runs of tests and subtests in %d packages, %d kinds of failure\n", runs, len(packages)-len(untested), len(failed))
	return len(failed) == 0 && len(untested) == 0
}
