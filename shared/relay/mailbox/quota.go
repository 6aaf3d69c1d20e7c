package mailbox

import (
	"context"
	"fmt"

	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// No item counts the stored bytes of a group, so nothing is written for that quota. A process
// remembers an upper bound for each lane and reads only the entries that are new to it. It reads the
// whole lanes before it refuses a letter.

// withinQuota returns a *quota.Error if a letter may not be stored for a member. The answer is
// exact for that member's lane, because the append demands the tail as it was read. It is exact for
// the other lanes if only one process stores.
func (ls *laneStore) withinQuota(ctx context.Context, to box, l *Letter) error {
	size := len(l.Frame.Data)
	if err := ls.core.Quotas.AllowMessage(ctx, l.quota, size); err != nil || l.quota.Stored == 0 {
		return err
	}
	members, err := ls.core.Members.List(ctx, to.Group, to.Generation)
	if err != nil {
		return err
	}
	for _, exact := range []bool{false, true} {
		sum := int64(size)
		for _, m := range members {
			if m.Key == to.Key {
				m = to.Member
			}
			bytes, err := ls.weigh(ctx, box{m}, exact)
			if err != nil {
				return err
			}
			sum += bytes
		}
		if sum <= l.quota.Stored {
			return nil
		}
	}
	return ls.core.Quotas.Exceeded(to.Group, settings.QuotaStored)
}

// weigh returns the stored bytes of a member, or more than that unless exact.
func (ls *laneStore) weigh(ctx context.Context, m box, exact bool) (int64, error) {
	if m.stored() == 0 {
		return 0, nil
	}
	var w weight
	if !exact {
		w = ls.weights.Get(m.Lane)
	}
	if w.tail >= m.tail() {
		return w.bytes, nil
	}
	items, err := table.QueryAll(ctx, ls.core.Table, table.Query{Partition: lanePartition(m.Lane), After: laneSort(w.tail)})
	if err != nil {
		return 0, fmt.Errorf("failed to weigh a lane: %w", err)
	}
	for _, it := range items {
		if isStored(it) {
			w.bytes += int64(len(it.Attrs[entFrame].Raw()))
		}
	}
	ls.weights.Put(m.Lane, weight{m.tail(), w.bytes})
	return w.bytes, nil
}
