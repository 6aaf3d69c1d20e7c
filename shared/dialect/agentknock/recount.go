package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/table"
)

// entries reads all exchanges of a device that are live, oldest first.
func (d *Dialect) entries(ctx context.Context, h deviceKeys) ([]entry, error) {
	items, err := table.QueryAll(ctx, d.core.Table(), table.Query{Partition: h.partition(), Prefix: openSort})
	if err != nil {
		return nil, fmt.Errorf("failed to read the open exchanges: %w", err)
	}
	now := d.core.Now()
	out := make([]entry, 0, len(items))
	for _, it := range items {
		if e := entryFrom(it); e.live(now) {
			out = append(out, e)
		}
	}
	return out, nil
}

// recount sets the counters of a device and of one of its clients to the exchanges that are open,
// and reports whether they were right already. If another handler changes a counter at the same
// time, it leaves that one alone.
func (d *Dialect) recount(ctx context.Context, h deviceKeys, client string) (right bool, _ error) {
	// Read before the entries: a change after that makes the condition fail.
	device, err := d.loadUsage(ctx, h)
	if err != nil {
		return false, err
	}
	c, err := d.loadClient(ctx, h, client)
	if err != nil {
		return false, err
	}
	entries, err := d.entries(ctx, h)
	if err != nil {
		return false, err
	}
	if right, err = d.setUsage(ctx, h.key(countersSort), device, totals(entries)); err != nil || c == nil {
		return right, err
	}
	own := slices.DeleteFunc(entries, func(e entry) bool { return e.client != client })
	also, err := d.setUsage(ctx, h.clientKey(client), c.usage, totals(own))
	return right && also, err
}

// totals counts exchanges.
func totals(entries []entry) (u usage) {
	for _, e := range entries {
		u.Open, u.Bytes = u.Open+1, u.Bytes+e.bytes
	}
	return u
}

func (d *Dialect) setUsage(ctx context.Context, key table.Key, was, is usage) (right bool, _ error) {
	if was.Open == is.Open && was.Bytes == is.Bytes {
		return true, nil
	}
	_, err := d.core.Table().Write(ctx, table.Op{
		Action: table.Update, Key: key, Conds: was.unchanged(),
		Set: table.Attrs{attrOpen: table.Number(is.Open), attrBytes: table.Number(is.Bytes)},
	})
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: the usage changed during a recount") {
		return false, fmt.Errorf("failed to recount: %w", err)
	}
	return false, nil
}
