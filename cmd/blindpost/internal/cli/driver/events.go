package driver

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"blindpost/shared/client/skald"
)

// Events is a queue of a peer's events that have not been consumed yet.
type Events struct {
	mu      sync.Mutex
	waiting []any
	changed chan struct{} // closed and replaced with each event
}

// NewEvents makes an empty queue.
func NewEvents() *Events { return &Events{changed: make(chan struct{})} }

func (q *Events) Put(e any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, e)
	close(q.changed)
	q.changed = make(chan struct{})
}

// Left returns the events that are still in the queue.
func (q *Events) Left() []any {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.waiting)
}

// TakeEvent removes and returns the first event of type E that fits accepts; a nil fits accepts any. If there is no
// such event, it returns a channel that is closed when the next event is queued.
func TakeEvent[E any](q *Events, fits func(E) bool) (found E, ok bool, changed <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, e := range q.waiting {
		if v, is := e.(E); is && (fits == nil || fits(v)) {
			q.waiting = slices.Delete(q.waiting, i, i+1)
			return v, true, nil
		}
	}
	return found, false, q.changed
}

// Await is like TakeEvent, but waits for the event until ctx ends. what describes the event in the error.
func Await[E any](ctx context.Context, q *Events, what string, fits func(E) bool) (E, error) {
	for {
		e, ok, changed := TakeEvent(q, fits)
		if ok {
			return e, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return e, fmt.Errorf("%s did not arrive", what)
		}
	}
}

// Take queues an event. It has the signature of the OnEvent callback of a Skald agent or client.
func (q *Events) Take(_ context.Context, e skald.Event) { q.Put(e) }

// Complaints returns what should not have happened: messages that were refused
// and errors that no check has waited for.
func (q *Events) Complaints() []error {
	var all []error
	for _, e := range q.Left() {
		switch e := e.(type) {
		case skald.Dropped:
			all = append(all, fmt.Errorf("a message was refused: %w", e.Err))
		case skald.Fault:
			all = append(all, e.Err)
		}
	}
	return all
}
