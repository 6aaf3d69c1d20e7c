package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// This file is a bounded model checker. Instead of drawing random schedules (orders of events), it explores
// all of them. A "move" is one scheduling decision, and a "walk" is one execution of the relay.

// Bound says which schedules a search runs.
type Bound struct {
	// Preemptions is how often a runnable handler may be interrupted. A switch after a handler has
	// ended or blocked does not count.
	Preemptions int
	// Fault allows one crash, lost answer or failed post.
	Fault bool
	// Narrow counts each departure from one fixed order as a preemption, and the fault too. That
	// leaves so few schedules that they can be run without reductions.
	Narrow bool
}

func (b Bound) String() string {
	s := fmt.Sprint(b.Preemptions, " preemptions")
	if b.Narrow {
		s = fmt.Sprint(b.Preemptions, " departures")
	}
	if b.Preemptions == 1 {
		s = strings.TrimSuffix(s, "s")
	}
	if b.Fault {
		s += ", fault"
	}
	return s
}

// Search runs all schedules of a small world. It keeps the graph of the states that it has seen,
// so a wider bound only runs what is new. Handlers cannot be copied: each schedule begins in the
// first state, repeats known moves, and makes new ones until it meets a known state.
type Search struct {
	World    Small
	Mode     Mode
	Mutation *Mutation
	// NoCut continues from a state that was seen before. NoCommute runs commuting moves in both
	// orders. NoFinish only collects the final states.
	NoCut, NoCommute, NoFinish bool

	// Schedules counts the schedules run, and Cut those that ended in a known state. Commuted
	// counts the moves that were skipped because the opposite order had shown where they lead.
	Schedules, Cut, Commuted int
	// Failure ends the search. It has a trace, and no seed.
	Failure *Failure

	first  *state
	states map[sum]*state
	bound  Bound
	todo   []step
	left   map[arrival]int // the most preemptions that were left on an arrival
}

// state is a node of the graph.
type state struct {
	hash   sum
	shared memory
	edges  []edge
	parent *state // from which it was reached first,
	by     int    // by this edge
}

// edge is a move between two states. touched and to are set once the move's result is known.
type edge struct {
	name, handler sum
	kind          choiceKind
	fault         bool
	touched       touch
	to            *state
}

// arrival is a state with the handler that can go on without a preemption, 0 for none.
type arrival struct {
	at      *state
	running sum
}

// step is an edge to follow, with the preemptions that are left after it.
type step struct {
	from     *state
	by, left int
}

// States returns the hashes of all states that were seen and of the final ones, sorted.
func (s *Search) States() (all, final []uint64) {
	for h, st := range s.states {
		all = append(all, uint64(h))
		if len(st.edges) == 0 {
			final = append(final, uint64(h))
		}
	}
	slices.Sort(all)
	slices.Sort(final)
	return all, final
}

// Complete runs the schedules within the bound, and reports whether it ran them all. It gives up at
// a failure, or when stop returns true before a schedule.
func (s *Search) Complete(t *testing.T, b Bound, stop func() bool) bool {
	t.Helper()
	if s.first == nil {
		s.states = map[sum]*state{}
		s.run(t, func(w *walk) step {
			if !w.Failed() {
				w.shared = w.sumMemory()
				s.first, _ = s.reach(w, step{})
			}
			return step{}
		})
	}
	if s.Failure != nil {
		return false
	}
	s.bound = b
	s.todo = nil
	s.left = map[arrival]int{}
	s.arrive(s.first, 0, b.Preemptions)
	for s.Failure == nil {
		next, ok := s.unknown()
		if !ok {
			return true
		}
		if stop() {
			break
		}
		s.run(t, func(w *walk) step { return s.extend(w, next) })
	}
	return false
}

// run runs one schedule. do returns its last step, so that a failure can be run again for a trace.
func (s *Search) run(t *testing.T, do func(*walk) step) {
	var last step
	s.Schedules++
	synctest.Test(t, func(*testing.T) {
		s.walk(nil, func(w *walk) {
			last = do(w)
			s.Failure = w.failure
		})
	})
	if s.Failure == nil {
		return
	}
	synctest.Test(t, func(*testing.T) {
		s.walk(&trace{}, func(w *walk) {
			if last.from != nil && w.repeat(last.from) {
				w.make(w.moves()[last.by], nil)
				if !w.Failed() && len(w.moves()) == 0 {
					w.finish()
				}
				w.world.Acts(func(int, func()) {})
			}
			s.Failure.Trace = w.trace.lines
		})
	})
}

// NotRepeated is the property of a failure that says nothing about the relay: the same moves have
// led to another state.
const NotRepeated = "the moves decide the state"

// repeat replays the moves that led to a state. It reports whether all of them were still possible.
func (w *walk) repeat(to *state) bool {
	if to.parent == nil {
		w.shared = to.shared
		return true
	}
	if !w.repeat(to.parent) {
		return false
	}
	moves := w.moves()
	if to.by >= len(moves) || moves[to.by].name != to.parent.edges[to.by].name {
		return false
	}
	w.make(moves[to.by], to)
	return true
}

// extend follows an unknown edge, and goes on for as long as the states are new.
func (s *Search) extend(w *walk, at step) step {
	repeated := w.repeat(at.from)
	moves := w.moves()
	w.shared = w.sumMemory()
	if !repeated || w.sumState() != at.from.hash {
		w.Violate(NotRepeated, "a schedule has run in another way than before")
		return at
	}
	for {
		w.make(moves[at.by], nil)
		e := &at.from.edges[at.by]
		e.touched = w.touched
		e.to, moves = s.reach(w, at)
		if len(moves) == 0 || w.Failed() {
			return at
		}
		next, ok := s.unknown()
		if !ok || next.from != e.to {
			return at
		}
		at = next
	}
}

// maxSearchSteps is more steps than a small world needs.
const maxSearchSteps = 5000

// reach finds the state that a walk is in. It returns the moves of a new one.
func (s *Search) reach(w *walk, by step) (*state, []move) {
	w.world.Acts(func(int, func()) {}) // some models check each state in Acts
	if w.Step > maxSearchSteps {
		w.Violate("at rest", "the world does not come to rest")
	}
	moves := w.moves()
	hash := w.sumState()
	if known := s.states[hash]; known != nil && !s.NoCut {
		s.Cut++
		return known, nil
	}
	st := &state{hash: hash, shared: w.shared, parent: by.from, by: by.by, edges: make([]edge, len(moves))}
	for i, m := range moves {
		st.edges[i] = edge{name: m.name, handler: m.handler, kind: m.kind, fault: m.fault != 0}
	}
	s.states[hash] = st
	if len(moves) == 0 && !s.NoFinish && !w.Failed() {
		w.finish()
	}
	return st, moves
}

// unknown goes through the graph, depth first, up to the next edge that has to be run.
func (s *Search) unknown() (step, bool) {
	for n := len(s.todo); n > 0; n = len(s.todo) {
		next := s.todo[n-1]
		e := &next.from.edges[next.by]
		if e.to == nil {
			if s.NoCommute {
				return next, true
			}
			e.to, e.touched = next.from.after(e.name)
			if e.to == nil {
				return next, true
			}
			s.Commuted++
		}
		s.todo = s.todo[:n-1]
		s.arrive(e.to, e.handler, next.left)
	}
	return step{}, false
}

// arrive queues the edges of a state that the bound allows. A state is revisited if more
// preemptions are left than before, because pruning it would lose schedules.
func (s *Search) arrive(at *state, running sum, left int) {
	usual := slices.IndexFunc(at.edges, func(e edge) bool { return e.kind == doOp && e.handler == running })
	if usual < 0 {
		usual = 0
		running = 0
	}
	if before, ok := s.left[arrival{at, running}]; ok && before >= left {
		return
	}
	s.left[arrival{at, running}] = left
	for i, e := range slices.Backward(at.edges) {
		rest := left
		if s.bound.Narrow || (running != 0 && e.handler != running) || e.kind == doWait {
			rest--
		}
		if i != usual && rest >= 0 && (s.bound.Fault || !e.fault) {
			s.todo = append(s.todo, step{at, i, rest})
		}
	}
	if len(at.edges) > 0 {
		s.todo = append(s.todo, step{at, usual, left})
	}
}

// after returns the state to which move a leads from st, or nil if the move has to be run to find out. Let b
// be the move that led from the parent to st. If a and b commute, then "b, a" ends in the same state as "a,
// b", which may be known already. Unlike with sleep sets, the search still continues from that state, because
// stopping would lose schedules under a bound on preemptions.
func (st *state) after(a sum) (*state, touch) {
	e := st.edge(a)
	if e.to != nil || e.name != a || st.parent == nil {
		return e.to, e.touched
	}
	b := st.parent.edges[st.by]
	other, touched := st.parent.after(a)
	if other == nil || b.handler == e.handler || !touched.commutes(b.touched) {
		return nil, touch{}
	}
	return other.edge(b.name).to, touched
}

func (st *state) edge(name sum) edge {
	for _, e := range st.edges {
		if e.name == name {
			return e
		}
	}
	return edge{}
}
