package costrun

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/cost"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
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
				h := s.newIdleHousehold()
				c.enter(h)
				warning := time.Now().Add(76 * oneDay)
				time.Sleep(c.due - 3*time.Hour)
				s.meteredSweep() // it does what was due earlier
				h.visitOnlyAt(warning)
				nothingDue := s.meteredSweep()
				u := s.meteredSweep().Minus(nothingDue)
				if jobs := u.Queues["ingress"].Sends; u.Table.ReadUnits != c.reads || u.Table.WriteUnits != c.writes || jobs != c.jobs {
					s.t.Errorf("it takes %v reads, %v writes and %v jobs, want %v, %v and %v", u.Table.ReadUnits, u.Table.WriteUnits, jobs, c.reads, c.writes, c.jobs)
				}
			})
		})
	}
}

// visitOnlyAt replaces the household's next sweeps. Its turns depend on its random id, and could fall into a measurement.
func (h *idleHousehold) visitOnlyAt(at time.Time) {
	id := "skald/" + h.agent.Identity().Namespace().Hex()
	next := core.DueOp(at, id)
	items, err := table.QueryAll(h.s.ctx, h.s.bytes, table.Query{Partition: next.Key.Partition})
	h.s.must(err)
	for _, it := range items {
		if strings.HasSuffix(it.Key.Sort, id) {
			_, err := h.s.bytes.Write(h.s.ctx, table.Op{Action: table.Delete, Key: it.Key})
			h.s.must(err)
		}
	}
	_, err = h.s.bytes.Write(h.s.ctx, next)
	h.s.must(err)
}

// meteredSweep returns the usage of one sweep and its jobs. It takes two hours, so the next sweep has a new process.
func (s *idleScene) meteredSweep() cost.Use {
	before := s.read()
	s.pass(2*time.Hour, 2*time.Hour)
	return s.read().since(before)
}
