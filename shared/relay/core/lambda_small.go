package core

import (
	"context"
	"fmt"
	"slices"

	"blindpost/shared/table"
)

// This file reads the members of a small group with one query. DynamoDB charges a read unit for each item that is
// read alone, but only one for each 4 KB of a query. The members of a typical group fit into 4 KB, so a query for
// all costs less than reading two.

const (
	readUnit = 4 << 10 // bytes
	// smallGroup limits the items that a query reads needlessly, even if an unknown client names a
	// large group.
	smallGroup = 8
)

// querySmall reads the member items of a group, and reports whether it has got all of them. If there are more than
// smallGroup, or they exceed a read unit, the process remembers the group as large and does not query it again.
func (l *lambda) querySmall(ctx context.Context, group string) (_ []table.Item, ok bool, _ error) {
	if l.large.Get(group) {
		return nil, false, nil
	}
	p, err := l.env.Table.Query(ctx, table.Query{Partition: groupPartition(group), Prefix: memberSort, Limit: smallGroup})
	if err != nil {
		return nil, false, fmt.Errorf("list members of %s: %w", ShortGroup(group), err)
	}
	size := 0
	for _, it := range p.Items {
		size += table.Size(it.Key, it.Attrs)
	}
	if p.More || size > readUnit {
		l.large.Put(group, true)
	}
	return p.Items, !p.More, nil
}

func (l *lambda) ListSmall(ctx context.Context, group string) ([]*Member, error) {
	items, ok, err := l.querySmall(ctx, group)
	if !ok {
		return nil, err
	}
	return membersFrom(group, items), nil
}

// getMembers is [table.GetMany] for member items of one group.
func (l *lambda) getMembers(ctx context.Context, group string, keys ...table.Key) ([]table.Item, error) {
	all, ok, err := l.querySmall(ctx, group)
	if err != nil {
		return nil, err
	}
	if !ok {
		return table.GetMany(ctx, l.env.Table, keys...)
	}
	items := make([]table.Item, len(keys))
	for i, key := range keys {
		if at := slices.IndexFunc(all, func(it table.Item) bool { return it.Key == key }); at >= 0 {
			items[i] = all[at]
		}
	}
	return items, nil
}
