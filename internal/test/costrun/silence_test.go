//go:build grow

package costrun

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/shared/table"
)

// An alarm rings the phones when a computer stops checking in. Here 1,000 computers stop together, as after a power cut,
// in a new AWS account with the default settings. Each alarm must ring once, at most four minutes late, and the periodic
// sweep that fires them must still do its other work.
func TestGrowAlarms(t *testing.T) {
	const (
		households = 1000
		otherWork  = 500 // groups that the same sweep has to look at
		// The check-ins follow a sweep. With this delay their alarms just miss another, and are nearly as late as can be.
		within       = 15*time.Minute + 40*time.Second
		firstSweep   = 18 * time.Minute
		pairingApart = time.Second
		checkInApart = 50 * time.Millisecond
	)
	synctest.Test(t, func(t *testing.T) {
		s := openVariant(t, 1, maxAge, newQuotas(newAccount()), variant{timed: true, memory: smallMemory, sharedProcessor: true})
		begin := time.Now().Add(households*pairingApart + 5*time.Minute).Truncate(sweepEvery).Add(sweepEvery)
		until := func(d time.Duration) { time.Sleep(time.Until(begin.Add(d))) }
		var all sync.WaitGroup
		for n := range households {
			all.Go(func() {
				in, stop := s.newHousehold(n, nil).asInbox()
				defer stop()
				until(time.Second + time.Duration(n)*checkInApart)
				c := checkIn
				c.Within = within
				c.At = time.Now()
				if _, err := in.CheckIn(context.Background(), c, inbox.Options{}); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(pairingApart)
		}
		all.Wait()
		before := s.read()
		rung := func() float64 { return s.read().since(before).Push.Publishes / phones }

		until(firstSweep - time.Second)
		if rung() != 0 {
			t.Fatalf("%v have rung before the sweep that the test expects", rung())
		}
		others := s.addDueGroups(otherWork)
		until(firstSweep + sweepEvery - time.Second)
		t.Logf("one sweep has fired %v, and the model says %.0f", rung(), alarmsPerSweep(smallMemory))
		if left, err := table.QueryAll(t.Context(), s.table, others); err != nil || len(left) > 0 {
			t.Errorf("the sweep has left %d other groups: %v", len(left), err)
		}
		// The other groups have taken some of the processor.
		if said := min(alarmsPerSweep(smallMemory), households); math.Abs(said-rung()) > 0.25*said {
			t.Error("the model and the run differ by more than 25%")
		}
		until(within + 4*time.Minute)
		inTime := rung()
		time.Sleep(10 * time.Minute)
		if inTime != households || rung() != households {
			t.Errorf("of %d alarms, %v rang within four minutes and %v in all, want each once and in time", households, inTime, rung())
		}
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
}

// addDueGroups makes deleted namespaces due, and returns the query that finds those which no sweep has looked at.
func (s *simulation) addDueGroups(n int) table.Query {
	q := table.Query{Partition: "due", Prefix: fmt.Sprintf("%012d/skald/gone", time.Now().Unix())}
	for i := range n {
		_, err := s.table.Write(s.t.Context(), table.Op{
			Action: table.Put,
			Key:    table.Key{Partition: q.Partition, Sort: fmt.Sprint(q.Prefix, i)},
			Set:    table.Attrs{"g": table.String(fmt.Sprint("skald/gone", i))},
		})
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return q
}
