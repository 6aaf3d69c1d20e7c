package engine

import (
	"reflect"
	"slices"
	"sync/atomic"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// This file hashes the state of a world for a search. The hash includes no global counter of steps
// or handlers, because two orders with the same effects must give the same hash.

// local represents a handler's local variables in the hash. They cannot be read directly, but they are
// determined by the handler's event and by the results that it has seen since, so those are hashed instead.
type local struct {
	idSource *idSource
	past     sum
	jobs     sum // how many it has sent
	moved    int // the step of its last move
}

// idSource gives a handler ids and random bytes that do not depend on what other handlers have drawn.
type idSource struct {
	name  sum // of the handler
	drawn atomic.Uint64
}

func (d *idSource) nextID() uint64 { return uint64(d.name.and(sum(d.drawn.Add(1)))) | 1<<63 }

// recordResult adds the result of an operation to the hash of the handler's history.
func recordResult[T any](t *Task, answer T) {
	if t.engine.walk != nil {
		t.local.past = t.local.past.and(sumOf(answer))
	}
}

// memory holds hashes of the in-process state that handlers can read without going through the scheduler.
type memory struct {
	seen  sum // the clock, the fields of the single process, and which connections are gone
	locks sum
}

func (w *walk) sumMemory() memory {
	s := sumOf(w.Now())
	if w.Plan.Mode == Functions {
		return memory{seen: s}
	}
	var d deepHasher
	s = s.and(d.sum(reflect.ValueOf(w.proc.relay)))
	for _, k := range w.list {
		if !k.gone {
			s += sumText(string(k.ID))
		}
	}
	return memory{s, d.locks}
}

// sumState is the hash of table, front, queue, handlers, peers and memory.
func (w *walk) sumState() sum {
	s := sumOf(w.shared, w.heard, w.acted, w.injected, w.pushes, w.sweepDue).and(w.sumTables(), w.sumJobs(), w.sumTasks())
	for _, k := range w.list {
		s += k.sum()
	}
	return s
}

func (k *Socket) sum() sum {
	s := sumOf(k.ID, k.disconnected, k.attached)
	if k.disconnected {
		return s
	}
	s = s.and(sumOf(k.open, k.closed, k.vanished, k.byPeer, k.Code, k.sent, k.OpenedAt, k.activeAt, k.endAt, k.cutAt, k.retryAt))
	if k.warm != nil && !k.warm.dead && (k.attached || len(k.inbound) > 0) {
		s = s.and(sumOf(k.warm.relay))
	}
	for _, ev := range k.inbound {
		s = s.and(sumOf(ev.kind, ev.nth, ev.data, ev.marks, ev.at, ev.attempts))
	}
	for _, f := range k.read {
		if !k.vanished && !k.closed { // otherwise no pong comes
			s = s.and(sum(f.Mark))
		}
	}
	return s
}

func (w *walk) sumTables() sum {
	if w.tables != 0 {
		return w.tables
	}
	for _, t := range []*mem.Table{w.durable.(*mem.Table), w.memory} {
		if err := t.Scan(background, func(it table.Item) error { w.tables += sumOf(it); return nil }); err != nil {
			w.Violate("storage", "failed to read the table: %v", err)
		}
	}
	return w.tables
}

// sumJobs hashes the queue, with each job's position in its group and behind its connection's frames.
func (w *walk) sumJobs() (s sum) {
	for i, j := range w.jobs {
		frames := 0
		if k := w.socks[gateway.Conn(j.Group)]; k != nil {
			frames = count(k.inbound, func(ev *event) bool { return j.behind > 0 && ev.id <= j.behind })
		}
		before := count(w.jobs[:i], func(o *job) bool { return j.Group != "" && o.Group == j.Group })
		s += sumOf(j.name, j.Job, j.at, j.attempt, frames, before)
	}
	return s
}

// sumTasks hashes the running handlers, with the order of those that wait for a lock.
func (w *walk) sumTasks() (s sum) {
	for _, t := range w.tasks {
		before := 0
		if w.Plan.Mode == OneProcess && w.blocked(t) {
			before = count(w.tasks, func(o *Task) bool { return w.blocked(o) && o.local.moved < t.local.moved })
		}
		s += t.local.idSource.name.and(sum(t.local.idSource.drawn.Load()), t.local.past, sum(before))
	}
	for _, o := range w.gate {
		s += o.name
	}
	return s
}

// blocked reports whether a handler waits for a lock or a timer.
func (w *walk) blocked(t *Task) bool {
	return !slices.ContainsFunc(w.gate, func(o *waiting) bool { return o.task == t })
}

func count[T any](all []T, is func(T) bool) (n int) {
	for _, x := range all {
		if is(x) {
			n++
		}
	}
	return n
}

// touch is what a move has read and changed, one bit for each thing. Keys may share a bit,
// which only makes fewer moves commute.
type touch struct{ read, changed uint64 }

const (
	// touchChecked is changed by everything that a model checks: writes, posts, and the start and
	// end of a handler. Their order may matter to the model even if the resulting state is the
	// same.
	touchChecked = 1 << iota
	touchMemory
	touchAll = 1<<64 - 1
)

func (a touch) commutes(b touch) bool {
	return a.changed&(b.read|b.changed) == 0 && b.changed&a.read == 0
}

// add records the keys that o reads and writes. Each key is hashed to one of the 62 bits above the two flags.
// A write also sets the bit of its whole partition, so that it conflicts with queries.
func (a *touch) add(o *op) {
	bit := func(partition, sort string) uint64 { return 4 << (sumText(partition).and(sumText(sort)) % 62) }
	switch o.name {
	case "get":
		a.read |= bit(o.key.Partition, o.key.Sort)
	case "query":
		a.read |= bit(o.key.Partition, "")
	default:
		a.changed |= touchChecked
	}
	for i := range o.ops {
		k := o.ops[i].Key
		a.changed |= bit(k.Partition, k.Sort) | bit(k.Partition, "")
	}
}
