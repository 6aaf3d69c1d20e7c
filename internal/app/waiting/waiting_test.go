package waiting

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		errDown := errors.New("the relay is down")
		began := time.Now()
		outage := began.Add(10 * time.Minute)
		err := AwaitOutage(ctx, time.Minute, func(maxAge time.Duration) (time.Duration, error) {
			switch {
			case maxAge > 0 && time.Since(began) < 5*time.Minute:
				t.Errorf("a check accepts an earlier report after %v, want none within five minutes", time.Since(began))
			case time.Now().After(outage):
				time.Sleep(time.Minute)
				return 0, errDown
			}
			return 0, nil
		})
		if took := time.Since(outage); !errors.Is(err, errDown) || took != 80*time.Second {
			t.Errorf("AwaitOutage = %v, %v after the outage began, want %v after 80 s", err, took, errDown)
		}
	})
}
