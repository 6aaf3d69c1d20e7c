//go:build unix

package main

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"time"
)

// The order of the tests decides what a mutant costs, and which tests it meets below its cap.

// place is a test with a line, a function, a file, or all the code.
type place struct {
	test           uint64
	file, function string
	line           int
}

// record is what a test has done in a place. share grows with the mutants there that few other
// tests reach: then the test was probably written for that code.
type record struct{ kills, misses, share float64 }

// around are the places of a mutant, the widest first.
func around(test uint64, m *mutant) [4]place {
	return [...]place{{test, "", "", 0}, {test, m.file, "", 0}, {test, m.file, m.function, 0}, {test, m.file, m.function, m.line}}
}

func (h *hunt) note(test uint64, m *mutant, more record) {
	for _, p := range around(test, m) {
		r := h.records[p]
		h.records[p] = record{r.kills + more.kills, r.misses + more.misses, r.share + more.share}
	}
}

// learn notes a kill, and the tests that have missed that mutant. A miss of a living mutant says
// nothing about a test: perhaps none can kill it.
func (h *hunt) learn(m *mutant) {
	h.note(h.Verdicts[m.id].Killer, m, record{kills: 1})
	for _, id := range h.Verdicts[m.id].Passed {
		h.note(id, m, record{misses: 1})
	}
}

// recall notes what the cache knows of a mutant.
func (h *hunt) recall(m *mutant) {
	if h.killer(m) != nil {
		h.learn(m)
	}
	for _, t := range h.reaching[m.id] {
		h.note(t.id, m, record{share: 1 / float64(len(h.reaching[m.id]))})
	}
}

// promise weighs the chance that a test kills a mutant against its cost. The rate of its kills in
// one place is the first guess for the next narrower one.
func (h *hunt) promise(t *test, m *mutant) float64 {
	chance, share := 0.3, 0.0
	for _, p := range around(t.id, m) {
		r := h.records[p]
		chance, share = (r.kills+4*chance)/(r.kills+r.misses+4), share/8+r.share
	}
	b := h.Baselines[t.id]
	focus := math.Sqrt(share / float64(len(b.Reaches)))
	return focus * (chance + 0.1) / (b.Cost + b.Idle/4).Seconds()
}

// untried are the tests that reach a mutant and have not met it.
func (h *hunt) untried(m *mutant) []*test {
	passed := h.Verdicts[m.id].Passed
	return slices.DeleteFunc(slices.Clone(h.reaching[m.id]), func(t *test) bool { return slices.Contains(passed, t.id) })
}

// next are the most promising tests for a mutant, which cost about depth together.
func (h *hunt) next(m *mutant, depth time.Duration, names *regexp.Regexp) []*test {
	tests := slices.DeleteFunc(h.untried(m), func(t *test) bool { return !names.MatchString(t.name) })
	promises := map[*test]float64{}
	for _, t := range tests {
		promises[t] = h.promise(t, m)
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(promises[b], promises[a]) })
	for i, t := range tests {
		if depth -= h.Baselines[t.id].Cost; depth <= 0 {
			return tests[:i+1]
		}
	}
	return tests
}
