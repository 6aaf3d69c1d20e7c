package core

import (
	"context"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file caches connection records on Lambda. To handle a message, the relay needs the record to learn who the
// sender is, and then the items of sender and recipient. That is two round trips. So a process keeps the record
// from the previous frame, and reads both members at once. Members are never cached, because that could hide a
// revocation.
//
// Other processes may have changed the record meanwhile. It is therefore read too if the sender's item suggests
// that (cacheIsValid), if frames that were posted to the connection await its activity, or if counting this message
// will write it.

// maxCachedRecords bounds the memory: a record takes about 1 KB, or 4 KB while posts await the peer's activity.
const maxCachedRecords = 1 << 13

// frameHandled caches the record for the next frame. It skips a connection that has only just authenticated and
// still has a predecessor, because a frame that uses the cache would not wait for that; see lambda_order.go.
func (l *lambda) frameHandled(c *Conn) {
	settled := c.isAuthenticatedMember() && c.predecessor == "" && !c.memberLeft
	if !settled || l.protocols.named(c.Dialect).Addresser == nil {
		return
	}
	cached := *c
	cached.prefetched = nil
	cached.fromCache = true
	if !l.AwaitsActivity(c) {
		cached.kept = nil // it is larger than the rest, and the next frame does not need it
	}
	l.records.Put(string(c.ID), &cached)
}

// lockForFrame tries the cached record, and otherwise reads the stored one.
func (l *lambda) lockForFrame(ctx context.Context, e gateway.FrameEvent) (*Conn, func(), error) {
	if cached, d, to := l.cachedRoute(e); to != "" {
		unlock, err := l.members.Lock(ctx, cached.Group, cached.Member)
		if err != nil {
			return nil, noUnlock, err
		}
		c, unlock, err := readLocked(unlock, func() (*Conn, error) { return l.prefetch(ctx, d, cached, to) })
		if err != nil || c != nil {
			return c, unlock, err
		}
	}
	return l.lockInOrder(ctx, e.Conn, (*Conn).isAuthenticatedMember)
}

// cachedRoute returns the cached record of a frame's connection, its protocol, and the member that the frame is a
// message for. to is "" if the frame is no message, or the cache cannot be used. The record leaves the cache, and
// only frameHandled puts it back, so a frame that fails leaves no half-changed copy.
func (l *lambda) cachedRoute(e gateway.FrameEvent) (_ *Conn, _ Addresser, to string) {
	c := l.records.Delete(string(e.Conn))
	limit := l.env.Limits().MessagesPerMinute
	if c == nil || (limit > 0 && c.windows[messageBudget].N >= limit) {
		// Over its limit, a message is refused after one read of the record. Reading the members would cost more.
		return nil, nil, ""
	}
	if ttl := l.env.ConnRecordTTL; ttl > 0 && !l.env.Now().Before(c.At.Add(ttl)) {
		return nil, nil, "" // the stored record has expired
	}
	if !c.acks && (e.Followed || e.Redelivered) {
		// A frame that others follow in its batch is added to the list of Conn.Done, and a redelivered one is checked
		// against it. Another process may have extended that list, and with the cached one a redelivered message would
		// be stored twice. The messages of a peer that acknowledges are not listed, because the mailbox detects
		// the duplicates of numbered messages itself.
		return nil, nil, ""
	}
	d := l.protocols.named(c.Dialect).Addresser
	to = d.Recipient(e)
	if c.acks && to == "" {
		to = d.EnvelopeRecipient(e)
	}
	return c, d, to
}

// prefetch reads the sender and the recipient of a message on the cached connection c, for [Members.SelfAnd] to
// return. It returns c or a newer record, and nil if the stored record is gone or is not authenticated.
func (l *lambda) prefetch(ctx context.Context, d Addresser, c *Conn, to string) (*Conn, error) {
	keys := []table.Key{memberKey(c.Group, c.Member), memberKey(c.Group, to)}
	needsRecord := l.AwaitsActivity(c) || l.state.savesNextMessage(c)
	var items []table.Item
	var err error
	if needsRecord {
		items, err = table.GetMany(ctx, l.env.Table, append(keys, connKey(c.ID))...)
	} else {
		items, err = l.getMembers(ctx, c.Group, keys...)
	}
	if err != nil {
		return nil, fmt.Errorf("read member %s and its recipient: %w", memberName(c.Group, c.Member), err)
	}
	if needsRecord {
		c = connFrom(c.ID, items[2])
		l.state.restore(c)
	} else if !cacheIsValid(c, memberFrom(c.Group, items[0]), d) {
		c, err = l.conns.Load(ctx, c.ID)
	}
	if err != nil || c == nil || !c.isAuthenticatedMember() {
		return nil, err
	}
	c.predecessor = "" // an earlier frame has waited for it
	c.prefetched = &prefetchedMembers{to, items}
	return c, nil
}

// cacheIsValid reports whether the cached record c can serve a message, given the item of its member as just read.
// If messages wait for the peer's activity, another process may have listed its posts in the stored record, and this
// frame has to confirm them.
func cacheIsValid(c *Conn, self *Member, d Addresser) bool {
	return self.Conn == c.ID && self.Open() && (c.acks || !d.Unconfirmed(self))
}
