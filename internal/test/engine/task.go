package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"blindpost/internal/test/reach"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// ErrInjected is the error of an operation that the plan lets fail.
var ErrInjected = errors.New("simulated failure")

// Task is one run of one handler.
type Task struct {
	engine *Engine
	ID     int
	What   string // connect, frame, confirmed, disconnect, job, sweep, call, recover
	Socket *Socket
	// About is the value given to Socket.SendAbout. Marks are the marks that a "confirmed" task handles.
	About any
	Marks []uint64
	// Owned is for the world's own use.
	Owned any
	// Kind is that of a job, or the name of a call.
	Kind string
	// Data is the frame that the task handles.
	Data []byte
	// Start is the step at which it began, At the time by the relay's clock.
	Start int
	At    time.Time
	// Begun is the start time on the bubble's clock, which never jumps.
	Begun time.Time
	// Attempt counts the runs for one event.
	Attempt int

	Killed bool // ended by a crash, not by its own return
	Err    error
	Result any
	// Faulty says that one of its operations was made to fail.
	Faulty bool

	proc          *process
	ev            *event
	job           *job
	ended         func(*Task)
	ctx           context.Context
	losesAnswer   bool // see LoseAnswer
	yields        bool // see Yield
	diesAfterNext bool // see DieAfterNext
	unanswered    int  // if its push got no answer, one more than that of its job
	done          bool
	attended      []gateway.Conn
}

// Attended reports whether the task has tried to close k, or has queued a job that ends it.
func (t *Task) Attended(k *Socket) bool { return slices.Contains(t.attended, k.ID) }

// JobBody returns the body of the job that the task runs.
func (t *Task) JobBody() []byte { return t.job.Body }

// LoseAnswer makes the task's next write succeed but report a failure, even in a calm world.
func (t *Task) LoseAnswer() { t.losesAnswer = true }

// Yield stalls the task until nothing else can happen. It is for a calm world.
func (t *Task) Yield() { t.yields = true }

// DieAfterNext makes the task crash after its next operation, even in a calm world.
func (t *Task) DieAfterNext() { t.diesAfterNext = true }

// Ponged returns the step at which the front got the pong that "confirmed" handles.
func (t *Task) Ponged() int { return t.ev.step }

// Requeued reports whether the task's job is still in the queue for another attempt.
func (t *Task) Requeued() bool { return slices.Contains(t.engine.jobs, t.job) }

// Redo reports whether the event is redelivered if the handler crashes or fails.
func (t *Task) Redo() bool { return t.engine.Plan.Mode == Functions }

func (t *Task) String() string {
	s := fmt.Sprintf("t%d %s", t.ID, t.What)
	if t.Kind != "" {
		s += " " + t.Kind
	}
	if t.Socket != nil {
		s += " " + t.Socket.String()
	}
	if about, ok := t.About.(fmt.Stringer); ok {
		s += " " + about.String()
	}
	return s
}

// verdict is the scheduler's decision about one operation.
type verdict uint8

const (
	run       verdict = iota + 1
	fail              // answer ErrInjected, do nothing
	doAndFail         // do it and answer ErrInjected
	die               // stop here
	doAndDie          // do it and stop
	vanish            // for Post: the front disconnects a slow reader
	deny              // for Post and Stat: the front wrongly reports the connection as gone
)

func (v verdict) String() string {
	return [...]string{"", "ok", "FAILS", "DONE BUT REPORTED AS FAILED", "CRASH BEFORE", "CRASH AFTER", "SLOW READER", "DENIED"}[v]
}

// opKind is what a task is about to do.
type opKind uint8

const (
	opRead opKind = iota + 1
	opWrite
	opPost
	opClose
	opStat
	opSend
	opPush
)

// op is an operation that waits for its release.
type op struct {
	kind opKind
	name string
	key  table.Key
	ops  []table.Op
	conn gateway.Conn
	msg  gateway.Message
	note string
	body []byte // of a job
}

func (o *op) fault(done, killed bool) Fault {
	f := Fault{Op: o.name, Done: done, Killed: killed}
	if o.kind == opSend {
		f.JobKind = o.note
		f.JobBody = string(o.body)
	}
	return f
}

// order returns a sort key for operations that one task has waiting at the same time.
func (o *op) order() string {
	key := o.key
	if len(o.ops) > 0 {
		key = o.ops[0].Key
	}
	return fmt.Sprintf("%d %s %s %v %q %s %s", o.kind, o.name, o.conn, key, o.msg.Data, o.note, o.body)
}

// compare orders two operations. Most differ in their connection, which saves formatting a sort key.
func (o *op) compare(p *op) int {
	if n := cmp.Or(cmp.Compare(o.kind, p.kind), cmp.Compare(o.name, p.name), cmp.Compare(o.conn, p.conn)); n != 0 {
		return n
	}
	return cmp.Compare(o.order(), p.order())
}

// waiting is an operation that is blocked in Engine.gate until the scheduler releases it.
type waiting struct {
	task    *Task
	op      op
	ctx     context.Context
	release chan verdict
	frozen  int // not to be picked before this step
}

type taskKey struct{}

func taskOf(ctx context.Context) *Task {
	t, ok := ctx.Value(taskKey{}).(*Task)
	if !ok {
		panic("operation outside a task")
	}
	return t
}

// TaskOf returns the task to which the context belongs.
func TaskOf(ctx context.Context) *Task { return taskOf(ctx) }

// step waits until the scheduler lets an operation happen.
func (t *Task) step(ctx context.Context, o op, do func() error) error {
	e := t.engine
	w := &waiting{task: t, op: o, ctx: ctx}
	e.mu.Lock()
	dead := t.proc.dead
	quick := e.quick
	if !dead && !quick { // nobody would release the operation of a dead process
		w.release = make(chan verdict)
		e.unsorted = true
		e.gate = append(e.gate, w)
	}
	e.mu.Unlock()
	if dead {
		runtime.Goexit()
	}
	if quick {
		return w.perform(run, do)
	}
	v := <-w.release
	if v == die {
		runtime.Goexit()
	}
	var err error
	if v != fail {
		err = w.perform(v, do)
	}
	if v == doAndDie {
		runtime.Goexit()
	}
	if err == nil && v == doAndFail && o.kind == opWrite {
		reach.LostAnswer()
	}
	if err == nil && (v == fail || v == doAndFail) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return ErrInjected
	}
	return err
}

// perform does an operation. The scheduler is waiting meanwhile.
func (w *waiting) perform(v verdict, do func() error) error {
	e := w.task.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	e.slow = v == vanish
	e.watch.Step(w.task)
	err := do()
	e.watch.Step(w.task)
	e.traceOp(w, v, err)
	return err
}

// newTask makes the task that is to run a handler; begin starts it.
func (e *Engine) newTask(what string, proc *process, k *Socket) *Task {
	e.taskCount++
	t := &Task{engine: e, ID: e.taskCount, What: what, proc: proc, Socket: k, Start: e.Step, At: e.Now(), Begun: time.Now(), Attempt: 1}
	t.ctx = context.WithValue(proc.ctx, taskKey{}, t)
	e.tasks = append(e.tasks, t)
	if k != nil && what != "job" {
		k.busy = t
	}
	return t
}

// begin starts the handler. From here on the task must not be touched before the
// scheduler has waited for it.
func (t *Task) begin(fn func(ctx context.Context) (any, error)) {
	e := t.engine
	e.tracef("%v begins", t)
	e.watch.Began(t)
	e.started = true
	do := func() {
		ended := false
		var result any
		var err error
		defer func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			t.Result = result
			t.Err = err
			t.Killed = !ended
			t.done = true
		}()
		result, err = fn(t.ctx)
		ended = true
	}
	if n := len(e.workers); n > 0 {
		w := e.workers[n-1]
		e.workers = e.workers[:n-1]
		w <- do
		return
	}
	w := make(chan func(), 1)
	w <- do
	go e.work(w)
}

// work runs one task after another, until one is killed. Goroutines are reused because growing new
// stacks took a tenth of the run time.
func (e *Engine) work(todo chan func()) {
	for do := range todo {
		do()
		e.mu.Lock()
		e.workers = append(e.workers, todo)
		e.mu.Unlock()
	}
}
