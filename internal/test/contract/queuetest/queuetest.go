// Package queuetest is the suite that every implementation of queue.Queue passes. It requires no
// more than the contract does: a job may come late and may come twice, so nothing here counts runs
// exactly, and order is determined by each job's first successful run.
package queuetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/queue"
)

// Settings are what a scenario needs of a queue.
type Settings struct {
	Handler queue.Handler
	// MaxAttempts is the number of failed attempts after which the queue gives up on a job.
	MaxAttempts int
}

// Open makes an empty queue that runs its jobs until the test ends; t.Cleanup
// closes it. At least four ungrouped jobs must be able to run at once.
type Open func(t *testing.T, s Settings) queue.Queue

// waitTimeout is how long a scenario waits for a job. Only a failing scenario waits for
// so long.
const waitTimeout = time.Minute

// delay is how far in the future delayed jobs are sent; SQS counts seconds.
const delay = time.Second

// Run runs the suite in real time, for a queue that lives elsewhere.
func Run(t *testing.T, open Open) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) { s.run(t, open) })
	}
}

// RunInBubble runs each scenario in a synctest bubble of its own, for a queue in
// this process. It takes no real time, and fails if a goroutine is left over.
func RunInBubble(t *testing.T, open Open) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { s.run(t, open) })
		})
	}
}

var scenarios = []struct {
	name string
	run  func(t *testing.T, open Open)
}{
	{"a job arrives as it was sent", arrives},
	{"the sender may reuse the body", bodyIsCopied},
	{"a job does not run before its time", notBeforeItsTime},
	{"a job for the past runs now", past},
	{"an ended context sends nothing", endedContext},
	{"jobs without a group run in parallel", parallel},
	{"jobs of a group run one after another in order", groupOrder},
	{"delayed jobs of a group run in the order of their times", groupDelayed},
	{"a group that hangs holds up nobody else", hangingGroup},
	{"a failed job is tried again", triedAgain},
	{"a panic is a failed attempt", panics},
	{"a group keeps its order while a job is tried again", orderInRetry},
	{"a hopeless job does not stop its group", alwaysFails},
	{"a handler can send", handlerSends},
}

func arrives(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	body := []byte{0, 1, 0xfe, 0xff, '"', '\n'}
	send(t, q, queue.Job{Kind: "push", Group: "g/1", Body: body, Attempt: 99})
	send(t, q, queue.Job{Kind: "bare"})
	for _, r := range rec.wait(t, "push", "bare") {
		switch r.job.Kind {
		case "push":
			if r.job.Group != "g/1" || !bytes.Equal(r.job.Body, body) {
				t.Errorf("job changed on its way: group %q, body %x, want g/1 and %x", r.job.Group, r.job.Body, body)
			}
		case "bare":
			if r.job.Group != "" || len(r.job.Body) != 0 {
				t.Errorf("job changed on its way: group %q, body %x, want both empty", r.job.Group, r.job.Body)
			}
		}
		if r.job.Attempt < 1 || r.job.Attempt > 3 {
			t.Errorf("attempt of %s is %d, want 1 to 3", r.job.Kind, r.job.Attempt)
		}
	}
}

func bodyIsCopied(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	body := []byte("before")
	send(t, q, queue.Job{Kind: "k", Body: body, At: time.Now().Add(delay)})
	copy(body, "after!")
	if r := rec.wait(t, "k")[0]; string(r.job.Body) != "before" {
		t.Errorf("the job's body is %q, want it as it was at Send", r.job.Body)
	}
}

func notBeforeItsTime(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	at := time.Now().Add(delay)
	send(t, q, queue.Job{Kind: "grouped", Group: "g", At: at})
	send(t, q, queue.Job{Kind: "bare", At: at})
	for _, r := range rec.wait(t, "grouped", "bare") {
		if r.start.Before(at) {
			t.Errorf("%s ran %v too early", r.job.Kind, at.Sub(r.start))
		}
	}
}

func past(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	send(t, q, queue.Job{Kind: "yesterday", At: time.Now().Add(-24 * time.Hour)})
	send(t, q, queue.Job{Kind: "long ago", At: time.Unix(1, 0), Group: "g"})
	rec.wait(t, "yesterday", "long ago")
}

func endedContext(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := q.Send(ctx, queue.Job{Kind: "k"}); !errors.Is(err, context.Canceled) {
		t.Errorf("Send with an ended context: %v, want context.Canceled", err)
	}
}

func parallel(t *testing.T, open Open) {
	// Each of the four ends only when all of them have begun.
	var all sync.WaitGroup
	all.Add(4)
	var once [4]sync.Once
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		once[j.Body[0]].Do(all.Done)
		all.Wait()
		return nil
	}))
	kinds := []string{"a", "b", "c", "d"}
	for i, k := range kinds {
		send(t, q, queue.Job{Kind: k, Body: []byte{byte(i)}})
	}
	rec.wait(t, kinds...)
}

func groupOrder(t *testing.T, open Open) {
	const n = 30
	rec := newRecorder()
	q := open(t, rec.settings(func(context.Context, queue.Job) error {
		<-time.After(time.Millisecond) // long enough for another to get in between
		return nil
	}))
	var want [2][]string
	for i := range n {
		for g := range want {
			kind := fmt.Sprintf("%d/%02d", g, i)
			want[g] = append(want[g], kind)
			send(t, q, queue.Job{Kind: kind, Group: fmt.Sprint("group", g)})
		}
	}
	rec.wait(t, slices.Concat(want[0], want[1])...)
	rec.wantOrder(t, want[0]...)
	rec.wantOrder(t, want[1]...)
	rec.wantNoOverlap(t)
}

func groupDelayed(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(nil))
	now := time.Now()
	send(t, q, queue.Job{Kind: "third", Group: "g", At: now.Add(3 * delay)})
	send(t, q, queue.Job{Kind: "second", Group: "g", At: now.Add(delay)})
	send(t, q, queue.Job{Kind: "first", Group: "g"})
	rec.wait(t, "first", "second", "third")
	rec.wantOrder(t, "first", "second", "third")
	rec.wantNoOverlap(t)
}

func hangingGroup(t *testing.T, open Open) {
	free := make(chan struct{})
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		if j.Kind == "hang" {
			<-free
		}
		return nil
	}))
	release := sync.OnceFunc(func() { close(free) })
	t.Cleanup(release)
	send(t, q, queue.Job{Kind: "hang", Group: "g"})
	send(t, q, queue.Job{Kind: "behind", Group: "g"})
	send(t, q, queue.Job{Kind: "other", Group: "h"})
	send(t, q, queue.Job{Kind: "bare"})
	rec.wait(t, "other", "bare")
	if rec.has("behind") {
		t.Error("a job ran while the one before it in its group was running")
	}
	release()
	rec.wait(t, "hang", "behind")
	rec.wantOrder(t, "hang", "behind")
}

func triedAgain(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		if j.Attempt < 3 {
			return errors.New("not yet")
		}
		return nil
	}))
	send(t, q, queue.Job{Kind: "bare", Body: []byte("b")})
	send(t, q, queue.Job{Kind: "grouped", Group: "g", Body: []byte("b")})
	for _, r := range rec.wait(t, "bare", "grouped") {
		if r.job.Attempt != 3 || string(r.job.Body) != "b" {
			t.Errorf("%s succeeded at attempt %d with body %q, want attempt 3 with body b", r.job.Kind, r.job.Attempt, r.job.Body)
		}
	}
	for _, k := range []string{"bare", "grouped"} {
		if got := rec.attempts(k); !slices.Equal(slices.Compact(got), []int{1, 2, 3}) {
			t.Errorf("attempts of %s: %v, want 1, 2 and 3", k, got)
		}
	}
}

func panics(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		if j.Kind == "bomb" && j.Attempt == 1 {
			panic("boom")
		}
		return nil
	}))
	send(t, q, queue.Job{Kind: "bomb", Group: "g"})
	send(t, q, queue.Job{Kind: "behind", Group: "g"})
	rec.wait(t, "bomb", "behind")
	rec.wantOrder(t, "bomb", "behind")
}

func orderInRetry(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		if j.Kind == "second" && j.Attempt < 3 {
			return errors.New("not yet")
		}
		return nil
	}))
	for _, k := range []string{"first", "second", "third", "fourth"} {
		send(t, q, queue.Job{Kind: k, Group: "g"})
	}
	rec.wait(t, "first", "second", "third", "fourth")
	rec.wantOrder(t, "first", "second", "third", "fourth")
	rec.wantNoOverlap(t)
}

func alwaysFails(t *testing.T, open Open) {
	rec := newRecorder()
	q := open(t, rec.settings(func(_ context.Context, j queue.Job) error {
		if j.Kind == "hopeless" {
			return errors.New("never")
		}
		return nil
	}))
	send(t, q, queue.Job{Kind: "hopeless", Group: "g"})
	send(t, q, queue.Job{Kind: "behind", Group: "g"})
	send(t, q, queue.Job{Kind: "hopeless"})
	send(t, q, queue.Job{Kind: "bare"})
	rec.wait(t, "behind", "bare")
	if got := rec.attempts("hopeless"); !slices.Contains(got, 3) {
		t.Errorf("the job behind it ran before the last of 3 attempts: %v", got)
	}
	if rec.has("hopeless") {
		t.Error("a job that always fails has succeeded")
	}
}

func handlerSends(t *testing.T, open Open) {
	rec := newRecorder()
	var q queue.Queue
	ready := make(chan struct{})
	q = open(t, rec.settings(func(ctx context.Context, j queue.Job) error {
		<-ready
		if j.Kind == "parent" {
			return q.Send(ctx, queue.Job{Kind: "child", Group: j.Group})
		}
		return nil
	}))
	close(ready)
	send(t, q, queue.Job{Kind: "parent", Group: "g"})
	rec.wait(t, "parent", "child")
}

func send(t *testing.T, q queue.Queue, j queue.Job) {
	t.Helper()
	if err := q.Send(t.Context(), j); err != nil {
		t.Fatalf("failed to send %s: %v", j.Kind, err)
	}
}
