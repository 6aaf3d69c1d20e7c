package mailbox

import (
	"context"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// An ephemeral entry is a live message or a presence event that waits behind a backlog. Only the connection for which
// it was queued may get it. This file drops the entries whose connection has ended.

// isForOtherConn reports whether e is an ephemeral entry that must not be posted to this connection.
func (e *entry) isForOtherConn(conn gateway.Conn) bool { return e.isEphemeral() && e.conn != conn }

// isForSuccessorOf reports whether e is an ephemeral entry for a connection that has replaced c. A drain of c meets one
// if the member reconnects after the drain has read the member item. The drain must stop there, or it would drop an
// entry that the newer connection is to get.
func (e *entry) isForSuccessorOf(c *core.Conn) bool { return e.epoch > c.Epoch }

// dropAllEphemeral drops the ephemeral entries of the connection with which m has left, and of earlier ones. The
// member may have reconnected meanwhile, so entries of a higher epoch stay.
func (b *Mailbox) dropAllEphemeral(ctx context.Context, m recipient) error {
	entries, err := b.queues.readAll(ctx, m.MailboxID)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e *entry) bool { return !e.isEphemeral() || e.epoch > m.Epoch })
	// The senders are told first. After a crash in between they are told twice, which is better than never.
	for _, e := range entries {
		if err := b.reportUndelivered(ctx, m, e); err != nil {
			return err
		}
	}
	_, err = b.queues.removeUnlogged(ctx, m, entries...)
	return err
}

// reportUndelivered tells the sender of a live message that it will not arrive. It does nothing for other entries, and
// deletes nothing.
func (b *Mailbox) reportUndelivered(ctx context.Context, m recipient, e *entry) error {
	if !e.live {
		return nil
	}
	b.deps.Observer.Dropped(core.ClassLive, "connection_lost", 1)
	f, ok := b.dialect.Undelivered(m.Key)
	if !ok {
		return nil
	}
	return b.NotifyMember(ctx, m.Group, e.sender, f)
}
