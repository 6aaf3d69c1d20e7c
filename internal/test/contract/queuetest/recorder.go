package queuetest

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"blindpost/shared/queue"
)

// run is one attempt that a handler made.
type run struct {
	job   queue.Job
	start time.Time
	ok    bool
	// overlapped says that another job of the group was under way at the start.
	overlapped bool
}

// recorder records what a queue runs. Within a scenario every kind of job is sent
// once, unless the scenario says otherwise.
type recorder struct {
	mu      sync.Mutex
	runs    []run // in the order in which they ended
	busy    map[string]int
	changed chan struct{}
}

func newRecorder() *recorder {
	return &recorder{busy: map[string]int{}, changed: make(chan struct{})}
}

// settings wraps a handler (nil: one that succeeds) so that its runs are
// recorded.
func (rec *recorder) settings(h queue.Handler) Settings {
	return Settings{MaxAttempts: 3, Handler: func(ctx context.Context, j queue.Job) (err error) {
		r := rec.begin(j)
		defer func() { rec.end(r) }()
		if h != nil {
			err = h(ctx, j)
		}
		r.ok = err == nil
		return err
	}}
}

func (rec *recorder) begin(j queue.Job) run {
	r := run{job: j, start: time.Now()}
	r.job.Body = bytes.Clone(j.Body)
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r.overlapped = j.Group != "" && rec.busy[j.Group] > 0
	rec.busy[j.Group]++
	return r
}

func (rec *recorder) end(r run) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.busy[r.job.Group]--
	rec.runs = append(rec.runs, r)
	close(rec.changed)
	rec.changed = make(chan struct{})
}

// first returns the first successful run of a kind.
func (rec *recorder) first(kind string) (run, bool) {
	i := slices.IndexFunc(rec.runs, func(r run) bool { return r.ok && r.job.Kind == kind })
	if i < 0 {
		return run{}, false
	}
	return rec.runs[i], true
}

func (rec *recorder) has(kind string) bool {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	_, ok := rec.first(kind)
	return ok
}

// wait returns the first successful run of each kind.
func (rec *recorder) wait(t *testing.T, kinds ...string) []run {
	t.Helper()
	late := time.NewTimer(waitTimeout)
	defer late.Stop()
	for {
		var got []run
		var missing string
		rec.mu.Lock()
		for _, k := range kinds {
			if r, ok := rec.first(k); ok {
				got = append(got, r)
			} else {
				missing = k
			}
		}
		changed := rec.changed
		rec.mu.Unlock()
		if missing == "" {
			return got
		}
		select {
		case <-changed:
		case <-late.C:
			t.Fatalf("the job %s did not succeed within %v", missing, waitTimeout)
		}
	}
}

// attempts lists the attempt numbers of a kind in the order of the runs.
func (rec *recorder) attempts(kind string) []int {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	var n []int
	for _, r := range rec.runs {
		if r.job.Kind == kind {
			n = append(n, r.job.Attempt)
		}
	}
	return n
}

// wantOrder checks that the first successful runs ended in this order.
func (rec *recorder) wantOrder(t *testing.T, kinds ...string) {
	t.Helper()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	var got []string
	for _, r := range rec.runs {
		if r.ok && slices.Contains(kinds, r.job.Kind) && !slices.Contains(got, r.job.Kind) {
			got = append(got, r.job.Kind)
		}
	}
	if !slices.Equal(got, kinds) {
		t.Errorf("order is %v, want %v", got, kinds)
	}
}

// wantNoOverlap checks that no two runs of one group were under way at once.
func (rec *recorder) wantNoOverlap(t *testing.T) {
	t.Helper()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for _, r := range rec.runs {
		if r.overlapped {
			t.Errorf("%s ran beside another job of its group", r.job.Kind)
		}
	}
}
