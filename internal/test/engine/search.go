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
	todo   []transition
	budget map[arrival]int // the most preemptions that were left on an arrival
}

// state is a node of the graph.
type state struct {
	hash      sum
	shared    memory
	edges     []edge
	parent    *state // the state from which this one was first reached
	edgeIndex int    // the index of that move in parent.edges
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

// transition is an edge to follow. budget is the number of preemptions that are still allowed afterwards.
type transition struct {
	from              *state
	edgeIndex, budget int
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
		s.run(t, func(w *walk) transition {
			if !w.Failed() {
				w.shared = w.sumMemory()
				s.first, _ = s.recordState(w, transition{})
			}
			return transition{}
		})
	}
	if s.Failure != nil {
		return false
	}
	s.bound = b
	s.todo = nil
	s.budget = map[arrival]int{}
	s.queueEdges(s.first, 0, b.Preemptions)
	for s.Failure == nil {
		next, ok := s.nextUnexplored()
		if !ok {
			return true
		}
		if stop() {
			break
		}
		s.run(t, func(w *walk) transition { return s.extend(w, next) })
	}
	return false
}

// run runs one schedule. do returns its last transition, so that a failure can be run again for a trace.
func (s *Search) run(t *testing.T, do func(*walk) transition) {
	var last transition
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
			if last.from != nil && w.replayTo(last.from) {
				w.apply(w.moves()[last.edgeIndex], nil)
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

// replayTo replays the moves that led to a state. It reports whether all of them were still possible.
func (w *walk) replayTo(to *state) bool {
	if to.parent == nil {
		w.shared = to.shared
		return true
	}
	if !w.replayTo(to.parent) {
		return false
	}
	moves := w.moves()
	if to.edgeIndex >= len(moves) || moves[to.edgeIndex].name != to.parent.edges[to.edgeIndex].name {
		return false
	}
	w.apply(moves[to.edgeIndex], to)
	return true
}

// extend follows an unknown edge, and goes on for as long as the states are new.
func (s *Search) extend(w *walk, at transition) transition {
	repeated := w.replayTo(at.from)
	moves := w.moves()
	w.shared = w.sumMemory()
	if !repeated || w.sumState() != at.from.hash {
		w.Violate(NotRepeated, "a schedule has run in another way than before")
		return at
	}
	for {
		w.apply(moves[at.edgeIndex], nil)
		e := &at.from.edges[at.edgeIndex]
		e.touched = w.touched
		e.to, moves = s.recordState(w, at)
		if len(moves) == 0 || w.Failed() {
			return at
		}
		next, ok := s.nextUnexplored()
		if !ok || next.from != e.to {
			return at
		}
		at = next
	}
}

// maxSearchSteps is more steps than a small world needs.
const maxSearchSteps = 5000

// recordState returns the node for the walk's current state. If the state is new, it adds the node to the graph
// and also returns the possible moves.
func (s *Search) recordState(w *walk, via transition) (*state, []move) {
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
	st := &state{hash: hash, shared: w.shared, parent: via.from, edgeIndex: via.edgeIndex, edges: make([]edge, len(moves))}
	for i, m := range moves {
		st.edges[i] = edge{name: m.name, handler: m.handler, kind: m.kind, fault: m.fault != 0}
	}
	s.states[hash] = st
	if len(moves) == 0 && !s.NoFinish && !w.Failed() {
		w.finish()
	}
	return st, moves
}

// nextUnexplored goes through the graph, depth first, up to the next edge that has to be run.
func (s *Search) nextUnexplored() (transition, bool) {
	for n := len(s.todo); n > 0; n = len(s.todo) {
		next := s.todo[n-1]
		e := &next.from.edges[next.edgeIndex]
		if e.to == nil {
			if s.NoCommute {
				return next, true
			}
			e.to, e.touched = next.from.inferTarget(e.name)
			if e.to == nil {
				return next, true
			}
			s.Commuted++
		}
		s.todo = s.todo[:n-1]
		s.queueEdges(e.to, e.handler, next.budget)
	}
	return transition{}, false
}

// queueEdges queues the edges of a state that the bound allows. A state is revisited if more
// preemptions are left than before, because pruning it would lose schedules.
func (s *Search) queueEdges(at *state, running sum, budget int) {
	defaultEdge := slices.IndexFunc(at.edges, func(e edge) bool { return e.kind == doOp && e.handler == running })
	if defaultEdge < 0 {
		defaultEdge = 0
		running = 0
	}
	if before, ok := s.budget[arrival{at, running}]; ok && before >= budget {
		return
	}
	s.budget[arrival{at, running}] = budget
	for i, e := range slices.Backward(at.edges) {
		rest := budget
		if s.bound.Narrow || (running != 0 && e.handler != running) || e.kind == doWait {
			rest--
		}
		if i != defaultEdge && rest >= 0 && (s.bound.Fault || !e.fault) {
			s.todo = append(s.todo, transition{at, i, rest})
		}
	}
	if len(at.edges) > 0 {
		s.todo = append(s.todo, transition{at, defaultEdge, budget})
	}
}

// inferTarget returns the state to which move a leads from st, or nil if the move has to be run to find out. Let b
// be the move that led from the parent to st. If a and b commute, then "b, a" ends in the same state as "a,
// b", which may be known already. Unlike with sleep sets, the search still continues from that state, because
// stopping would lose schedules under a bound on preemptions.
func (st *state) inferTarget(a sum) (*state, touch) {
	e := st.edge(a)
	if e.to != nil || e.name != a || st.parent == nil {
		return e.to, e.touched
	}
	b := st.parent.edges[st.edgeIndex]
	other, touched := st.parent.inferTarget(a)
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
