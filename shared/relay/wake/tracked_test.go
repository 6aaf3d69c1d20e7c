package wake

import (
	"slices"
	"testing"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

func TestTrackedMessagesAreBounded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	m := core.WithKept(&core.Member{}, core.AttrConfirmed, table.Number(99))
	for seq := int64(1); seq <= 100; seq++ {
		update := m.WriteOp(table.Attrs{})
		Track(&update, m, seq, uint64(seq), now)
		m = core.WithKept(m, core.AttrTracked, update.Set[core.AttrTracked])
	}
	if tags := Reached(m); len(tags) != maxTracked-1 || slices.Max(tags) != 99 {
		t.Errorf("Reached = %v, want the last %d tags without the unconfirmed 100", tags, maxTracked)
	}

	update := m.WriteOp(table.Attrs{})
	Track(&update, m, 101, 0, now.Add(trackedFor))
	if len(update.Set)+len(update.Remove)+len(update.Conds) != 0 {
		t.Errorf("Track without a tag makes %+v, want no change", update)
	}
	Track(&update, m, 101, 0, now.Add(trackedFor+time.Second))
	if !slices.Contains(update.Remove, core.AttrTracked) {
		t.Errorf("Track after %v makes %+v, want the list removed", trackedFor, update)
	}
}
