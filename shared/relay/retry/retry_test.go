package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAttemptsAreBounded(t *testing.T) {
	for want, p := range map[int]Policy{MaxAttempts: {}, 16: Policy{}.UpTo(16)} {
		n := 0
		for attempt := range p.Attempts(t.Context()) {
			if attempt != n {
				t.Fatalf("attempt %d has the number %d", n, attempt)
			}
			n++
		}
		if n != want {
			t.Errorf("%d attempts, want %d", n, want)
		}
	}
}

func TestPausesGrowWithTheTimeSpent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = 50 * time.Millisecond
		want := []time.Duration{0, 0, 0, 0, 4 * each, 9 * each, maxPause}
		longest := Policy{Jitter: func(limit time.Duration) time.Duration { return limit }}
		ended := time.Now()
		for attempt := range longest.UpTo(len(want)).Attempts(t.Context()) {
			if pause := time.Since(ended); pause != want[attempt] {
				t.Errorf("%v before attempt %d, want %v", pause, attempt, want[attempt])
			}
			time.Sleep(each)
			ended = time.Now()
		}
	})
}
