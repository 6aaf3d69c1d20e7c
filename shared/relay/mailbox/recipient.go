package mailbox

import (
	"context"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// recipient is a member as it was read at one time, with accessors for the mailbox's attributes of its item. Its
// methods whose names begin with "if" return conditions, which fail a write if the item has changed since that read.
type recipient struct{ *core.Member }

// find reads a member. It is no error if the member does not exist.
func (qs *queueStore) find(ctx context.Context, group, key string) (recipient, error) {
	m, err := qs.deps.Members.Get(ctx, group, key)
	return recipient{m}, err
}

// exists reports whether the member was found. No other method may be called if it was not.
func (m recipient) exists() bool { return m.Member != nil }

// isOffline reports whether the member item names no connection. A connection that it names may still be gone.
func (m recipient) isOffline() bool { return m.Conn == "" }

// isDrainingOn reports whether c is the member's current connection, and its backlog is still being posted.
func (m recipient) isDrainingOn(c *core.Conn) bool { return m.Conn == c.ID && !m.Open() }

// tail is the last seq that was given out in the queue, or 0 if none was.
func (m recipient) tail() int64 { return m.Kept(attrTail).Num() }

// storedCount is the number of stored messages in the queue. It includes expired ones until a recount.
func (m recipient) storedCount() int64 { return m.Kept(attrStored).Num() }

// ephemeralCount is the number of ephemeral entries in the queue.
func (m recipient) ephemeralCount() int64 { return m.Kept(attrEphemeral).Num() }

// hasUnconfirmed reports whether the queue holds a stored message or a notice, posted or not.
func (m recipient) hasUnconfirmed() bool { return m.storedCount() > 0 || m.Kept(attrNotices).Num() > 0 }

// has reports whether the member item has an attribute.
func (m recipient) has(attr string) bool { return m.Kept(attr).Kind() != 0 }

// ifTail holds as long as nothing has been appended to the queue.
func (m recipient) ifTail() table.Cond {
	if m.tail() == 0 {
		return table.IfNone(attrTail)
	}
	return table.IfEqual(attrTail, table.Number(m.tail()))
}

// ifUnchanged holds as long as an attribute has the value that was read, or is still absent.
func (m recipient) ifUnchanged(attr string) table.Cond {
	if !m.has(attr) {
		return table.IfNone(attr)
	}
	return table.IfEqual(attr, m.Kept(attr))
}
