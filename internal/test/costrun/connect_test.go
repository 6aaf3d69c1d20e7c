package costrun

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/meter"
	sk "blindpost/shared/client/skald"
)

// connectCost is what one connect of a phone takes.
type connectCost struct {
	reads, writes int64
	// wait is the simulated time from the dial until the phone has AuthOk, or the message that waits.
	wait time.Duration
}

// This pins the DynamoDB reads and writes of one phone's connect, because a person waits for it after each push. The
// counts include the job that checks the challenge's timeout and, with a message, its acknowledgement and that one's
// timeout job.
func TestPhoneConnects(t *testing.T) {
	for name, c := range map[string]struct {
		waiting       bool
		reads, writes int64
	}{
		"to an empty mailbox": {false, 8, 6},
		"to a stored message": {true, 12, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The first starts the processes, and one may meet the half-hourly sweep of the namespace.
				got := slices.MinFunc(measureConnects(t, c.waiting, 3), func(a, b connectCost) int { return cmp.Compare(a.wait, b.wait) })
				if got.reads != c.reads || got.writes != c.writes {
					t.Errorf("it takes %d reads and %d writes, want %d and %d", got.reads, got.writes, c.reads, c.writes)
				}
				t.Logf("the phone waits for %v", got.wait)
			})
		})
	}
}

func measureConnects(t *testing.T, waiting bool, rounds int) (all []connectCost) {
	s := open(t, maxAge, nil)
	var last atomic.Int64
	h := s.newHousehold(0, func() func(context.Context, sk.Event) {
		return func(_ context.Context, e sk.Event) {
			switch e.(type) {
			case sk.Connected, sk.Message:
				last.Store(time.Now().UnixNano())
			}
		}
	})
	phone := h.phones[0]
	for range rounds {
		if waiting {
			h.sendToPhone(phone, storedBytes, false)
		}
		// The address's rate window has ended, and the sweeper has just run.
		time.Sleep(time.Until(time.Now().Truncate(sweepEvery).Add(2*sweepEvery + time.Second)))
		before := s.table.Usage()
		dialled := time.Now()
		ctx, closeApp := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- phone.Run(ctx) }()
		time.Sleep(sweepEvery - 2*time.Second)
		synctest.Wait()
		u := s.table.Usage().Since(before)
		reads := u[meter.Get].Calls + u[meter.Query].Calls
		all = append(all, connectCost{reads, u.Total().Calls - reads, time.Unix(0, last.Load()).Sub(dialled)})
		closeApp()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	h.end()
	time.Sleep(time.Minute) // let the disconnects be handled
	return all
}
