package costrun

import (
	"testing"
	"time"

	"blindpost/internal/aws/cost"
)

// This pins what the sweeper uses for a silent household with two phones. It is too little to show in the counts of a day.
func TestCostOfSilence(t *testing.T) {
	stayAway := func(*idleHousehold) {}
	for name, c := range map[string]struct {
		isPrivate bool
		enter     func(*idleHousehold)
		due       time.Duration
		// reads and writes are DynamoDB's units.
		reads, writes, jobs float64
	}{
		"the renewal of an unread alarm":    {enter: (*idleHousehold).die, due: oneDay, reads: 3, writes: 10},
		"the sweep of an admitted computer": {isPrivate: true, enter: stayAway, due: 76 * oneDay, reads: 7, writes: 2},
		"the warning before an expiry":      {enter: stayAway, due: 76 * oneDay, reads: 13, writes: 6, jobs: phones},
	} {
		t.Run(name, func(t *testing.T) {
			playIdle(t, c.isPrivate, func(s *idleScene) {
				c.enter(s.newIdleHousehold())
				time.Sleep(c.due - 3*time.Hour)
				s.meteredSweep() // it does what was due earlier
				nothingDue := s.meteredSweep()
				u := s.meteredSweep().Minus(nothingDue)
				if jobs := u.Queues["ingress"].Sends; u.Table.ReadUnits != c.reads || u.Table.WriteUnits != c.writes || jobs != c.jobs {
					s.t.Errorf("it takes %v reads, %v writes and %v jobs, want %v, %v and %v", u.Table.ReadUnits, u.Table.WriteUnits, jobs, c.reads, c.writes, c.jobs)
				}
			})
		})
	}
}

// meteredSweep returns the usage of one sweep and its jobs. It takes two hours, so the next sweep has a new process.
func (s *idleScene) meteredSweep() cost.Use {
	before := s.read()
	s.pass(2*time.Hour, 2*time.Hour)
	return s.read().since(before)
}
