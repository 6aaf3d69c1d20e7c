package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// Every task must start even while all earlier ones block, and idle workers must be reused. synctest
// fails the test if a worker is still running at its end.
func TestWorkerPoolRunsTasksBehindBlockedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 100
		var w workerPool
		round := func(meanwhile func()) {
			t.Helper()
			var begun atomic.Int32
			release := make(chan struct{})
			for range n {
				w.do(func(*conn) { begun.Add(1); <-release }, nil)
			}
			synctest.Wait()
			if got := begun.Load(); got != n {
				t.Errorf("%d of %d tasks have begun", got, n)
			}
			meanwhile()
			close(release)
			synctest.Wait()
		}
		round(w.trimIdle)
		round(func() {})
		if len(w.idle) != n {
			t.Errorf("%d workers after two rounds of %d tasks, want one for each task", len(w.idle), n)
		}
		w.trimIdle()
		round(w.end)
	})
}
