package scenarios

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// Alarm calls that exceed the relay's rate limit must wait instead of failing. The check-ins and cancellations
// here make 200 commands, and the relay allows 60 in a minute. Each call has the default timeout of `expect`.
func TestAlarm_CallsWaitForTheirTurn(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		d.app()
		service := inbox.Of(d.Inbox)
		service.Remember(map[inbox.Key][]string{d.Phones()[0].Key: {"alarms"}}, nil)
		const startOfProcess = 10 * time.Millisecond
		began := time.Now()
		for range 2 {
			var calls sync.WaitGroup
			for i := range 50 {
				time.Sleep(startOfProcess)
				ctx := w.within(time.Minute)
				calls.Go(func() {
					c := inbox.CheckIn{Name: fmt.Sprint(i), Within: time.Hour, At: time.Now()}
					if _, err := service.CheckIn(ctx, c, inbox.Options{}); err != nil {
						t.Errorf("CheckIn %d = %v, want nil", i, err)
					}
				})
			}
			calls.Wait()
		}
		for i := range 50 {
			time.Sleep(startOfProcess)
			w.must(service.CancelAlarm(w.within(time.Minute), fmt.Sprint(i), inbox.Options{}))
		}
		all, err := service.Alarms(w.within(time.Minute), inbox.Options{})
		if err != nil || len(all) != 0 || time.Since(began) < 3*time.Minute {
			t.Errorf("after %v, Alarms = %+v, %v; want none, after at least 3m", time.Since(began), all, err)
		}
	})
}
