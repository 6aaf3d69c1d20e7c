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
	"blindpost/shared/relay"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// Engine runs one schedule, that is, one simulated run of the relay in which a seed decides every event. Its
// state is owned by the scheduler's goroutine, or by the one task (a running handler) that the scheduler has
// released. The package documentation explains the other terms.
type Engine struct {
	Seed uint64
	Plan Plan
	// Rand is for the choices of the world.
	Rand *rand.Rand
	// Step counts the scheduler's decisions so far.
	Step int

	world    World
	watch    Watcher
	mutation *Mutation

	beginScripts func() []Script // see Follow
	scripts      []Script        // what is left of them
	nextAct      int             // the first step at which a script goes on, unless nothing else can happen

	outside func() *relay.Relay // see Outside

	// The state of the simulated front and queue.
	socks    map[gateway.Conn]*Socket
	list     []*Socket
	jobs     []*job
	sweepDue bool

	serialFront  bool // see Options.Serial
	dispatchRand *rand.Rand

	// The relay's processes, and the table and front that they use.
	proc     *process   // OneProcess
	isolated []*process // see Mutation.Alone
	idle     []*process // Functions: warm processes whose handlers have returned
	table    table.Table
	front    gateway.Front
	store    Store
	durable  table.Table
	closing  func() error
	dir      string     // of the durable table
	memory   *mem.Table // what is lost in a crash

	// The relay's clock.
	skew              atomic.Int64 // how far it is ahead of the bubble's clock, in nanoseconds
	latest            time.Time
	setBack, setAhead bool
	leapt             time.Duration // the sum of its forward jumps
	setAt             int           // the step at which it was set last

	// mu is held by the scheduler, except while the scheduler waits. Then one task at a time holds it.
	mu sync.Mutex

	taskCount, jobCount, frameCount int

	serial atomic.Uint64 // the counter behind ids and random bytes

	workers    []chan func() // idle goroutines
	started    bool          // a task has begun since the last pause
	tasks      []*Task
	gate       []*waiting // the operations that wait for the scheduler
	unsorted   bool       // an operation has come to the gate since the last pause
	last       *Task
	choices    []choice
	recovering bool
	calm       bool      // no faults are injected, and peers only react
	noPushes   time.Time // the push provider is down until then
	quick      bool      // operations happen at once
	waited     int       // consecutive seconds in which only timers were pending
	faults     int
	soon       []func()
	hold       func(*Task, []byte) bool // see Hold
	unsent     bool                     // a job was not accepted by the queue
	slow       bool                     // the current post fails because its reader is too slow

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

// Counts are the statistics of one or more schedules.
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
	if o.Serial {
		e.Plan.Unanswered = false // it is newer than the regression seeds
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

// Calm reports whether fault injection is off.
func (e *Engine) Calm() bool { return e.calm }

// Failed reports whether a property has been violated.
func (e *Engine) Failed() bool { return e.failure != nil }

// Chance returns true with the given probability.
func (e *Engine) Chance(permille int) bool { return e.Rand.IntN(1000) < permille }

// Sockets returns all connections that were ever dialed.
func (e *Engine) Sockets() []*Socket { return e.list }

// Socket returns the connection with the given id, or nil.
func (e *Engine) Socket(id gateway.Conn) *Socket { return e.socks[id] }

// World returns the world that the engine runs.
func (e *Engine) World() World { return e.world }

// Table returns the table as the relay sees it.
func (e *Engine) Table() table.Table { return e.table }

// Faults returns the number of faults injected so far.
func (e *Engine) Faults() int { return e.faults }

// Violate records the first property that does not hold.
func (e *Engine) Violate(property, format string, args ...any) {
	if e.failure != nil {
		return
	}
	e.failure = &Failure{Seed: e.Seed, Step: e.Step, Property: property, Detail: fmt.Sprintf(format, args...)}
	e.tracef("VIOLATION of %s: %s", property, e.failure.Detail)
}

// tick ends a step. Each step takes a nanosecond, so that the timers of two handlers never fire at
// the same instant, which would leave their order undefined.
func (e *Engine) tick() {
	e.mu.Unlock()
	time.Sleep(time.Nanosecond) // returns once all goroutines are blocked
	e.mu.Lock()
	e.pause()
}

// pause waits until every task is blocked.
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

// hashDecision adds a decision to the fingerprint of the schedule.
func (e *Engine) hashDecision(kind choiceKind, id int, v verdict) {
	for _, n := range [...]uint64{uint64(kind), uint64(id), uint64(v)} {
		e.hash = (e.hash ^ n) * 1099511628211 // the 64-bit FNV prime
	}
}

// run runs the whole schedule. It must be called inside a synctest bubble.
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
	e.begin()
	e.calm = false
	for end := e.Step + e.Plan.Steps; e.failure == nil && e.Step < end; {
		if !e.runStep() && e.Plan.Wait == 0 {
			break // the scripts have ended
		}
	}
	e.calm = true
	if e.failure == nil {
		e.world.Finish()
	}
	e.shutDown()
	e.counts.Steps = e.Step
	e.counts.Tasks = e.taskCount
	e.counts.Faults = e.faults
	e.counts.Frames = e.frameCount
	e.counts.Jobs = e.jobCount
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
				e.unblock(w, die)
				again = true
			}
		}
		if !again {
			e.reap()
			return
		}
	}
}

// unblock releases an operation.
func (e *Engine) unblock(w *waiting, v verdict) {
	e.gate = slices.DeleteFunc(e.gate, func(x *waiting) bool { return x == w })
	w.release <- v
}

// Rest runs without faults until nothing is left to do, including the timers and jobs that become
// due within d.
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
		if e.runStep() {
			continue
		}
		now := e.Now()
		if e.failure != nil || !now.Before(end) {
			return
		}
		// Nothing can happen now. Skip to the next job or retry, but by at most a minute.
		next := now.Add(min(time.Minute, end.Sub(now)))
		for _, j := range e.jobs {
			if j.at.After(now) && j.at.Before(next) {
				next = j.at
			}
		}
		for _, k := range e.list {
			if in := time.Until(k.retryAt); len(k.inbound) > 0 && in > 0 && in < next.Sub(now) {
				next = now.Add(in)
			}
		}
		e.sweepDue = e.sweepDue || !now.Truncate(sweepEvery).Equal(next.Truncate(sweepEvery))
		e.wait(next.Sub(now))
	}
}

// Settle is like Rest, but continues until the front has noticed all dead peers and the jobs that
// are almost due have run.
func (e *Engine) Settle() {
	for range 40 {
		e.Rest(0)
		if e.failure != nil || !e.hasWorkSoon() {
			return
		}
		before := e.calm
		e.calm = true
		e.wait(e.idleLimit()/4 + time.Second)
		e.calm = before
	}
	e.Violate("at rest", "the relay does not come to rest")
}

// hasWorkSoon reports whether something will happen in the next minutes.
func (e *Engine) hasWorkSoon() bool {
	return e.sweepDue ||
		slices.ContainsFunc(e.list, func(k *Socket) bool {
			return (k.vanished && k.Open()) || k.canDisconnect() || (k.open && len(k.inbound) > 0)
		}) ||
		slices.ContainsFunc(e.jobs, func(j *job) bool { return j.at.Before(e.Now().Add(2 * time.Minute)) })
}

// Quickly calls do with the scheduling of operations turned off: they happen at once, none fails,
// and nothing runs between two steps of a handler.
func (e *Engine) Quickly(do func()) {
	calm := e.calm
	quick := e.quick
	e.calm = true
	e.quick = true
	do()
	e.calm = calm
	e.quick = quick
}

// Troubled reports whether a running handler has taken longer than d, has hit a fault, or is a retry.
func (e *Engine) Troubled(d time.Duration) bool {
	return slices.ContainsFunc(e.tasks, func(t *Task) bool { return t.Faulty || t.Attempt > 1 || time.Since(t.Begun) > d })
}

// Beside reports whether a function other than t is handling an event or a job of k.
func (e *Engine) Beside(t *Task, k *Socket) bool {
	return e.Plan.Mode == Functions && slices.ContainsFunc(e.tasks, func(o *Task) bool {
		return o != t && (o.Socket == k || (o.job != nil && o.job.Group == string(k.ID)))
	})
}

// Quiet reports whether no handler is running and no event awaits a retry.
func (e *Engine) Quiet() bool {
	return len(e.tasks) == 0 && !slices.ContainsFunc(e.list, (*Socket).awaitsRetry)
}

// Queued reports whether such a job is in the queue, due or not.
func (e *Engine) Queued(kind, body string) bool {
	return slices.ContainsFunc(e.jobs, func(j *job) bool { return j.Kind == kind && string(j.Body) == body })
}

// Ending reports whether a connection has ended and the relay has yet to handle that. A failed
// Disconnect leaves the work to a job.
func (e *Engine) Ending(k *Socket) bool {
	ends := func(j *job) bool { return j.Kind == jobEnd && j.Group == string(k.ID) }
	return !k.Open() && (!k.disconnected || slices.ContainsFunc(e.jobs, ends))
}

// Soon schedules do for a later step at which the relay is up.
func (e *Engine) Soon(do func()) { e.soon = append(e.soon, do) }

// Pass advances the time by d in one step, and makes a sweep due.
func (e *Engine) Pass(d time.Duration) {
	e.tracef("%v pass", d)
	e.wait(d)
	e.sweepDue = true
}

// Excused reports whether the queue has refused a job, whose work may therefore never be done.
func (e *Engine) Excused() bool { return e.unsent }

// sweepEvery is how often the sweeper runs while the world comes to rest.
const sweepEvery = 5 * time.Minute
