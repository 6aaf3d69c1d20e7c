package skald

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// A full queue blocks waitRoom, which the connection's reader calls, but never blocks push.
func TestEventQueueStopsTheReaderNotTheWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &eventQueue{limit: 2}
		room := func() bool {
			ctx, cancel := context.WithCancelCause(t.Context())
			got := make(chan error, 1)
			go func() { got <- q.waitRoom(ctx) }()
			synctest.Wait()
			cancel(errDisk)
			err := <-got
			if err != nil && !errors.Is(err, errDisk) {
				t.Fatal(err)
			}
			return err == nil
		}
		q.push(Fault{}, 0)
		if !room() {
			t.Error("waitRoom blocked with 1 of 2 events queued, want it to return")
		}
		q.push(Fault{}, 0)
		if room() {
			t.Error("waitRoom returned with 2 of 2 events queued, want it to block")
		}
		q.push(Fault{}, 0) // may go over the bound

		// While a request awaits its answer, the limit is queueGrowth times as high, so that the answer can be
		// read.
		q.addRequests(1)
		if !room() {
			t.Error("waitRoom blocked while a request was waiting, want a higher limit")
		}
		for range 2*queueGrowth - 3 {
			q.push(Fault{}, 0)
		}
		if room() {
			t.Error("waitRoom returned at the higher limit, want it to block")
		}
		q.addRequests(-1)

		for range 2 * queueGrowth {
			if _, ok := q.pop(); !ok {
				t.Fatal("pop reported the end, want an event")
			}
		}
		q.push(Message{}, queueBytes)
		if room() {
			t.Error("the queue has room with 8 MiB queued, want it full")
		}
		q.close()
		if _, ok := q.pop(); !ok {
			t.Error("pop after close returned nothing, want the queued event")
		}
		if _, ok := q.pop(); ok {
			t.Error("pop of a closed, empty queue returned an event, want none")
		}
	})
}

// A reader that waits goes on as soon as there is room.
func TestEventQueueWakesTheReader(t *testing.T) {
	for name, free := range map[string]func(*eventQueue){
		"an event is taken": func(q *eventQueue) { q.pop() },
		"an answer is due":  func(q *eventQueue) { q.addRequests(1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &eventQueue{limit: 1}
			q.push(Fault{}, 0)
			read := make(chan error, 1)
			go func() { read <- q.waitRoom(t.Context()) }()
			synctest.Wait()
			if len(read) > 0 {
				t.Fatalf("%s: waitRoom returned while the queue was full", name)
			}
			free(q)
			if err := <-read; err != nil {
				t.Errorf("%s: waitRoom = %v, want nil", name, err)
			}
		})
	}
}

func TestTasksTakeNoRoomFromEvents(t *testing.T) {
	q := &eventQueue{limit: 4}
	for queued := range q.limit {
		if _, isFull := q.stalled(); isFull {
			t.Fatalf("the queue is full with %d messages, want room for %d", queued, q.limit)
		}
		q.push(Message{}, 0)
		for range tasksPerMessage {
			q.push(task(func() {}), 0)
		}
	}
	if _, isFull := q.stalled(); !isFull {
		t.Errorf("the queue has room after %d messages, want it full", q.limit)
	}
}
