package backend

import (
	"fmt"
	"sync"
)

// maxEvents bounds the events that wait for next. Beyond it the oldest are discarded, so that reports of presence and
// pushes never stall a program that only sends.
const maxEvents = 10_000

// event is one of the types in receive.go.
type event = any

// events hands the library's events to the program's calls of next. It holds at most one message, because the library's
// handler waits for that message's ack. Only a late list of phones can follow it, which is too short to push it out.
type events struct {
	isStale func(event) bool

	mu    sync.Mutex
	queue []event
	// lost counts the events that were discarded since the last warning about that.
	lost int
	// fetching gets the result of the next that waits. It is nil if none does.
	fetching chan event
	// unacked is the message that the program has fetched and not acknowledged.
	unacked *messageEvent
}

func (q *events) add(e event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) == maxEvents {
		q.popLocked()
		q.lost++
	}
	q.queue = append(q.queue, e)
	q.deliverLocked()
}

// fetch begins a call of next. The channel gets one event, or nil when a newer call begins.
func (q *events) fetch() (<-chan event, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.unacked != nil {
		f := newFailure("ack_first", "the last message must be acknowledged first")
		f.Data.Event = q.unacked
		return nil, f
	}
	q.finishLocked(nil)
	fetch := make(chan event, 1)
	q.fetching = fetch
	q.deliverLocked()
	return fetch, nil
}

// cancel ends a call of next. It returns nil, unless an event has reached that call meanwhile.
func (q *events) cancel(fetch <-chan event) event {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.fetching == fetch {
		q.finishLocked(nil)
	}
	return <-fetch
}

// ack returns the message that has awaited it. The caller lets that message's handler return.
func (q *events) ack(id string) (*messageEvent, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	m := q.unacked
	switch {
	case m == nil:
		return nil, invalid(codeParams, "no message awaits an ack")
	case m.ID != id:
		return nil, invalid(codeParams, "id must be that of the last message, "+m.ID)
	}
	q.unacked = nil
	return m, nil
}

func (q *events) awaitsAck() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.unacked != nil
}

// deliverLocked gives the oldest event that still holds to the call that waits.
func (q *events) deliverLocked() {
	if q.fetching != nil && q.lost > 0 {
		q.finishLocked(warning("events_lost", fmt.Sprintf("%d events were not fetched in time; none of them was a message", q.lost)))
		q.lost = 0
	}
	for q.fetching != nil && len(q.queue) > 0 {
		e := q.popLocked()
		m, isMessage := e.(*messageEvent)
		switch {
		case !q.isStale(e):
			q.unacked = m
			q.finishLocked(e)
		case isMessage:
			close(m.handled)
		}
	}
}

func (q *events) popLocked() event {
	e := q.queue[0]
	q.queue[0] = nil
	q.queue = q.queue[1:]
	return e
}

// finishLocked answers the call that waits, if there is one.
func (q *events) finishLocked(e event) {
	if q.fetching != nil {
		q.fetching <- e
		q.fetching = nil
	}
}
