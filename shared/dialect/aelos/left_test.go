package aelos

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/table/mem"
)

// After a boat and a viewer have left, only the viewer's tag (its id towards the boat) stays stored,
// for a day, so that it is not reused. A boat that had no viewer leaves nothing behind.
func TestWhatStaysOfABoat(t *testing.T) {
	for name, c := range map[string]struct {
		watched bool
		left    int
	}{"watched": {true, 1}, "not watched": {false, 0}} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				boat := w.boat(2)
				if c.watched {
					w.viewer(2).hangUp()
				}
				boat.hangUp()
				synctest.Wait()
				want := func(n int) {
					t.Helper()
					table := w.table.Table.(*mem.Table)
					if _, err := table.Sweep(context.Background(), time.Now(), 0); err != nil {
						t.Fatal(err)
					}
					if got := table.Len(); got != n {
						t.Errorf("%d items are left, want %d", got, n)
					}
				}
				time.Sleep(2 * time.Minute) // lets the address counters and timers expire
				want(c.left)
				if r := w.roster("org", "boat"); c.watched && (!r.empty() || len(r.Forgotten) != 1) {
					t.Errorf("roster is %+v, want only one retained tag", r)
				}
				time.Sleep(forgetAfter - 3*time.Minute)
				want(c.left)
				time.Sleep(2 * time.Minute)
				want(0)
			})
		})
	}
}
