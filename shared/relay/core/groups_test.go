package core

import (
	"context"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// queriedTable counts the items that queries return.
type queriedTable struct {
	table.Table
	items int
}

func (q *queriedTable) Query(ctx context.Context, query table.Query) (table.Page, error) {
	p, err := q.Table.Query(ctx, query)
	q.items += len(p.Items)
	return p, err
}

// An agent can fill its own namespace and then delete it, and DynamoDB charges for what is read.
func TestRemovalOfAGroupReadsEachMemberAFewTimes(t *testing.T) {
	const members = 200
	tbl := &queriedTable{Table: mem.New(func() time.Time { return noon })}
	c := bare(&Env{Table: tbl, Log: slog.New(slog.DiscardHandler)}, Limits{})
	ctx := t.Context()
	tbl.Write(ctx, c.Members.RootOp("d/g", "gen", "0"))
	for i := range members {
		op := c.Members.CreateOp("d/g", strconv.Itoa(i), NewMember{Generation: "gen"})
		op.Set[attrMailboxID] = table.String(strconv.Itoa(i))
		tbl.Write(ctx, op)
	}
	same(t, "error", c.Groups.Remove(ctx, "d/g", Removal{Rule: PurgeGroup}), nil)
	if tbl.items > 4*members {
		t.Errorf("%d items were read to remove %d members; want at most %d", tbl.items, members, 4*members)
	}
	left, _ := table.QueryAll(ctx, tbl, table.Query{Partition: groupPartition("d/g")})
	same(t, "items left", len(left), 0)
}
