package admin

import (
	"context"
	"errors"
	"slices"
	"strings"

	"blindpost/shared/relay/admission"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/relay/quota"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// List and Overview read about six items for each group. On AWS each read is a round trip, although the scan that finds
// the groups has just returned the same items. This file keeps those items of the scan, and answers the reads from them.

// Scanned reads the table once, and returns an Admin whose List, Admitted and Overview need no further read for each
// group. It shows the relay as it was during the scan, and cannot change it. It needs Snapshot and CoreOver.
func (a *Admin) Scanned(ctx context.Context) (*Admin, error) {
	s := &scannedTable{live: a.Core.Table, kept: mem.New(a.Core.Now), protocols: a.Core.Protocols.AllOperated()}
	if err := a.Snapshot(ctx, func(it table.Item) error { return s.add(ctx, it) }); err != nil {
		return nil, err
	}
	relay, err := a.CoreOver(s)
	if err != nil {
		return nil, err
	}
	return New(Options{Core: relay, Groups: s.visitGroups}), nil
}

// scannedTable is a table that can only be read. It has the items that describe groups in memory, without any message's
// body. A read of another item goes to the live table, so an item that isKept overlooks costs time, and is never missing.
type scannedTable struct {
	live      table.Table
	kept      *mem.Table
	protocols []core.Operated
	groups    []table.Key // of the items that stand for groups, in the order of the scan
}

// isKept takes the key of an item, or the partition and the prefix of a query.
func (s *scannedTable) isKept(k table.Key) bool {
	if k.Partition == admission.Key("").Partition || strings.HasPrefix(k.Partition, core.ConnPartition) || quota.IsDailyCount(k) {
		return true
	}
	return slices.ContainsFunc(s.protocols, func(d core.Operated) bool { return d.DescribesPeers(k) })
}

func (s *scannedTable) add(ctx context.Context, it table.Item) error {
	if !s.isKept(it.Key) {
		return nil
	}
	for _, d := range s.protocols {
		if _, isGroup := d.GroupOf(it); isGroup {
			s.groups = append(s.groups, it.Key)
		}
	}
	if mailbox.IsQueue(it.Key) {
		it = mailbox.WithoutFrame(it)
	}
	return s.kept.Load(ctx, it)
}

func (s *scannedTable) visitGroups(ctx context.Context, visit func(table.Item) error) error {
	for _, key := range s.groups {
		it, err := s.kept.Get(ctx, key)
		if errors.Is(err, table.ErrNotFound) {
			continue // it has expired since the scan
		}
		if err != nil {
			return err
		}
		if err := visit(it); err != nil {
			return err
		}
	}
	return nil
}

func (s *scannedTable) Get(ctx context.Context, k table.Key) (table.Item, error) {
	if s.isKept(k) {
		return s.kept.Get(ctx, k)
	}
	return s.live.Get(ctx, k)
}

func (s *scannedTable) Query(ctx context.Context, q table.Query) (table.Page, error) {
	if s.isKept(table.Key{Partition: q.Partition, Sort: q.Prefix}) {
		return s.kept.Query(ctx, q)
	}
	return s.live.Query(ctx, q)
}

var errScanned = errors.New("the result of a scan cannot be changed")

func (s *scannedTable) Write(context.Context, table.Op) (table.Item, error) {
	return table.Item{}, errScanned
}

func (s *scannedTable) Transact(context.Context, []table.Op) error { return errScanned }
