package engine

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"blindpost/shared/gateway"
)

// Small is a world with so few peers and actions that a search can run all its schedules.
type Small struct {
	Name string
	// Make creates the world. start takes the place of its Begin: it prepares the first state,
	// leaves no handler running, and says what peers do from there on.
	Make func(*Engine) (w World, start func() []Script)
}

// Script lists the actions of one peer. They happen in this order, each at any time.
type Script []Act

// Act is one action of a peer. It starts at most one handler, and only acts may dial. If When is
// set, the act waits until it returns true.
type Act struct {
	When func() bool
	Do   func()
}

// These lines of a trace enclose the part that a search decides.
const (
	SearchBegins = "the search begins"
	SearchEnds   = "the search ends"
)

// walk is one execution of the relay during an exhaustive Search. The search chooses each move, where an
// ordinary run would draw it at random. Moves, handlers and jobs are identified by hashes, called names, which
// do not depend on the order of earlier moves. That lets the search recognise a state that it has seen.
type walk struct {
	*Engine
	scripts  []Script
	acted    []int          // how far each script is
	heard    map[string]sum // what each peer has read
	injected verdict        // the fault, if there was one
	pushes   int
	shared   memory
	tables   sum // the cached hash of the tables, or 0

	// The state of the current move.
	idSource *idSource
	touched  touch
	conn     gateway.Conn // for an act that dials
}

// move is one thing that can happen next. Its name is the same in each state that offers it.
type move struct {
	choice
	name    sum
	handler sum // the handler that it starts or resumes
	fault   verdict
}

// maxSource is a constant random source, with which no event that has a probability ever happens.
type maxSource struct{}

func (maxSource) Uint64() uint64 { return math.MaxUint64 }

// searchLocks is many more locks than a small world has members, and few enough to hash them.
const searchLocks = 128

// walk runs do in the first state of the world, inside a bubble.
func (s *Search) walk(tr *trace, do func(*walk)) {
	var start func() []Script
	e := newEngine(1, &Options{Mutation: s.Mutation, World: func(e *Engine) (w World) {
		e.Plan = Plan{Mode: s.Mode}
		e.Rand = rand.New(maxSource{})
		e.small = true
		e.calm = true
		w, start = s.World.Make(e)
		return w
	}}, tr)
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.shutDown()
	e.open()
	if s.Mode == OneProcess {
		e.proc = e.newProcess()
	}
	w := &walk{Engine: e, heard: map[string]sum{}}
	e.Quickly(func() { w.scripts = start() })
	w.acted = make([]int, len(w.scripts))
	for i, j := range e.jobs {
		j.name = sum(i + 1)
	}
	e.walk = w
	e.idle = nil
	e.tracef(SearchBegins)
	do(w)
}

// finish hands a final state to the world, which lets time pass and checks what is left.
func (w *walk) finish() {
	w.tracef(SearchEnds)
	w.walk = nil
	w.ending = true
	w.Rand = rand.New(rand.NewPCG(1, 1))
	w.Plan.Stick = 100 // no preemptions, so any race that shows was made by the search
	if w.proc != nil {
		w.proc.idSource = nil
	}
	w.world.Finish()
}

// moves returns everything that can happen now, in an order that depends on the state only.
func (w *walk) moves() (all []move) {
	begins := func(c choice, name sum) { all = append(all, move{choice: c, name: name, handler: name}) }
	w.listChoices()
	for _, c := range w.choices {
		switch k := c.sock; c.kind {
		case doOp:
			for _, v := range w.faultsOf(c.op.op.kind) {
				all = append(all, move{c, c.op.name.and(sum(v)), c.op.task.local.idSource.name, v})
			}
		case doHandle:
			begins(c, sumOf(c.kind, k.ID, k.inbound[0].nth, k.inbound[0].marks, k.inbound[0].attempts))
		case doPong:
			if k.busy == nil && len(k.inbound) == 0 {
				begins(c, sumOf(c.kind, k.ID, k.read[0].Mark))
			}
		case doDisconnect, doNotice:
			begins(c, sumOf(c.kind, k.ID))
		case doJob:
			begins(c, c.job.name.and(sum(c.job.attempt)))
		default:
			begins(c, sumOf(c.kind))
		}
	}
	for i, script := range w.scripts {
		if n := w.acted[i]; !w.recovering && n < len(script) && (script[n].When == nil || script[n].When()) {
			begins(choice{kind: doAct, act: func() {
				w.acted[i]++
				w.conn = gateway.Conn(fmt.Sprintf("c%c%d", 'a'+i, n))
				script[n].Do()
			}}, sumOf(doAct, i, n))
		}
	}
	// In one process a handler may wait for the lock of another one. Then time does not help.
	if slices.ContainsFunc(w.tasks, w.blocked) && (w.Plan.Mode == Functions || len(w.gate) == 0) {
		begins(choice{kind: doWait}, sumOf(doWait, w.Now()))
	}
	// Interrupted handlers sort last, so that much happens before they resume.
	rank := func(m move) int { return slices.Index([]choiceKind{doOp, doWait}, m.kind) }
	slices.SortFunc(all, func(a, b move) int {
		return cmp.Or(cmp.Compare(a.fault, b.fault), cmp.Compare(rank(a), rank(b)), cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
	return all
}

// faultsOf returns the possible faults of an operation; 0 means none. For a function, a crash
// before an effect is equivalent to a crash after the previous effect. The single process has a
// local table and queue, so it never loses their answers.
func (w *walk) faultsOf(kind opKind) []verdict {
	one := w.Plan.Mode == OneProcess
	switch {
	case w.injected != 0, kind == opRead, kind == opStat:
		return []verdict{0}
	case one && kind == opPost:
		return []verdict{0, die, doAndFail, fail} // a crash loses what was just posted
	case one:
		return []verdict{0, die, doAndDie}
	case kind == opPost:
		return []verdict{0, doAndDie, doAndFail, fail}
	}
	return []verdict{0, doAndDie, doAndFail}
}

// apply performs a move. known is the state to which the move led before, which saves hashing, or nil.
func (w *walk) apply(m move, known *state) {
	w.Step++
	w.idSource = &idSource{name: m.handler}
	w.touched = touch{read: touchMemory}
	if m.kind == doOp {
		w.idSource = m.op.task.local.idSource
	}
	if w.proc != nil {
		w.proc.idSource = w.idSource
	}
	before := w.shared
	tasks := len(w.tasks)
	drawn := w.idSource.drawn.Load()
	switch m.kind {
	case doOp:
		w.runOp(m.op, m.fault)
	case doWait:
		w.wake()
	case doPong:
		m.sock.pong()
		w.handle(m.sock)
	default:
		w.do(m.choice)
	}
	w.nameNewHandler()
	w.reap()
	w.runPeers()

	// Record what the move has changed, from which the search derives which moves commute.
	if known != nil {
		w.shared = known.shared
	} else {
		w.shared = w.sumMemory()
	}
	w.nameOps(before, w.idSource.drawn.Load() != drawn)
	if m.kind != doOp || len(w.tasks) != tasks {
		w.touched.changed |= touchChecked
	}
	if w.shared != before {
		w.touched.changed |= touchMemory
	}
	if m.fault != 0 || m.kind == doWait {
		w.touched.changed = touchAll
		w.tables = 0
	}
}

// runOp lets an operation happen, and its handler run up to the next one.
func (w *walk) runOp(o *waiting, fault verdict) {
	l := &o.task.local
	l.past = l.past.and(o.name, sum(fault), w.shared.seen)
	l.moved = w.Step
	w.touched.add(&o.op)
	if fault != 0 {
		w.faults++
		w.injected = fault
		if fault == doAndDie {
			w.injected = die
		}
	}
	w.release(o, cmp.Or(fault, w.verdict(o)))
	w.pause()
	switch n := len(w.jobs); {
	case o.op.kind == opWrite:
		w.tables = 0
	case o.op.kind == opPush && fault != die:
		w.pushes++
	case n > 0 && w.jobs[n-1].name == 0:
		l.jobs++
		w.jobs[n-1].name = l.idSource.name.and(l.jobs)
	}
}

// nameNewHandler names the handler that the move has started. If it begins with a read, that belongs to the
// move: interrupting it before the read is equivalent to starting it later.
func (w *walk) nameNewHandler() {
	if !w.started {
		return
	}
	w.pause()
	t := w.tasks[len(w.tasks)-1]
	t.local = local{idSource: w.idSource, past: t.local.past.and(w.shared.seen), moved: w.Step}
	if n := len(w.gate); n > 0 && w.gate[n-1].task == t && w.gate[n-1].op.kind == opRead {
		w.runOp(w.gate[n-1], 0)
	}
}

// nameOps gives a name to each operation that has begun to wait for the scheduler during this move. Its
// handler may have read shared memory meanwhile, so that memory becomes part of the handler's hash.
func (w *walk) nameOps(before memory, drawn bool) {
	for _, o := range w.gate {
		if o.name != 0 {
			continue
		}
		l := &o.task.local
		switch {
		case l.idSource == nil: // the recovery, which knows nothing of what was before the crash
			l.idSource = &idSource{name: sumText(o.task.What)}
		case l.idSource != w.idSource: // it was woken
			l.past = l.past.and(before.seen, w.shared.seen)
			if drawn {
				l.past = l.past.and(w.idSource.name, sum(w.idSource.drawn.Load()))
			}
		}
		o.name = l.idSource.name.and(sumOf(&o.op))
	}
}

// runPeers makes the peers read and answer all pending frames. It also removes the delay before the first retry
// of an event or job, so that the search decides when that happens. Later retries keep their delay.
func (w *walk) runPeers() {
	for _, k := range w.list {
		if len(k.inbound) == 0 || k.inbound[0].attempts < 2 {
			k.retryAt = time.Time{}
		}
		for k.attached && k.open && (len(k.outbound) > 0 || k.closed) {
			if len(k.outbound) > 0 {
				w.heard[k.Name] = w.heard[k.Name].and(sumText(string(k.ID)), sumText(k.outbound[0].Data))
			}
			k.peerReads()
		}
	}
	for len(w.soon) > 0 {
		w.do(choice{kind: doSoon})
	}
	for _, j := range w.jobs {
		if j.attempt == 1 {
			j.at = time.Time{}
		}
	}
}

// wake advances the time until a sleeping handler resumes.
func (w *walk) wake() {
	for d, n := 10*time.Millisecond, len(w.gate); d < time.Minute; d *= 2 {
		w.wait(d)
		if len(w.gate) > n || slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.done }) {
			return
		}
	}
	w.Violate("stuck", "one of %v waits for ever", w.tasks)
}
