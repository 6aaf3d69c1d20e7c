package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// This file decides whether a stored message is accepted, and appends it to the queue of its recipient.

// storeSteps decide about a stored message for a recipient that exists, in this order. All of them look at one read of
// the recipient's item, and the append fails if that item has changed since. So what a step has found still holds when
// the message is stored. The numbers are those of the relay's guarantees in docs/relay/guarantees.md.
var storeSteps = [...]func(*acceptor, context.Context, recipient, *Message) (decision, error){
	(*acceptor).checkOrder,       // 2: a message follows its predecessor, and a duplicate is not stored again
	(*acceptor).requireCurrent,   // 4: a replaced connection cannot spoil a message of its successor
	(*acceptor).fenceIfRefusable, // 4: no older connection can store what the cap or a quota refuses
	(*acceptor).findEarlierRun,   // 1: a redelivered frame goes on where its first run has stopped
	(*acceptor).enforceCap,       // 3: the cap is exact
	(*acceptor).enforceQuota,     //    and so is the quota, for this queue
	(*acceptor).awaitOlderSender, // 2: nothing overtakes a frame of the sender's previous connection
	(*acceptor).appendEntry,      // 1: the message is durable before anybody is told so
}

// decision is the outcome of a step. The zero value passes the message on to the next step.
type decision struct {
	kind    decisionKind
	entry   *entry      // set if kind is accepted
	refusal core.Result // set if kind is refused
}

type decisionKind uint8

const (
	undecided decisionKind = iota
	readAgain              // the recipient's item has changed, so the steps begin again
	accepted               // the message is in the queue, and has to be dispatched
	duplicate              // the sender has repeated a message that was stored
	refused
)

func refusedAs(res core.Result) decision { return decision{kind: refused, refusal: res} }

// sendStored stores a message, and then starts its delivery.
func (ac *acceptor) sendStored(ctx context.Context, msg *Message) (core.Result, error) {
	m, d, err := ac.store(ctx, msg)
	switch {
	case err != nil || d.kind == refused:
		ac.queues.logRefusal(ctx, msg, d.refusal, err)
		return d.refusal, err
	case d.kind == duplicate:
		return core.Stored, ac.redispatchOriginal(ctx, m, msg)
	}
	res, err := ac.dispatchMessage(ctx, m, d.entry, msg)
	if err == nil && msg.Order != nil {
		ac.dispatched.Put(dispatchKey(m, msg), d.entry.seq)
	}
	return res, err
}

// wholeGroup takes the place of a member's key in the name of a lock that all members of a group share.
const wholeGroup = ""

// store runs the steps until they decide. It returns the recipient as the last attempt has read it, before any append.
func (ac *acceptor) store(ctx context.Context, msg *Message) (recipient, decision, error) {
	// The lock on the recipient only keeps handlers of this process from failing each other's conditions. But no
	// condition guards the quota on a group's stored bytes: two messages for different recipients could each find room
	// for one. So with that quota the whole group shares one lock.
	key := msg.To
	if msg.quota.Stored > 0 {
		key = wholeGroup
	}
	held, err := ac.queues.locks.Lock(ctx, msg.Sender.Group, key)
	if err != nil {
		return recipient{}, decision{}, err
	}
	defer held.Unlock()
	for range ac.deps.Retry.Attempts(ctx) {
		if m, d, err := ac.tryStore(ctx, msg); err != nil || d.kind != readAgain {
			return m, d, err
		}
	}
	return recipient{}, decision{}, fmt.Errorf("failed to store a frame: %w", table.ErrBusy)
}

// LockMailbox takes the lock that [Mailbox.Send] holds in this process while it appends a stored message to the queue
// of a member. A dialect holds it during a transaction of its own that such an append would make fail, such as that of
// [Mailbox.NoticeOps]. In a group with a quota on stored bytes, Send takes the lock with the key "" instead.
//
// [Mailbox.Deposit] appends without the lock. That is harmless: every append is conditional on the member item, so the
// handler that loses the race reads it and tries again. A deposit also adds nothing to the quota, which has counted it
// while it was kept.
func (b *Mailbox) LockMailbox(ctx context.Context, group, key string) (unlock func(), err error) {
	held, err := b.queues.locks.Lock(ctx, group, key)
	if err != nil {
		return nil, err
	}
	return held.Unlock, nil
}

// tryStore reads the recipient, and runs the steps once.
func (ac *acceptor) tryStore(ctx context.Context, msg *Message) (m recipient, d decision, _ error) {
	m, res, err := ac.readRecipient(ctx, msg)
	switch {
	case err != nil:
	case res == core.NotFound:
		d, err = ac.refuseUnknownRecipient(ctx, m, msg)
	case res == core.Stale:
		d, err = ac.refuseReplacedSender(ctx, m, msg)
	}
	for i := 0; err == nil && d.kind == undecided; i++ { // the last step always decides
		d, err = storeSteps[i](ac, ctx, m, msg)
	}
	return m, d, err
}

// refuseUnknownRecipient keeps a revoked or pending member from getting anything (guarantee 5).
func (ac *acceptor) refuseUnknownRecipient(ctx context.Context, m recipient, msg *Message) (decision, error) {
	// A message for a pending phone is delayed on the sender's first connection, and sent again on its second. We
	// refuse it. If the phone is then authorised, the delayed frame would store a message whose sender was told that
	// it failed. So the fence is raised first.
	if m.exists() && m.acceptsOlderDuplicate(msg) {
		return ac.fenceOlderDuplicates(ctx, m, msg)
	}
	// checkOrder will not run, so a numbered message is charged to the sender's rate limit here.
	if err := msg.Order.charge(); err != nil {
		return decision{}, err
	}
	return refusedAs(core.NotFound), nil
}

// refuseReplacedSender refuses a message from a connection whose successor has already sent to the recipient (guarantee
// 4).
func (ac *acceptor) refuseReplacedSender(ctx context.Context, m recipient, msg *Message) (decision, error) {
	if msg.Order != nil {
		// An earlier run may have stored the message. The sender then repeated it on the newer connection, and was
		// told that it is accepted. So the entry must not be withdrawn.
		return refusedAs(core.Stale), nil
	}
	return refusedAs(core.Stale), ac.resolveEarlierRun(ctx, m, msg)
}

// checkOrder passes a numbered message on only if it is new and its predecessor is stored, and charges it to the
// sender's rate limit. For a duplicate it sets Order.Stored.
func (ac *acceptor) checkOrder(_ context.Context, m recipient, msg *Message) (decision, error) {
	if msg.Order == nil {
		return decision{}, nil
	}
	switch last := m.lastInStream(msg.Sender, msg.Order); {
	case sometimes.True(msg.Order.ID <= last, "mailbox: a numbered message comes again"):
		msg.Order.Stored = last
		return decision{kind: duplicate}, nil
	case msg.Order.After > last:
		return decision{}, ErrOutOfOrder
	}
	return decision{}, msg.Order.charge()
}

// requireCurrent refuses a message with Order.OnlyIfCurrent whose connection has been replaced.
//
// Two copies of an agent's state take turns. The displaced one sends before it has read its close frame, with a higher
// counter than its successor is about to use. If we stored that message, the phone would drop the successor's.
//
// The append needs no condition for this. If the sender's item names the connection after the frame has arrived, the
// message was sealed before any successor had joined. The step follows checkOrder, so that a duplicate is still
// dispatched.
func (ac *acceptor) requireCurrent(_ context.Context, _ recipient, msg *Message) (decision, error) {
	if msg.Order != nil && msg.Order.OnlyIfCurrent && msg.senderItem.Epoch > msg.Sender.Epoch {
		return refusedAs(core.Stale), nil
	}
	return decision{}, nil
}

// fenceIfRefusable raises the fence before the cap or a quota may refuse a numbered message.
//
// Message 7 is delayed on a sender's first connection, and sent again on its second. We refuse it for the cap or a
// quota. If room appears, the delayed frame would store a message whose sender was told that it failed. So the fence is
// raised whenever the mailbox is full or a quota applies. A lack of storage shows only in appendEntry, which then raises
// the fence itself.
func (ac *acceptor) fenceIfRefusable(ctx context.Context, m recipient, msg *Message) (decision, error) {
	hasQuota := msg.quota.Stored > 0 || msg.quota.Messages > 0 || msg.quota.Bytes > 0
	if m.acceptsOlderDuplicate(msg) && (hasQuota || ac.isFull(m)) {
		return ac.fenceOlderDuplicates(ctx, m, msg)
	}
	return decision{}, nil
}

// fenceOlderDuplicates raises the fence, and has the steps begin again. If the storage is too full even for that write,
// it refuses the message.
func (ac *acceptor) fenceOlderDuplicates(ctx context.Context, m recipient, msg *Message) (decision, error) {
	_, err := ac.queues.raiseFenceAndWait(ctx, m, msg)
	if limit.IsFull(err) {
		return refusedAs(core.QueueFull), nil
	}
	return decision{kind: readAgain}, err
}

// findEarlierRun accepts a redelivered frame without storing it again. Its first run appended the entry and then died,
// perhaps before the post or the push. This step precedes the cap, because that very entry may have filled the mailbox.
func (ac *acceptor) findEarlierRun(_ context.Context, m recipient, msg *Message) (decision, error) {
	if e := m.alreadyStored(msg); sometimes.True(e != nil, "mailbox: an earlier run stored the frame") {
		return decision{kind: accepted, entry: e}, nil
	}
	return decision{}, nil
}

func (ac *acceptor) isFull(m recipient) bool {
	most := ac.deps.Limits().MailboxCap
	return most > 0 && m.storedCount() >= most
}

func (ac *acceptor) enforceCap(ctx context.Context, m recipient, msg *Message) (decision, error) {
	if !ac.isFull(m) {
		return decision{}, nil
	}
	if changed, err := ac.makeRoom(ctx, m, msg); err != nil || changed {
		return decision{kind: readAgain}, err
	}
	return refusedAs(core.QueueFull), nil
}

func (ac *acceptor) enforceQuota(ctx context.Context, m recipient, msg *Message) (decision, error) {
	return decision{}, ac.queues.withinQuota(ctx, m, msg)
}

// awaitOlderSender keeps the message from overtaking one of the sender's previous connection; see mayOvertake.
func (ac *acceptor) awaitOlderSender(ctx context.Context, m recipient, msg *Message) (decision, error) {
	if !m.mayOvertake(msg.Sender) {
		return decision{}, nil
	}
	_, err := ac.queues.raiseFenceAndWait(ctx, m, msg)
	return decision{kind: readAgain}, err
}

func (ac *acceptor) appendEntry(ctx context.Context, m recipient, msg *Message) (decision, error) {
	e := ac.newEntry(m, msg)
	err := ac.deps.Storage.AllowStore(ctx, msg.Sender.Group, msg.Sender.ID, len(msg.Frame.Data))
	if err == nil {
		err = ac.queues.append(ctx, m, e, msg)
	}
	switch {
	case limit.IsFull(err) && m.acceptsOlderDuplicate(msg):
		return ac.fenceOlderDuplicates(ctx, m, msg) // before the refusal; see fenceIfRefusable
	case limit.IsFull(err):
		return refusedAs(core.QueueFull), nil
	case sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a stored frame lost a race"):
		// Since m was read, another sender has taken the next seq, the recipient's connection has changed, or the
		// sender has sent from a newer connection. Each of these may change what the steps decide.
		return decision{kind: readAgain}, nil
	case err != nil:
		return decision{}, err
	}
	ac.deps.Observer.Depth(m.storedCount() + 1)
	ac.deps.Trail.Add(ctx, m.logEntry(e, trail.Accepted))
	return decision{kind: accepted, entry: e}, nil
}

// newEntry makes the entry that stores msg for m.
func (ac *acceptor) newEntry(m recipient, msg *Message) *entry {
	now := ac.deps.Now()
	e := &entry{
		frame: msg.Frame, sender: msg.Sender.Member, expendable: msg.Expendable, hints: msg.Hints,
		written: now, expires: now.Add(ac.deps.Limits().MessageTTL),
	}
	if m.Acknowledges() {
		e.deferredInEpoch = m.Epoch
	}
	return e
}

// alreadyStored returns the entry that an earlier run for the same frame has appended, or nil. It rebuilds the entry
// from msg without a read, so the entry may have left the queue since. It never finds a numbered message, because the
// member item holds the Order of that, and not its event id; see dedupID.
func (m recipient) alreadyStored(msg *Message) *entry {
	seq := m.seqIfLastFrame(msg.Sender.MailboxID(), msg.Sender.EventID())
	if seq == 0 {
		return nil
	}
	return &entry{seq: seq, frame: msg.Frame, sender: msg.Sender.Member, split: len(msg.Frame.Data) > partSize}
}
