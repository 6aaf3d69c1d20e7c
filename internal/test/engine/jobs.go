package engine

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/queue"
)

// job is an entry of the simulated queue. It stays there until a run succeeds, or longer if it is
// to be delivered twice.
type job struct {
	queue.Job
	at      time.Time
	busy    *Task
	attempt int
	again   bool // it is redelivered although it has succeeded
	// behind is the id of the last frame ahead of the job, in a queue that carries both frames and jobs.
	behind int
	// unanswered counts the pushes that got no answer in the unbroken line of jobs that has led to this one.
	unanswered int
}

// queueOfTask is the simulated queue. It finds the engine through the task in the context.
type queueOfTask struct{}

var _ queue.Queue = queueOfTask{}

func (queueOfTask) Send(ctx context.Context, j queue.Job) error {
	t := taskOf(ctx)
	e := t.engine
	skew := e.skew.Load()
	err := t.step(ctx, op{kind: opSend, name: "send", note: j.Kind, body: j.Body}, func() error {
		if m := e.mutation; m != nil && m.Send != nil && !m.Send(e, j) {
			return nil
		}
		e.jobCount++
		if j.Kind == jobLost || j.Kind == jobEnd {
			t.attended = append(t.attended, gateway.Conn(j.Group))
		}
		j.Body = bytes.Clone(j.Body)
		at := j.At
		if by := time.Duration(e.skew.Load() - skew); by < 0 && !at.IsZero() {
			at = at.Add(by) // keep the delay that the handler intended before the clock went back
		}
		e.jobs = append(e.jobs, &job{Job: j, at: e.hastenRetry(t, j, at), unanswered: t.unanswered})
		return nil
	})
	if m := e.mutation; m != nil && m.BelievedEnd && (j.Kind == jobLost || j.Kind == jobEnd) && t.Kind != jobLost && t.Kind != jobEnd {
		return nil
	}
	return err
}

// The jobs with which the core ends a connection that the front reports as gone.
const (
	jobLost = "gone"
	jobEnd  = "end"
)

// due reports whether a job may run: its time has come and nothing of its group is before it. A
// delayed job may become due while a newer one is running. Only an unordered queue does that, but
// the relay must tolerate it.
func (e *Engine) due(i int) bool {
	j := e.jobs[i]
	if j.busy != nil || j.at.After(e.Now()) {
		return false
	}
	if j.Group == "" {
		return true
	}
	if e.waitsForFrames(j) {
		return false
	}
	for _, before := range e.jobs[:i] {
		if before.Group == j.Group && !before.at.After(e.Now()) {
			return false
		}
	}
	return true
}

// waitsForFrames reports whether a connection's job must wait for frames that were queued before it. On AWS the
// jobs and frames of a connection share one FIFO group.
func (e *Engine) waitsForFrames(j *job) bool {
	k := e.socks[gateway.Conn(j.Group)]
	if e.Plan.Mode == OneProcess || e.Plan.Loose || k == nil {
		return false
	}
	if j.behind == 0 {
		j.behind = e.frameCount
	}
	return slices.ContainsFunc(k.inbound, func(ev *event) bool { return ev.id <= j.behind && !ev.pastEnd })
}

func (e *Engine) runJob(j *job) {
	j.attempt++
	p := e.handlerProcess()
	run := j.Job
	run.Attempt = j.attempt
	t := e.newTask("job", p, nil)
	t.Kind = j.Kind
	t.Attempt = j.attempt
	t.job = j
	j.busy = t
	t.begin(func(ctx context.Context) (any, error) { return nil, p.relay.Job(ctx, run) })
}

// jobEnded is called when a run of a job is over.
func (e *Engine) jobEnded(t *Task, failed bool) {
	j := t.job
	j.busy = nil
	switch {
	case !failed && !j.again && e.fault(e.Plan.Faults.Twice):
		e.tracef("%v runs again", t)
		j.again = true
		j.at = e.Now().Add(time.Duration(e.Rand.IntN(60)) * time.Second)
		return
	case failed && j.attempt < maxAttempts:
		j.at = e.Now().Add(time.Duration(j.attempt) * time.Second)
		return
	case failed:
		e.Violate("jobs", "%v fails again and again: %v", t, t.Err)
	}
	e.jobs = slices.DeleteFunc(e.jobs, func(x *job) bool { return x == j })
}

type pusherOfTask struct{}

var _ push.Sender = pusherOfTask{}

// Send simulates the push provider and its failures. It may refuse one push or all pushes for some
// minutes, with or without a retry delay, accept a push but report an error, or report a dead
// token. In some schedules it delivers every push without answering; see unanswered.go.
func (pusherOfTask) Send(ctx context.Context, n push.Notification) error {
	t := taskOf(ctx)
	e := t.engine
	err := t.step(ctx, op{kind: opPush, name: "push"}, func() error {
		if e.Now().Before(e.noPushes) && !e.calm {
			return e.refusal()
		}
		e.world.Pushed(t, n)
		if e.fault(e.Plan.Faults.Refuse) {
			return push.ErrTokenGone
		}
		if e.Plan.Unanswered {
			return e.leaveUnanswered(t)
		}
		return nil
	})
	if errors.Is(err, ErrInjected) {
		return e.refusal()
	}
	return err
}

// refusal returns the error of a provider that currently accepts no pushes.
func (e *Engine) refusal() error {
	f := &push.Failure{Cause: push.Unavailable, Provider: "provider", Reason: "busy"}
	switch e.Step % 5 {
	case 0:
		f.Cause = push.Refused
	case 1:
		f.Cause = push.Suspended
	case 2:
		f.After = time.Duration(e.Step%60) * time.Second
	}
	return f
}
