package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file sends live messages, which are never kept for an offline recipient. An open recipient gets them by a direct
// post, without a write. For a draining recipient they wait behind the backlog, as ephemeral entries.

// A live message is refused if maxEphemeral entries wait for a draining recipient. For a message of more than
// largeFrame bytes, the limit is maxLarge entries.
const (
	maxEphemeral = 64
	maxLarge     = 8
	largeFrame   = 64 << 10
)

// sendLive tries to deliver a live message until an attempt has a result.
func (ac *acceptor) sendLive(ctx context.Context, msg *Message) (core.Result, error) {
	for range ac.deps.Retry.Attempts(ctx) {
		res, again, err := ac.tryLive(ctx, msg)
		if err != nil {
			return res, err
		}
		if !again {
			msg.Series.noteResult(res)
			return res, nil
		}
	}
	return "", fmt.Errorf("failed to deliver a live frame: %w", table.ErrBusy)
}

// tryLive reads the recipient, and then refuses, posts or queues the message. again says that it has done none of
// these, because the recipient's item has changed since that read.
func (ac *acceptor) tryLive(ctx context.Context, msg *Message) (_ core.Result, again bool, _ error) {
	m, refusal, err := ac.readRecipient(ctx, msg)
	if err != nil || refusal != notRefused {
		return refusal, false, err
	}
	// An earlier run appended the message and then died. The entry still waits, or a drain has posted it, so a
	// second entry or a direct post would deliver it twice.
	if sometimes.True(m.alreadyStored(msg) != nil, "mailbox: an earlier run queued the live frame") {
		return core.Queued, false, nil
	}
	msg.Series.noteAttempt(m.Conn)
	if refusal, err := ac.checkLive(ctx, m, msg); err != nil || refusal != notRefused {
		return refusal, false, err
	}
	if m.needsFenceForLive(msg.Sender) {
		if again, err := ac.queues.raiseFenceAndWait(ctx, m, msg); err != nil || again {
			return "", again, err
		}
	}
	if m.Open() {
		return ac.postLive(ctx, m, msg)
	}
	return ac.appendLive(ctx, m, msg)
}

// checkLive refuses a live message that would be out of order, has no online recipient, or exceeds a quota.
func (ac *acceptor) checkLive(ctx context.Context, m recipient, msg *Message) (core.Result, error) {
	// A Series keeps a redelivered envelope from posting its live messages out of order; see series.go.
	if refusal := msg.Series.refusal(m, msg, ac.deps.Now); refusal != notRefused {
		return refusal, nil
	}
	if !ac.deps.Members.Online(m.Member) {
		ac.poster.reportLostAgain(ctx, m)
		return core.PeerOffline, nil
	}
	return notRefused, ac.deps.Quotas.AllowMessage(ctx, msg.quota, len(msg.Frame.Data))
}

// needsFenceForLive reports whether the sender's fence must be raised before a live message goes to m.
//
// A sender reconnects, and its first message is posted directly. That post writes nothing, so a delayed frame of the
// old connection would still pass the fence, and arrive after the newer one. An append raises the fence by itself. So
// a draining recipient needs this step only if the message must wait for a handler of the old connection.
func (m recipient) needsFenceForLive(sender *core.Conn) bool {
	return (m.Open() && m.fenceOf(sender) < sender.Epoch) || m.mayOvertake(sender)
}

// postLive posts a live message to an open member.
func (ac *acceptor) postLive(ctx context.Context, m recipient, msg *Message) (_ core.Result, again bool, _ error) {
	if err := ac.postLog.beforePost(ctx, m); err != nil {
		return "", false, err
	}
	_, err := ac.deps.Front.Post(ctx, m.Conn, ac.poster.withPredecessor(m, msg.Frame))
	switch {
	case err == nil:
		return core.Delivered, false, nil
	case errors.Is(err, gateway.ErrGone):
		replaced, err := ac.poster.replacedOrReportLost(ctx, m)
		if replaced {
			return "", true, nil
		}
		return core.PeerOffline, false, err
	case errors.Is(err, gateway.ErrTooLarge):
		return core.TooLarge, false, nil
	}
	// The recipient may have stopped reading. If this handler failed, its frame would be redelivered, and the sender's
	// frames for other recipients would wait behind it. So the recipient goes back to draining, and the next attempt
	// queues the message.
	if failed := ac.poster.drainLater(ctx, m); failed != nil {
		return "", false, fmt.Errorf("failed to post a live frame: %w", errors.Join(err, failed))
	}
	return "", true, nil
}

// appendLive queues a live message for a draining member. If there is no room for it, the sender is told that the
// member is offline.
func (ac *acceptor) appendLive(ctx context.Context, m recipient, msg *Message) (_ core.Result, again bool, _ error) {
	size := len(msg.Frame.Data)
	if !m.hasRoomForLive(size) {
		return core.PeerOffline, false, nil
	}
	e := &entry{frame: msg.Frame, sender: msg.Sender.Member, conn: m.Conn, epoch: m.Epoch, live: true}
	err := ac.deps.Storage.AllowStore(ctx, msg.Sender.Group, msg.Sender.ID, size)
	if err == nil {
		err = ac.queues.append(ctx, m, e, msg)
	}
	switch {
	case limit.IsFull(err):
		return core.PeerOffline, false, nil
	case sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a live frame lost a race"):
		// For example, the drain has ended since m was read. No drain would post the entry, so the next attempt must
		// post the message directly.
		return "", true, nil
	case err != nil:
		return "", false, err
	}
	return core.Queued, false, nil
}

// hasRoomForLive reports whether a live message of this size may wait in the queue. An entry has two items at most.
func (m recipient) hasRoomForLive(size int) bool {
	most := int64(maxEphemeral)
	if size > largeFrame {
		most = maxLarge
	}
	return m.ephemeralCount() < most && size <= 2*partSize
}
