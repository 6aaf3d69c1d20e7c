package local

import (
	"errors"
	"time"

	"blindpost/internal/util/panics"
	"blindpost/shared/queue"
)

// setBack is by how much the wall clock must fall behind to count as set back.
const setBack = time.Second

// now returns the queue's own clock: the monotonic time since New, plus any forward jumps of the
// wall clock. Setting the wall clock back does not slow it down. The two clocks are read one after
// the other, so the wall clock constantly seems to lose and gain a little. q.lag tracks those
// losses, so that catching up does not count as a jump.
func (q *Queue) now() time.Duration {
	wall := q.clock().Round(0)
	monotonic := time.Now()
	passed := monotonic.Sub(q.monotonic)
	gain := wall.Sub(q.wall) - passed - q.lag
	q.elapsed += passed + max(0, gain)
	q.lag = max(0, -gain)
	if q.lag >= setBack {
		q.lag = 0
	}
	q.wall = wall
	q.monotonic = monotonic
	return q.elapsed
}

// enqueue adds a job: to the heap if it is not due yet, otherwise to the due ones.
func (q *Queue) enqueue(now time.Duration, e entry) {
	q.seq++
	e.seq = q.seq
	if e.due > now {
		q.delayed.push(e)
		return
	}
	q.dispatch(e)
}

// dispatch gives a due job to the workers. If another job of its group is in progress, the job waits in the
// group's backlog instead. A retried job bypasses the backlog, because it is itself the job in progress.
func (q *Queue) dispatch(e entry) {
	if e.group != "" && e.attempt == 1 {
		if backlog, busy := q.backlogs[e.group]; busy {
			if backlog == nil {
				backlog = new(fifo[entry])
				q.backlogs[e.group] = backlog
			}
			backlog.push(e)
			q.backlogged++
			return
		}
		q.backlogs[e.group] = nil
	}
	q.runnable.push(e)
}

// advanceGroup makes the next job in a group's backlog runnable, or marks the group as idle if there is none.
func (q *Queue) advanceGroup(group string) {
	backlog, busy := q.backlogs[group]
	switch {
	case !busy: // no group, or abandoned
	case backlog == nil || backlog.len() == 0:
		delete(q.backlogs, group)
	default:
		q.backlogged--
		q.runnable.push(backlog.pop())
	}
}

// promote dispatches the jobs that have become due.
func (q *Queue) promote(now time.Duration) {
	for len(q.delayed) > 0 && q.delayed[0].due <= now {
		q.dispatch(q.delayed.pop())
	}
}

// schedule starts workers for the jobs that can run, and sets the timer for the next
// delayed one.
func (q *Queue) schedule(now time.Duration) {
	for want := min(q.maxWorkers, q.busy+q.runnable.len()); q.workers < want; q.workers++ {
		go q.work()
	}
	if len(q.delayed) == 0 {
		if q.armedFor != idle {
			q.timer.Stop()
			q.armedFor = idle
		}
		return
	}
	due := q.delayed[0].due
	if due == q.armedFor {
		return
	}
	q.armedFor = due
	wait := min(due-now, maxWait)
	if q.timer == nil {
		q.timer = time.AfterFunc(wait, q.tick)
	} else {
		q.timer.Reset(wait)
	}
}

// tick runs when the timer fires.
func (q *Queue) tick() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.armedFor = idle
	now := q.now()
	q.promote(now)
	q.schedule(now)
}

// work is a worker: it runs jobs until there are none.
func (q *Queue) work() {
	retired := false
	defer func() {
		if !retired { // the handler has ended the goroutine with runtime.Goexit
			q.mu.Lock()
			defer q.mu.Unlock()
			q.workers--
			q.schedule(q.now())
			q.checkDrained()
		}
	}()
	for {
		e, at, ok := q.next()
		if !ok {
			retired = true
			return
		}
		q.attempt(e, at)
	}
}

// next takes a job to run, and the time at which it was due, or retires the worker.
func (q *Queue) next() (entry, time.Time, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.runnable.len() == 0 {
		q.workers--
		q.checkDrained()
		return entry{}, time.Time{}, false
	}
	q.busy++
	e := q.runnable.pop()
	now := q.now()
	return e, q.wall.Add(e.due - now), true
}

var errGoexit = errors.New("the handler has ended its goroutine")

// attempt runs the handler once. A panic or a Goexit is a failed attempt.
func (q *Queue) attempt(e entry, at time.Time) {
	start := time.Now()
	err := errGoexit
	defer func() {
		q.observer.JobRun(e.kind, int(e.attempt), time.Since(start), err != nil)
		q.finish(e, err)
	}()
	err = q.handle(e, at)
}

func (q *Queue) handle(e entry, at time.Time) (err error) {
	defer panics.Recover(&err, func(v any) {
		q.observer.JobPanic(e.kind)
		panics.Log(q.ctx, q.log, "job panicked", v, "kind", e.kind, "attempt", e.attempt)
	})
	return q.handler(q.ctx, queue.Job{
		Kind:    e.kind,
		Group:   e.group,
		Body:    e.body,
		At:      at,
		Attempt: int(e.attempt),
	})
}

// finish ends an attempt: the job is done, dead, or retried.
func (q *Queue) finish(e entry, err error) {
	switch {
	case err == nil:
		q.settle(e, false)
	case e.attempt >= q.maxAttempts && !q.keepTrying(q.ctx, err):
		q.observer.JobDead(e.kind)
		q.log.Error("job abandoned after its last attempt", "kind", e.kind, "attempts", e.attempt)
		q.settle(e, true)
	default:
		delay := max(0, q.backoff(int(e.attempt)))
		if q.scheduleRetry(e, delay) {
			q.log.Debug("job failed", "kind", e.kind, "attempt", e.attempt, "again_in", delay)
		} else {
			q.log.Info("queue closed before the next attempt of a job", "kind", e.kind, "attempts", e.attempt)
		}
	}
}

// settle ends a job without another attempt.
func (q *Queue) settle(e entry, dead bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy--
	if dead {
		q.dead++
	}
	q.advanceGroup(e.group)
	q.schedule(q.now())
}

// scheduleRetry adds a job for another attempt, unless the queue is closed.
func (q *Queue) scheduleRetry(e entry, delay time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy--
	now := q.now()
	again := !q.closed
	if again {
		e.attempt++
		e.due = after(now, delay)
		q.enqueue(now, e)
	} else {
		q.advanceGroup(e.group)
	}
	q.schedule(now)
	return again
}
