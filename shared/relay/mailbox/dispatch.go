package mailbox

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file starts the delivery of an entry that has just been appended.

// dispatch starts the delivery of an entry: a post, a push, or nothing if a drain will find it. m is the recipient as
// it was read before the append, whose conditions have shown that its state was still the same. The result is Delivered
// if the entry was posted, Queued if it waits for a drain, and Stored if it waits for the next connection.
//
// dispatch fails if it cannot queue a job on which the push depends. The sender then gets no result, and the
// redelivered frame or the sender's duplicate finds the entry and dispatches it again.
func (po *poster) dispatch(ctx context.Context, m recipient, e *entry) (res core.Result, err error) {
	switch {
	case m.isOffline():
		return core.Stored, po.requestPush(ctx, m, e)
	case !po.deps.Members.Online(m.Member):
		// The front knows that the connection is gone, but the member item still names it. The job takes the member
		// offline, finds the entry, and requests its push.
		err = po.deps.Sessions.ScheduleLeave(ctx, m.Member)
		res = core.Stored
	case m.Open():
		res, err = po.postToOpen(ctx, m, e)
	default: // draining
		res = core.Queued
	}
	// A member that acknowledges gets a push if its acknowledgement is late; see acktimeout.go. A successful post has
	// arranged that already.
	if err == nil && res != core.Delivered && m.Acknowledges() {
		err = po.watchUnposted(ctx, m, e)
	}
	return res, err
}

// dispatchMessage is dispatch for the entry of a sender's message. The sender of a tracked message waits to hear of a
// push or a confirmation, so such a message may get its push earlier; see Waker.WatchTracked.
func (ac *acceptor) dispatchMessage(ctx context.Context, m recipient, e *entry, msg *Message) (core.Result, error) {
	res, err := ac.poster.dispatch(ctx, m, e)
	if err == nil && msg.Tag != 0 && e.wantsPush(ac.deps.Now()) {
		err = ac.deps.Waker.WatchTracked(ctx, m.Member, e.seq, e.pushJobData(m))
	}
	return res, err
}

// postToOpen posts a new entry to the connection of an open member, and starts the wait for its confirmation.
func (po *poster) postToOpen(ctx context.Context, m recipient, e *entry) (core.Result, error) {
	if m.Acknowledges() {
		return po.postToAcknowledging(ctx, m, e)
	}
	if err := po.postLog.beforePost(ctx, m); err != nil {
		return po.afterFailedPost(ctx, m, err)
	}
	outcome, err := po.postMarked(ctx, m, e)
	if err != nil {
		return po.afterFailedPost(ctx, m, err)
	}
	// After gateway.Sent the front will confirm nothing, so the postLog takes over. Otherwise a pong will confirm the
	// entry, and the Waker pushes if that is late.
	if outcome == gateway.Sent {
		expectNoCheck := !m.hasUnconfirmed() // nothing else has waited for activity
		return core.Delivered, po.postLog.recordSent(ctx, m, expectNoCheck, e.mark())
	}
	if e.wantsPush(po.deps.Now()) {
		po.deps.Waker.WatchAnswer(ctx, m.Member, e.seq)
	}
	return core.Delivered, nil
}

// postToAcknowledging is postToOpen for a member that acknowledges.
func (po *poster) postToAcknowledging(ctx context.Context, m recipient, e *entry) (core.Result, error) {
	if storedEarlier := e.seq <= m.tail(); storedEarlier {
		// An earlier run appended the entry and died, so m was read after the append. The frame must name its
		// predecessor, which is normally m's tail, but that is now this entry or a later one. Only a drain reads the
		// queue and finds the right one.
		return core.Queued, po.drainAgain(ctx, m)
	}
	if err := po.postAndWatch(ctx, m, e); err != nil {
		return po.afterFailedPost(ctx, m, err)
	}
	return core.Delivered, nil
}

// afterFailedPost handles an entry that is in the queue of an open member, and may not have been posted. If the member
// stayed open, the next message would be posted directly and overtake the entry. So it goes back to draining.
func (po *poster) afterFailedPost(ctx context.Context, m recipient, cause error) (core.Result, error) {
	if errors.Is(cause, gateway.ErrGone) {
		// The job takes the member offline, which requests the push. The member drains until then, because the
		// front may be wrong.
		//
		// The job is sent before the write. If this handler died after the write alone, its next run would find the
		// member draining and leave the entry to a drain, which nobody has started.
		if err := po.deps.Sessions.ScheduleLeave(ctx, m.Member); err != nil {
			return "", err
		}
		return core.Stored, po.toDraining(ctx, m)
	}
	if err := po.drainAgain(ctx, m); err != nil {
		return "", err
	}
	return core.Queued, nil
}
