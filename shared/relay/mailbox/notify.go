package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file sends the relay's own frames that matter only to the current connection, such as presence events. Like a
// live message, such a frame is posted to an open member, and queued as an ephemeral entry for a draining one.
// notice.go has the frames that must not be lost.

// NotifyMember is Notify for a member that was not read yet.
func (b *Mailbox) NotifyMember(ctx context.Context, group, key string, f core.Frame) error {
	m, err := b.deps.Members.Get(ctx, group, key)
	if err != nil || m == nil {
		return err
	}
	return b.Notify(ctx, m, f)
}

// Notify sends a frame of the relay itself to a member that is connected, behind the
// frames that wait in its queue; a member that is not connected gets nothing.
func (b *Mailbox) Notify(ctx context.Context, to *core.Member, f core.Frame) error {
	m := recipient{to}
	for range b.deps.Retry.Attempts(ctx) {
		again, err := b.poster.notify(ctx, m, f)
		if err != nil || !again {
			return err
		}
		if m, err = b.queues.find(ctx, m.Group, m.Key); err != nil || !m.exists() {
			return err
		}
	}
	return fmt.Errorf("failed to notify a member: %w", table.ErrBusy)
}

// notify is one attempt of Notify. again says that f is neither posted nor queued, and that m must be read again.
func (po *poster) notify(ctx context.Context, m recipient, f core.Frame) (again bool, err error) {
	if m.isOffline() || po.deps.Front.Gone(m.Conn) {
		return false, nil
	}
	if !m.Open() {
		err := po.queues.append(ctx, m, &entry{frame: f, conn: m.Conn, epoch: m.Epoch}, noSender)
		if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a notice lost a race") {
			// For example, the drain has ended since m was read, so the next attempt posts f directly.
			return true, nil
		}
		return false, err
	}
	if err = po.postLog.beforePost(ctx, m); err == nil {
		_, err = po.deps.Front.Post(ctx, m.Conn, po.withPredecessor(m, f))
	}
	switch {
	case err == nil:
		return false, nil
	case errors.Is(err, gateway.ErrGone):
		return po.replacedOrReportLost(ctx, m)
	case errors.Is(err, gateway.ErrTooLarge):
		return false, fmt.Errorf("failed to notify a member: %w", err)
	}
	// The caller may be telling a whole group, and is not run again because one post has failed. This member would
	// miss the event. So it goes back to draining, the next attempt queues f, and a drain posts it.
	return true, po.drainAgain(ctx, m)
}
