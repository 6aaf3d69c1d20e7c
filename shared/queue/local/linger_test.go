package local_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/queue"
	"blindpost/shared/queue/local"
)

func TestWorkerLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ran := make(chan string)
		q := local.New(local.Options{Linger: time.Second, Handler: func(context.Context, queue.Job) error {
			stack := make([]byte, 64)
			runtime.Stack(stack, false)
			ran <- strings.Fields(string(stack))[1] // "goroutine 7 [running]"
			return nil
		}})
		workerAfter := func(pause time.Duration) string {
			time.Sleep(pause)
			mustSend(t, q, queue.Job{Kind: "push"})
			return <-ran
		}
		first := workerAfter(0)
		for range 3 {
			if workerAfter(time.Second-1) != first {
				t.Error("a job got a new goroutine while one lingered")
			}
		}
		if workerAfter(time.Second+1) == first {
			t.Error("a worker has lingered too long")
		}
		wantClose(t, q) // the bubble fails if a worker remains
	})
}
