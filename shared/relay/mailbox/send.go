package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/base/memo"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/trail"
	"blindpost/shared/table"
)

// ErrRemoved says that the sender of a letter is no member any more.
var ErrRemoved = errors.New("sender was removed")

// acceptor decides whether a letter is stored, posted or refused.
type acceptor struct {
	core       deps
	lanes      *laneStore
	notes      *postNotes
	poster     *poster
	handedOver memo.Map[int64] // the last numbered letter that this process has handed over; see finishCopy
}

// Send delivers a letter according to its class. The caller holds the sender. The error is a
// *quota.Error if a quota refuses the letter. A letter with an Order may also end with
// ErrOutOfOrder, and a copy of one that was stored counts as Stored.
func (b *Mailbox) Send(ctx context.Context, l *Letter) (core.Result, error) {
	err := b.acceptor.readMembers(ctx, l)
	if err != nil {
		return "", err
	}
	if l.self == nil {
		if err := b.acceptor.withdrawUnread(ctx, l); err != nil {
			return "", err
		}
		return "", ErrRemoved
	}
	if l.quota, err = b.core.Quotas.Of(ctx, l.Sender.Group, ""); err != nil {
		return "", err
	}
	var res core.Result
	if l.Class == core.ClassLive {
		res, err = b.acceptor.sendLive(ctx, l)
	} else {
		res, err = b.acceptor.sendStored(ctx, l)
	}
	if l.isCopy() {
		return res, err
	}
	if err == nil {
		b.core.Observer.Message(l.Class, res)
	}
	if err == nil && (res == core.Delivered || res == core.Stored || res == core.Queued) {
		b.core.Quotas.CountMessage(ctx, l.quota, len(l.Frame.Data))
	}
	return res, err
}

// readMembers reads the sender of a letter, and the recipient side by side where a read
// takes its time. In one process it does not, and the recipient of a stored letter is read
// under a lock.
func (ac *acceptor) readMembers(ctx context.Context, l *Letter) (err error) {
	if !ac.core.Distributed {
		l.self, err = ac.core.Members.SelfFor(ctx, l.Sender)
		return err
	}
	var recipient *core.Member
	l.self, recipient, err = ac.core.Members.SelfAnd(ctx, l.Sender, l.To)
	l.read = &box{recipient}
	return err
}

// recipient reads the recipient of a letter; a Result other than "" is final. With Stale it
// returns the recipient too, and with NotFound one that is not admitted yet.
func (ac *acceptor) recipient(ctx context.Context, l *Letter) (box, core.Result, error) {
	var m box
	var err error
	switch {
	case l.read != nil:
		m, l.read = *l.read, nil
	case l.Class == core.ClassLive:
		m.Member, err = ac.core.Members.GetFor(ctx, l.Sender, l.To)
	default: // storing changes the item, so keeping it gains nothing
		m, err = ac.lanes.find(ctx, l.Sender.Group, l.To)
	}
	if err != nil {
		return box{}, "", err
	}
	if m.Member == nil || m.Generation != l.self.Generation {
		return box{}, core.NotFound, nil
	}
	if l.Admit != nil && !l.Admit(m.Member) {
		return m, core.NotFound, nil
	}
	if m.fenceOf(l.Sender) > l.Sender.Epoch {
		return m, core.Stale, nil
	}
	return m, "", nil
}

func (ac *acceptor) sendStored(ctx context.Context, l *Letter) (core.Result, error) {
	// The lane lock only keeps handlers of this process from failing each other's
	// conditions. Correctness needs only the conditions.
	key := l.To
	if l.quota.Stored > 0 {
		key = "" // but this quota is exact only if one handler at a time stores for the group
	}
	lane, err := ac.lanes.locks.Lock(ctx, l.Sender.Group, key)
	if err != nil {
		return "", err
	}
	m, e, res, err := func() (box, *entry, core.Result, error) {
		defer lane.Unlock()
		return ac.store(ctx, l)
	}()
	if err != nil || res != "" {
		ac.lanes.traceRefusal(ctx, l, res, err)
		return res, err
	}
	if l.isCopy() {
		return core.Stored, ac.finishCopy(ctx, m, l)
	}
	if res, err = ac.poster.handOver(ctx, m, e); err == nil && l.Order != nil {
		ac.handedOver.Put(handOverKey(m, l), e.seq)
	}
	return res, err
}

// handOver does with a frame that is in the lane of m what m, as it was just before, is ready
// for.
func (po *poster) handOver(ctx context.Context, m box, e *entry) (res core.Result, err error) {
	defer func() {
		if err == nil && res != core.Delivered && m.Acknowledges() {
			po.watchUnposted(ctx, m, e)
		}
	}()
	switch {
	case m.Conn == "":
		po.push(ctx, m, e)
		return core.Stored, nil
	case !po.core.Members.Online(m.Member):
		// The member leaves after the frame was stored, and that causes the push.
		po.core.Sessions.ReportLost(ctx, m.Member)
		return core.Stored, nil
	case m.Open():
		return po.postStored(ctx, m, e)
	default:
		return core.Queued, nil
	}
}

// store puts a letter into the lane of its recipient. It returns the recipient
// as it was just before, or a Result that is final.
func (ac *acceptor) store(ctx context.Context, l *Letter) (box, *entry, core.Result, error) {
	for range ac.core.Retry.Attempts(ctx) {
		m, res, err := ac.recipient(ctx, l)
		if res == core.NotFound && m.Member != nil && m.takesOlderCopy(l) { // it may be admitted before that comes
			if res, err := ac.fenceBeforeRefusal(ctx, m, l); err != nil || res != "" {
				return box{}, nil, res, err
			}
			continue
		}
		switch {
		case err != nil:
		case res == core.NotFound:
			if err = l.Order.charge(); err != nil {
				res = ""
			}
		case res == core.Stale && l.Order == nil: // else its copy from the newer connection counts on it
			err = ac.withdraw(ctx, m, l)
		case res == "" && l.Order != nil:
			err = m.checkOrder(l)
		}
		if err != nil || res != "" {
			return box{}, nil, res, err
		}
		if sometimes.True(l.isCopy(), "mailbox: a numbered letter comes again") {
			return m, nil, "", nil
		}
		if ac.mayRefuse(m, l) {
			if res, err := ac.fenceBeforeRefusal(ctx, m, l); err != nil || res != "" {
				return box{}, nil, res, err
			}
			continue
		}
		if e := m.alreadyStored(l); sometimes.True(e != nil, "mailbox: an earlier run stored the frame") {
			return m, e, "", nil
		}
		if limit := ac.core.Limits().MailboxCap; limit > 0 && m.stored() >= limit {
			again, err := ac.makeRoom(ctx, m, l)
			if err != nil {
				return box{}, nil, "", err
			}
			if !again {
				return box{}, nil, core.QueueFull, nil
			}
			continue
		}
		if err := ac.lanes.withinQuota(ctx, m, l); err != nil {
			return box{}, nil, "", err
		}
		if m.mayOvertake(l.Sender) {
			if _, err := ac.lanes.raiseFence(ctx, m, l); err != nil {
				return box{}, nil, "", err
			}
			continue
		}
		e := ac.newEntry(m, l)
		if err = ac.core.Storage.AllowStore(ctx, l.Sender.Group, l.Sender.ID, len(l.Frame.Data)); err == nil {
			err = ac.lanes.append(ctx, m, e, l)
		}
		if err == nil {
			ac.core.Observer.Depth(m.stored() + 1)
			ac.core.Trail.Add(ctx, m.trace(e, trail.Accepted))
			return m, e, "", nil
		}
		if limit.IsFull(err) {
			return box{}, nil, core.QueueFull, nil
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a stored frame lost a race") {
			return box{}, nil, "", err
		}
	}
	return box{}, nil, "", fmt.Errorf("failed to store a frame: %w", table.ErrBusy)
}

// newEntry makes the entry that stores l for m.
func (ac *acceptor) newEntry(m box, l *Letter) *entry {
	now := ac.core.Now()
	e := &entry{
		frame: l.Frame, sender: l.Sender.Member, expendable: l.Expendable, hints: l.Hints,
		written: now, expires: now.Add(ac.core.Limits().MessageTTL),
	}
	if m.Acknowledges() {
		e.deferred = m.Epoch
	}
	return e
}

// alreadyStored returns the entry of a letter that an earlier run has stored: the front
// delivers its frame again, because that run has not finished. nil if there was none.
func (m box) alreadyStored(l *Letter) *entry {
	seq := m.lastOf(l.Sender.Lane(), l.Sender.EventID())
	if seq == 0 {
		return nil
	}
	return &entry{seq: seq, frame: l.Frame, sender: l.Sender.Member, pair: len(l.Frame.Data) > partSize}
}

// postStored hands a frame that is in the lane to the connection of an open
// member.
func (po *poster) postStored(ctx context.Context, m box, e *entry) (core.Result, error) {
	if m.Acknowledges() && e.seq <= m.tail() {
		// An earlier run stored it, and only a drain finds its predecessor.
		return core.Queued, po.drainAgain(ctx, m)
	}
	var outcome gateway.Outcome
	err := po.notes.willPost(ctx, m)
	if m.Acknowledges() {
		err = po.postAndWatch(ctx, m, e)
	} else if err == nil {
		outcome, err = po.lanes.postFromLane(ctx, m, e)
	}
	switch {
	case err == nil && m.Acknowledges():
		return core.Delivered, nil
	case err == nil && outcome == gateway.Sent:
		return core.Delivered, po.notes.sent(ctx, m, !m.unconfirmed(), e.mark())
	case err == nil:
		if e.wantsPush(po.core.Now()) {
			po.core.Waker.WatchAnswer(ctx, m.Member, e.seq)
		}
		return core.Delivered, nil
	case errors.Is(err, gateway.ErrGone):
		// When the member leaves, the frame is found and causes a push. Until then nothing
		// overtakes it, should the front be wrong.
		if err := po.toDraining(ctx, m); err != nil {
			return "", err
		}
		po.core.Sessions.ReportLost(ctx, m.Member)
		return core.Stored, nil
	default:
		// The frame is in the lane and was not posted. Nothing may overtake it: the
		// member drains again, and the pump posts the lane in order.
		if err := po.drainAgain(ctx, m); err != nil {
			return "", err
		}
		return core.Queued, nil
	}
}

func (ac *acceptor) sendLive(ctx context.Context, l *Letter) (core.Result, error) {
	for range ac.core.Retry.Attempts(ctx) {
		m, res, err := ac.recipient(ctx, l)
		if err != nil || res != "" {
			return res, err
		}
		if sometimes.True(m.alreadyStored(l) != nil, "mailbox: an earlier run queued the live frame") {
			return core.Queued, nil // it waits in the lane, or was posted from there
		}
		if !ac.core.Members.Online(m.Member) {
			ac.poster.reportLostAgain(ctx, m)
			return core.PeerOffline, nil
		}
		if err := ac.core.Quotas.AllowMessage(ctx, l.quota, len(l.Frame.Data)); err != nil {
			return "", err
		}
		if m.Open() && m.fenceOf(l.Sender) < l.Sender.Epoch || m.mayOvertake(l.Sender) {
			again, err := ac.lanes.raiseFence(ctx, m, l)
			if err != nil {
				return "", err
			}
			if again {
				continue
			}
		}
		if !m.Open() {
			res, err := ac.appendLive(ctx, m, l)
			if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a live frame lost a race") {
				continue
			}
			return res, err
		}
		if err := ac.notes.willPost(ctx, m); err != nil {
			return "", err
		}
		_, err = ac.core.Front.Post(ctx, m.Conn, ac.poster.behindLane(m, l.Frame))
		switch {
		case err == nil:
			return core.Delivered, nil
		case errors.Is(err, gateway.ErrGone):
			again, err := ac.poster.lostOrReplaced(ctx, m)
			if again {
				continue
			}
			return core.PeerOffline, err
		case errors.Is(err, gateway.ErrTooLarge):
			return core.TooLarge, nil
		}
		// The recipient may not read. That must not hold up the sender: the frame waits in the lane.
		if failed := ac.poster.drainSoon(ctx, m); failed != nil {
			return "", fmt.Errorf("failed to post a live frame: %w", errors.Join(err, failed))
		}
	}
	return "", fmt.Errorf("failed to deliver a live frame: %w", table.ErrBusy)
}

// appendLive puts a live frame into the lane of a member that is draining, behind the
// frames that wait there.
func (ac *acceptor) appendLive(ctx context.Context, m box, l *Letter) (core.Result, error) {
	size := len(l.Frame.Data)
	if m.transient() >= maxTransient || (size > large && m.transient() >= maxLarge) || size > 2*partSize {
		return core.PeerOffline, nil // the recipient is too slow for what waits already
	}
	e := &entry{frame: l.Frame, sender: l.Sender.Member, conn: m.Conn, epoch: m.Epoch, live: true}
	err := ac.core.Storage.AllowStore(ctx, l.Sender.Group, l.Sender.ID, size)
	if err == nil {
		err = ac.lanes.append(ctx, m, e, l)
	}
	if limit.IsFull(err) {
		return core.PeerOffline, nil
	}
	if err != nil {
		return "", err
	}
	return core.Queued, nil
}
