package run

import (
	"context"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// After the job has ended, a new SIGINT cancels the report at once, and the first SIGTERM cancels it five seconds
// later. A SIGINT that was already pending is ignored, and so is SIGHUP.
func TestSignalsAfterTheJobsEnd(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct {
		pending, afterASecond syscall.Signal
		want                  time.Duration
	}{
		{syscall.SIGINT, syscall.SIGHUP, never},
		{syscall.SIGINT, syscall.SIGINT, time.Second},
		{syscall.SIGHUP, syscall.SIGTERM, 6 * time.Second},
		{syscall.SIGTERM, syscall.SIGTERM, 5 * time.Second},
		{syscall.SIGTERM, syscall.SIGINT, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			signals := make(chan os.Signal, 1)
			signals <- c.pending
			began := time.Now()
			ctx, _, stop := reportContext(t.Context(), signals, false)
			time.AfterFunc(never, stop)
			time.AfterFunc(time.Second, func() { signals <- c.afterASecond })
			<-ctx.Done()
			if got := time.Since(began); got != c.want {
				t.Errorf("with the signals %q and %q, reportContext ends after %v, want %v", c.pending, c.afterASecond, got, c.want)
			}
		})
	}
}

func TestASignalLeavesTimeToQueueTheReport(t *testing.T) {
	for _, jobWasSignalled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			signals := make(chan os.Signal, 1)
			if !jobWasSignalled { // otherwise it was passed on to the job
				signals <- syscall.SIGTERM
			}
			parent, signal := context.WithCancel(t.Context())
			signal()
			began := time.Now()
			ctx, waiting, stop := reportContext(parent, signals, jobWasSignalled)
			defer stop()
			<-waiting.Done()
			if got := time.Since(began); got != shortWait || ctx.Err() != nil {
				t.Errorf("signalled job %v: the wait ends after %v, and the report with %v, want %v and nil", jobWasSignalled, got, ctx.Err(), shortWait)
			}
		})
	}
}

func TestACrashOfTheJobLeavesTheWholeWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, waiting, stop := reportContext(t.Context(), make(chan os.Signal), true)
		defer stop()
		time.Sleep(time.Hour)
		if err := context.Cause(waiting); err != nil {
			t.Errorf("without a signal to run, the wait ends with %q, want it to last", err)
		}
	})
}
