package mailbox

import (
	"context"
	"fmt"

	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// This file enforces the quota on a group's stored bytes. No item counts those bytes, so the quota costs no write.
// Instead a process remembers an upper bound for each queue, and reads only the entries that are new to it. The bound
// still includes messages that have been deleted, so the process reads the whole queues before it refuses a message.

// admittedAsItself is the argument of Quotas.Of for a group that was admitted under its own id.
const admittedAsItself = ""

// sizeBound is an upper bound on the bytes of a queue's stored messages whose seq is at most tail.
type sizeBound struct{ tail, bytes int64 }

// withinQuota returns a *quota.Error if a daily quota or the quota on stored bytes refuses a message. The sum of bytes
// is exact for the recipient's queue, because the append requires the tail that was read. It is exact for the other
// queues if only one process stores.
func (qs *queueStore) withinQuota(ctx context.Context, to recipient, msg *Message) error {
	size := len(msg.Frame.Data)
	if err := qs.deps.Quotas.AllowMessage(ctx, msg.quota, size); err != nil || msg.quota.Stored == 0 {
		return err
	}
	members, err := qs.deps.Members.List(ctx, to.Group, to.Generation)
	if err != nil {
		return err
	}
	reserved, err := qs.reservedBytes(ctx, members)
	if err != nil {
		return err
	}
	for _, exact := range []bool{false, true} { // first by the upper bounds, and by whole queues only if those are too high
		sum := int64(size) + reserved
		for _, m := range members {
			if m.Key == to.Key {
				m = to.Member // the read on which the append depends
			}
			bytes, err := qs.storedBytes(ctx, recipient{m}, exact)
			if err != nil {
				return err
			}
			sum += bytes
		}
		if sum <= msg.quota.Stored {
			return nil
		}
	}
	return qs.deps.Quotas.Exceeded(to.Group, settings.QuotaStored)
}

// reservedBytes returns what the dialect keeps for members outside their queues.
func (qs *queueStore) reservedBytes(ctx context.Context, members []*core.Member) (sum int64, _ error) {
	for _, m := range members {
		bytes, err := qs.dialect.Reserved(ctx, m)
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}

// storedBytes returns the size of the messages stored for m. Unless exact is set, it reads only the entries that
// are newer than the cached bound, so the result may include messages that have since been deleted.
func (qs *queueStore) storedBytes(ctx context.Context, m recipient, exact bool) (int64, error) {
	if m.storedCount() == 0 {
		return 0, nil
	}
	var bound sizeBound
	if !exact {
		bound = qs.sizeBounds.Get(m.MailboxID)
	}
	if bound.tail >= m.tail() {
		return bound.bytes, nil
	}
	items, err := table.QueryAll(ctx, qs.deps.Table, table.Query{Partition: queuePartition(m.MailboxID), After: entrySort(bound.tail)})
	if err != nil {
		return 0, fmt.Errorf("failed to measure a queue: %w", err)
	}
	for _, it := range items {
		if isStoredItem(it) {
			bound.bytes += int64(len(it.Attrs[entFrame].Raw()))
		}
	}
	qs.sizeBounds.Put(m.MailboxID, sizeBound{m.tail(), bound.bytes})
	return bound.bytes, nil
}
