//go:build unix

package main

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"time"
)

// This file ranks the tests for a mutant, a small change of the code. A test kills the mutant if it
// fails, and misses it if it passes. Running likely killers first saves time.

// place pairs a test with a scope: a line, a function, a file or all the code.
type place struct {
	test           uint64
	file, function string
	line           int
}

// record holds a test's results for the mutants in one scope. share adds 1/n for each mutant that it
// is one of n tests to reach, so a high share suggests that the test was written for that code.
type record struct{ kills, misses, share float64 }

// around are the places of a mutant, the widest first.
func around(test uint64, m *mutant) [4]place {
	return [...]place{{test, "", "", 0}, {test, m.file, "", 0}, {test, m.file, m.function, 0}, {test, m.file, m.function, m.line}}
}

func (h *campaign) note(test uint64, m *mutant, more record) {
	for _, p := range around(test, m) {
		r := h.records[p]
		h.records[p] = record{r.kills + more.kills, r.misses + more.misses, r.share + more.share}
	}
}

// learn notes a kill, and the tests that have missed that mutant. A miss of a living mutant says
// nothing about a test: perhaps none can kill it.
func (h *campaign) learn(m *mutant) {
	h.note(h.Verdicts[m.id].Killer, m, record{kills: 1})
	for _, id := range h.Verdicts[m.id].Passed {
		h.note(id, m, record{misses: 1})
	}
}

// recall notes what the cache knows of a mutant.
func (h *campaign) recall(m *mutant) {
	if h.killer(m) != nil {
		h.learn(m)
	}
	for _, t := range h.reaching[m.id] {
		h.note(t.id, m, record{share: 1 / float64(len(h.reaching[m.id]))})
	}
}

// priority weighs the chance that a test kills a mutant against the test's cost. Its kill rate in one
// scope is the prior for the next narrower one, with the weight of four observations. focus favours
// tests that reach little other code. The constants are heuristic.
func (h *campaign) priority(t *test, m *mutant) float64 {
	chance := 0.3
	share := 0.0
	for _, p := range around(t.id, m) {
		r := h.records[p]
		chance = (r.kills + 4*chance) / (r.kills + r.misses + 4)
		share = share/8 + r.share
	}
	b := h.Baselines[t.id]
	focus := math.Sqrt(share / float64(len(b.Reaches)))
	return focus * (chance + 0.1) / (b.Cost + b.Idle/4).Seconds()
}

// untried returns the tests that reach a mutant and have not yet run against it.
func (h *campaign) untried(m *mutant) []*test {
	passed := h.Verdicts[m.id].Passed
	return slices.DeleteFunc(slices.Clone(h.reaching[m.id]), func(t *test) bool { return slices.Contains(passed, t.id) })
}

// next are the most promising tests for a mutant, which cost about depth together.
func (h *campaign) next(m *mutant, depth time.Duration, names *regexp.Regexp) []*test {
	tests := slices.DeleteFunc(h.untried(m), func(t *test) bool { return !names.MatchString(t.name) })
	priorities := map[*test]float64{}
	for _, t := range tests {
		priorities[t] = h.priority(t, m)
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(priorities[b], priorities[a]) })
	for i, t := range tests {
		depth -= h.Baselines[t.id].Cost
		if depth <= 0 {
			return tests[:i+1]
		}
	}
	return tests
}
