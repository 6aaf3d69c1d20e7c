package sqs_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/queue"
)

func TestSendBatch(t *testing.T) {
	const (
		batch = "SendMessageBatch"
		one   = "SendMessage" // also each entry of a batch
	)
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		onlyFIFO bool
		// failing are the positions in actions that SQS refuses.
		failing []int
		actions []string
		want    error
	}{
		"one queue":                        {onlyFIFO: true, actions: []string{batch, one, one}},
		"two queues":                       {actions: []string{one, one}},
		"the batch is refused":             {onlyFIFO: true, failing: []int{0}, actions: []string{batch}, want: refused},
		"the first is refused once":        {onlyFIFO: true, failing: []int{1}, actions: []string{batch, one, one, one}},
		"the second is refused once":       {onlyFIFO: true, failing: []int{2}, actions: []string{batch, one, one, one}},
		"the first is refused twice":       {onlyFIFO: true, failing: []int{1, 3}, actions: []string{batch, one, one, one}, want: refused},
		"the second is refused twice":      {onlyFIFO: true, failing: []int{2, 3}, actions: []string{batch, one, one, one}, want: refused},
		"the second queue refuses its job": {failing: []int{1}, actions: []string{one, one}, want: refused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				var mu sync.Mutex
				ran := map[string]time.Duration{}
				s := open(t, settings{onlyFIFO: c.onlyFIFO, handler: func(_ context.Context, j queue.Job) error {
					mu.Lock()
					defer mu.Unlock()
					if _, twice := ran[j.Kind]; twice {
						t.Errorf("the job %s ran twice, want once", j.Kind)
					}
					ran[j.Kind] = time.Since(begin).Truncate(time.Second)
					return nil
				}})
				var actions []string
				s.server.Fail(func(action string) error {
					if action != batch && action != one {
						return nil
					}
					actions = append(actions, action)
					if slices.Contains(c.failing, len(actions)-1) {
						return refused
					}
					return nil
				})
				err := queue.SendBatch(t.Context(), s.Queue,
					queue.Job{Kind: "later", At: begin.Add(30 * time.Second)}, queue.Job{Kind: "now", Group: "c", Once: true})
				s.server.Fail(nil)
				if !errors.Is(err, c.want) || !slices.Equal(actions, c.actions) {
					t.Errorf("SendBatch = %v after %v, want %v after %v", err, actions, c.want, c.actions)
				}
				time.Sleep(time.Minute)
				mu.Lock()
				defer mu.Unlock()
				if want := (map[string]time.Duration{"later": 30 * time.Second, "now": 0}); err == nil && !maps.Equal(ran, want) {
					t.Errorf("the jobs ran at %v, want %v", ran, want)
				}
			})
		})
	}
}
