package engine

import (
	"time"

	"blindpost/shared/table"
)

// Watcher is an optional interface of a World that also observes reads, faults and each step.
type Watcher interface {
	// Began is called when an event, a job or a call is given to a handler.
	Began(t *Task)
	// Step is called before and after each operation.
	Step(t *Task)
	// Read is called after each Get, and Queried after each Query.
	Read(t *Task, k table.Key, it table.Item, err error)
	Queried(t *Task, q table.Query)
	// Closing is called when a handler closes a connection, open or not.
	Closing(t *Task, k *Socket)
	// Faulty is called when an operation of a handler was made to fail.
	Faulty(t *Task, f Fault)
	// Shut is called when nothing more can be posted to a connection.
	Shut(k *Socket)
	// Over is called when what was sent with about will not be handled any more.
	Over(about any)
	// Unreported is called when the end of a connection was not handled, and will not be.
	Unreported(k *Socket)
}

// Fault is what went wrong with an operation.
type Fault struct {
	Op     string // get, query, write, transact, post, close, stat, send, push
	Done   bool   // the operation took effect anyway
	Killed bool   // the handler crashed
	// JobKind and JobBody are those of a job that was to be sent.
	JobKind, JobBody string
}

// Passer is an optional interface of a World that chooses the length of idle periods.
type Passer interface {
	// Pass returns how much time passes. It is called only while no handler is running.
	Pass() time.Duration
}

// Namer is a World that makes a trace easier to read.
type Namer interface {
	// Name replaces the keys in a line by readable names.
	Name(line string) string
	// Value describes stored bytes, or returns "" if it does not recognise them.
	Value(raw []byte) string
}

// noWatch is the Watcher for worlds that do not implement one.
type noWatch struct{}

var _ Watcher = noWatch{}

func (noWatch) Began(*Task)                              {}
func (noWatch) Step(*Task)                               {}
func (noWatch) Read(*Task, table.Key, table.Item, error) {}
func (noWatch) Queried(*Task, table.Query)               {}
func (noWatch) Closing(*Task, *Socket)                   {}
func (noWatch) Faulty(*Task, Fault)                      {}
func (noWatch) Shut(*Socket)                             {}
func (noWatch) Over(any)                                 {}
func (noWatch) Unreported(*Socket)                       {}
