package daemon

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

var errDisplaced = &ipc.Failure{Again: true, Displaced: true}

// A request is displaced when another copy of the state takes over the connection to the relay. It must be retried with
// growing pauses until its deadline, without using up the retries that are meant for crashes.
func TestADisplacedAskAsksUntilItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		call := &ipc.AskCall{CallHeader: ipc.Within(time.Hour)}
		var repeats retryCount
		var longest time.Duration
		for {
			pause, again := nextAttempt(call, errDisplaced, repeats)
			if !again {
				break
			}
			longest = max(longest, pause)
			repeats.add(errDisplaced)
			if _, again := nextAttempt(call, errEnded, repeats); !again {
				t.Fatal("taking turns has used up the repetitions after a crash")
			}
			time.Sleep(pause)
		}
		if left := time.Until(call.Deadline); left <= 0 || left >= 2*shortestAsk {
			t.Errorf("the call gave up %v before its deadline, want between 0 and %v", left, 2*shortestAsk)
		}
		if longest < time.Minute || longest > 90*time.Second {
			t.Errorf("the longest pause was %v, want between 60 and 90 s", longest)
		}
		if err := awaitTimeout(t.Context(), call, true); !errors.Is(err, ipc.ErrTimeout) || time.Until(call.Deadline) != 0 {
			t.Errorf("awaitTimeout = %v, %v before the deadline, want ErrTimeout at the deadline", err, time.Until(call.Deadline))
		}
	})
}

// A cron job displaces a request when its work is done, so not at exact intervals. It has no use for a long turn.
func TestAnAskReturnsSoonAfterAScheduledJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 5 * time.Minute
		const timeout = 12 * time.Hour
		call := &ipc.AskCall{CallHeader: ipc.Within(timeout)}
		random := rand.New(rand.NewPCG(1, 2))
		var repeats retryCount
		var away time.Duration
		for start := time.Now(); start.Before(call.Deadline); start = start.Add(interval) {
			work := time.Duration(random.Int64N(int64(10 * time.Second)))
			time.Sleep(time.Until(start.Add(work)))
			pause, _ := nextAttempt(call, errDisplaced, repeats)
			repeats.add(errDisplaced)
			away += pause
		}
		if percent := 100 * away.Seconds() / timeout.Seconds(); percent > 23 {
			t.Errorf("the request was away for %.0f %% of its time, want about 19 %%", percent)
		}
	})
}
