package daemon

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/waiting"
)

// A request is displaced when another copy of the state takes over the connection to the relay. It must be retried with
// growing pauses until its deadline, without using up the retries that are meant for crashes.
func TestADisplacedAskAsksUntilItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		call := &askCall{callHeader: within(time.Hour)}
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
		if longest < waiting.LongestTurn/3 || longest > waiting.LongestTurn {
			t.Errorf("the longest pause was %v, want between a third and all of %v", longest, waiting.LongestTurn)
		}
		if err := awaitTimeout(t.Context(), call); !errors.Is(err, ErrTimeout) || time.Until(call.Deadline) != 0 {
			t.Errorf("awaitTimeout = %v, %v before the deadline, want ErrTimeout at the deadline", err, time.Until(call.Deadline))
		}
	})
}

// A cron job or a health check displaces a request, but has no use for a long turn.
func TestAnAskReturnsSoonAfterAScheduledJob(t *testing.T) {
	for _, interval := range []time.Duration{time.Minute, 61 * time.Second, 2 * time.Minute, 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			call := &askCall{callHeader: within(12 * time.Hour)}
			began := time.Now()
			var repeats retryCount
			var longest time.Duration
			for range 50 {
				time.Sleep(interval - time.Since(began)%interval)
				pause, _ := nextAttempt(call, errDisplaced, repeats)
				longest = max(longest, pause)
				repeats.add(errDisplaced)
				time.Sleep(pause)
			}
			if longest > 90*time.Second {
				t.Errorf("with a job every %v, the longest pause was %v, want at most 90 s", interval, longest)
			}
		})
	}
}
