package engine

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// Engine is one schedule. All of it belongs to the goroutine of the scheduler, or to
// the one task that it has released.
type Engine struct {
	Seed uint64
	Plan Plan
	// Rand is for the choices of the world.
	Rand *rand.Rand
	// Step counts what has happened.
	Step int

	world    World
	watch    Watcher
	mutation *Mutation
	walk     *walk // set while a search decides what happens
	small    bool  // the schedule belongs to a search, from its preparation to its end
	ending   bool  // the search has handed it back to the world

	// The world as the front and the queue know it.
	socks    map[gateway.Conn]*Socket
	list     []*Socket
	jobs     []*job
	sweepDue bool

	serialFront  bool // see Options.Serial
	dispatchRand *rand.Rand

	// The relay and what is below it.
	proc    *process   // OneProcess
	lonely  []*process // see Mutation.Alone
	idle    []*process // Functions: of handlers that have ended well
	table   table.Table
	front   gateway.Front
	store   Store
	durable table.Table
	closing func() error
	dir     string     // of the durable table
	memory  *mem.Table // what is lost in a crash

	// The relay's clock.
	skew              atomic.Int64 // by which it is ahead, in nanoseconds
	latest            time.Time
	setBack, setAhead bool
	leapt             time.Duration // by which it was set ahead, in all
	setAt             int           // the step at which it was set last

	// mu is held by whoever is at work: by the scheduler but for its waits, and then by
	// one task at a time.
	mu sync.Mutex

	taskCount, jobCount, frameCount int

	serial atomic.Uint64 // of ids and random bytes

	workers    []chan func() // that have nothing to do
	started    bool          // a task has begun since the last pause
	tasks      []*Task
	gate       []*waiting
	unsorted   bool // an operation has come to the gate since the last pause
	last       *Task
	choices    []choice
	recovering bool
	calm       bool      // no faults, no initiative of peers
	noPushes   time.Time // until then the push provider is out of order
	quick      bool      // operations happen at once
	waited     int       // seconds in a row with nothing to do but to wait
	faults     int
	soon       []func()
	hold       func(*Task, []byte) bool // see Hold
	unsent     bool                     // a job was not accepted by the queue
	slow       bool                     // the post that happens now finds its reader too slow

	failure *Failure
	hash    uint64
	trace   *trace
	counts  Counts
	excuses []string
}

// Failure is a property that did not hold.
type Failure struct {
	Seed     uint64
	Property string
	Detail   string
	Step     int
	Trace    []string // what led to it, one line for each event
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d (%v), step %d: %s: %s", f.Seed, drawPlan(f.Seed).Mode, f.Step, f.Property, f.Detail)
}

// Counts say how much schedules have done.
type Counts struct{ Steps, Tasks, Frames, Jobs, Faults, Crashes int }

func (c *Counts) add(d Counts) {
	c.Steps += d.Steps
	c.Tasks += d.Tasks
	c.Frames += d.Frames
	c.Jobs += d.Jobs
	c.Faults += d.Faults
	c.Crashes += d.Crashes
}

func newEngine(seed uint64, o *Options, tr *trace) *Engine {
	e := &Engine{
		Seed: seed, Plan: drawPlan(seed), mutation: o.Mutation,
		Rand:  rand.New(rand.NewPCG(seed, 0x73636865)),
		socks: make(map[gateway.Conn]*Socket), trace: tr, store: o.Store,
		serialFront: o.Serial, dispatchRand: newDispatchRand(seed),
	}
	if e.store.Open == nil {
		e.store = Mem()
	}
	e.world = o.World(e)
	e.watch = noWatch{}
	if w, ok := e.world.(Watcher); ok {
		e.watch = w
	}
	return e
}

// New makes an engine that does not run, for a test of a model.
func New(seed uint64, world func(*Engine) World) *Engine {
	return newEngine(seed, &Options{World: world}, nil)
}

// Calm says that the faults have stopped.
func (e *Engine) Calm() bool { return e.calm }

// Failed says that a property did not hold; nothing more matters.
func (e *Engine) Failed() bool { return e.failure != nil }

// Chance draws an event of a probability in permille.
func (e *Engine) Chance(permille int) bool { return e.Rand.IntN(1000) < permille }

// Sockets are all connections there were.
func (e *Engine) Sockets() []*Socket { return e.list }

// Socket is one of them; nil if there was none of that id.
func (e *Engine) Socket(id gateway.Conn) *Socket { return e.socks[id] }

// World is the world that runs on it.
func (e *Engine) World() World { return e.world }

// Table is what a relay gets.
func (e *Engine) Table() table.Table { return e.table }

// Faults counts what has gone wrong by now, because the plan wanted it.
func (e *Engine) Faults() int { return e.faults }

// Violate records the first property that does not hold.
func (e *Engine) Violate(property, format string, args ...any) {
	if e.failure != nil {
		return
	}
	e.failure = &Failure{Seed: e.Seed, Step: e.Step, Property: property, Detail: fmt.Sprintf(format, args...)}
	e.tracef("VIOLATION of %s: %s", property, e.failure.Detail)
}

// tick ends a step. A moment passes with each, so that no two handlers have timers that
// fire at the same time: they would run at once, and nothing would say who is first.
func (e *Engine) tick() {
	e.mu.Unlock()
	time.Sleep(time.Nanosecond) // over when everybody waits for something
	e.mu.Lock()
	e.pause()
}

// pause waits until every task waits for something.
func (e *Engine) pause() {
	e.started = false
	e.mu.Unlock()
	synctest.Wait()
	e.mu.Lock()
	if !e.unsorted {
		return
	}
	e.unsorted = false
	// Operations of one task may have come to the gate in any order.
	slices.SortFunc(e.gate, func(a, b *waiting) int {
		if a.task != b.task {
			return cmp.Compare(a.task.ID, b.task.ID)
		}
		return a.op.compare(&b.op)
	})
}

// note adds a decision to the fingerprint of the schedule.
func (e *Engine) note(kind choiceKind, id int, v verdict) {
	for _, n := range [...]uint64{uint64(kind), uint64(id), uint64(v)} {
		e.hash = (e.hash ^ n) * 1099511628211
	}
}

// run is a whole schedule, inside a bubble.
func (e *Engine) run() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.open() {
		return
	}
	if e.Plan.Mode == OneProcess {
		e.proc = e.newProcess()
	}
	e.calm = true
	e.world.Begin()
	e.calm = false
	for end := e.Step + e.Plan.Steps; e.failure == nil && e.Step < end; {
		e.turn()
	}
	e.calm = true
	if e.failure == nil {
		e.world.Finish()
	}
	e.shutDown()
	e.counts.Steps, e.counts.Tasks, e.counts.Faults = e.Step, e.taskCount, e.faults
	e.counts.Frames, e.counts.Jobs = e.frameCount, e.jobCount
}

// shutDown ends everything that still runs, so that the bubble can end.
func (e *Engine) shutDown() {
	for _, t := range e.tasks {
		t.proc.kill()
	}
	if e.proc != nil {
		e.proc.kill()
	}
	e.killWaiting()
	for _, w := range e.workers {
		close(w)
	}
	for _, p := range e.idle {
		p.cancel()
	}
	e.close()
}

// killWaiting stops the operations of dead processes where they are.
func (e *Engine) killWaiting() {
	for {
		e.pause()
		again := false
		for _, w := range slices.Clone(e.gate) {
			if w.task.proc.dead {
				e.let(w, die)
				again = true
			}
		}
		if !again {
			e.reap()
			return
		}
	}
}

// let releases an operation.
func (e *Engine) let(w *waiting, v verdict) {
	e.gate = slices.DeleteFunc(e.gate, func(x *waiting) bool { return x == w })
	w.release <- v
}

// Rest lets the world come to rest, without faults: everything that can happen
// happens, timers and jobs of the time that is given included.
func (e *Engine) Rest(d time.Duration) {
	before := e.calm
	e.calm = true
	defer func() { e.calm = before }()
	end := e.Now().Add(d)
	for limit := e.Step + 20000; e.failure == nil; {
		if e.Step > limit {
			e.Violate("at rest", "the world does not come to rest")
			return
		}
		if e.turn() {
			continue
		}
		now := e.Now()
		if e.failure != nil || !now.Before(end) {
			return
		}
		next := now.Add(min(time.Minute, end.Sub(now)))
		for _, j := range e.jobs {
			if j.at.After(now) && j.at.Before(next) {
				next = j.at
			}
		}
		for _, k := range e.list {
			if in := time.Until(k.retryAt); len(k.up) > 0 && in > 0 && in < next.Sub(now) {
				next = now.Add(in)
			}
		}
		e.sweepDue = e.sweepDue || !now.Truncate(sweepEvery).Equal(next.Truncate(sweepEvery))
		e.wait(next.Sub(now))
	}
}

// Settle lets the world come to rest as Rest does, for as long as a front needs to notice
// dead peers, and jobs that are about to be due need.
func (e *Engine) Settle() {
	for range 40 {
		e.Rest(0)
		if e.failure != nil || !e.soonBusy() {
			return
		}
		before := e.calm
		e.calm = true
		e.wait(e.idleLimit()/4 + time.Second)
		e.calm = before
	}
	e.Violate("at rest", "the relay does not come to rest")
}

// soonBusy reports whether something will happen in the next minutes.
func (e *Engine) soonBusy() bool {
	return e.sweepDue ||
		slices.ContainsFunc(e.list, func(k *Socket) bool {
			return k.vanished && k.Open() || k.leaving() || k.open && len(k.up) > 0
		}) ||
		slices.ContainsFunc(e.jobs, func(j *job) bool { return j.at.Before(e.Now().Add(2 * time.Minute)) })
}

// Quickly has all operations happen at once from now on: nothing goes wrong any more and
// nothing comes between two steps of a handler.
func (e *Engine) Quickly(do func()) {
	calm, quick := e.calm, e.quick
	e.calm, e.quick = true, true
	do()
	e.calm, e.quick = calm, quick
}

// Troubled says that some handler has been at work for so long, or has met a fault.
func (e *Engine) Troubled(d time.Duration) bool {
	return slices.ContainsFunc(e.tasks, func(t *Task) bool { return t.Faulty || t.Attempt > 1 || time.Since(t.Begun) > d })
}

// Beside says that another function than t is at work on an event or a job of a connection.
func (e *Engine) Beside(t *Task, k *Socket) bool {
	return e.Plan.Mode == Functions && slices.ContainsFunc(e.tasks, func(o *Task) bool {
		return o != t && (o.Socket == k || o.job != nil && o.job.Group == string(k.ID))
	})
}

// Quiet says that no handler is at work, and no event is to be handled again.
func (e *Engine) Quiet() bool {
	return len(e.tasks) == 0 && !slices.ContainsFunc(e.list, (*Socket).unfinished)
}

// Queued says that a job is in the queue, for now or for later.
func (e *Engine) Queued(kind, body string) bool {
	return slices.ContainsFunc(e.jobs, func(j *job) bool { return j.Kind == kind && string(j.Body) == body })
}

// Ending reports whether a connection is over, and the relay has not handled that. A Disconnect
// that has failed leaves it to a job.
func (e *Engine) Ending(k *Socket) bool {
	ends := func(j *job) bool { return j.Kind == jobEnd && j.Group == string(k.ID) }
	return !k.Open() && (!k.left || slices.ContainsFunc(e.jobs, ends))
}

// Soon has something done as soon as the relay runs.
func (e *Engine) Soon(do func()) { e.soon = append(e.soon, do) }

// Pass lets a long time pass at once, and the sweeper run after it.
func (e *Engine) Pass(d time.Duration) {
	e.tracef("%v pass", d)
	e.wait(d)
	e.sweepDue = true
}

// Excused says that the queue has refused a job: what it was to do may never be done.
func (e *Engine) Excused() bool { return e.unsent }

// sweepEvery is how often the sweeper runs while the world comes to rest.
const sweepEvery = 5 * time.Minute
