package engine

import (
	"time"

	"blindpost/shared/table"
)

// Watcher is a World that wants to know more than what takes effect.
type Watcher interface {
	// Began is called when an event, a job or a call is given to a handler.
	Began(t *Task)
	// Step is called before and after each operation.
	Step(t *Task)
	// Read is an item that was read, Queried a query that was answered.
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
	Done   bool   // it was done all the same
	Killed bool   // the handler has ended with it
	// JobKind and JobBody are those of a job that was to be sent.
	JobKind, JobBody string
}

// Passer is a World that says itself how long nobody does anything.
type Passer interface {
	// Pass is how long, while no handler is at work.
	Pass() time.Duration
}

// Namer is a World that makes a trace easier to read.
type Namer interface {
	// Name is a line with names in it.
	Name(line string) string
	// Value is what stored bytes are; "" if that is unknown.
	Value(raw []byte) string
}

// noWatch is for worlds that are no Watcher.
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
