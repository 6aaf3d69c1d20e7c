package mailbox

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/table"
)

// A repeat is a further push for a message that the relay itself has put into a mailbox with Deposit, such as
// an alarm. It rings the phone again while the message is undelivered.

// repeatTTL is how long the relay and the push service try to deliver a repeat. It is short, so that repeats do not
// pile up while the queue, the push service or the phone is unavailable.
const repeatTTL = time.Minute

// RepeatPush asks for a further push of the frame that was deposited under seq, after a delay of a few seconds at most.
// It reports whether the frame still waits in the mailbox. The repeats of a frame are numbered from 1, and each is pushed
// once, however often it is asked for. Each call that queues a push counts as a message in the daily quotas, even if
// its number was asked for before. A repeat that would exceed a quota is skipped.
func (b *Mailbox) RepeatPush(ctx context.Context, to *core.Member, seq, number int64, delay time.Duration) (waits bool, _ error) {
	now := b.deps.Now()
	e, err := b.findDeposit(ctx, to.MailboxID, seq)
	if err != nil || e == nil {
		return false, err
	}
	// admittedAsItself says that no other id, such as an organisation's, selects the group's quota.
	q, err := b.deps.Quotas.Of(ctx, to.Group, admittedAsItself)
	if err != nil {
		return false, err
	}
	err = b.deps.Quotas.AllowMessage(ctx, q, len(e.frame.Data))
	if _, exceeded := errors.AsType[*quota.Error](err); exceeded {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	p := e.pushJobData(recipient{to})
	if p == nil { // a deposit always has hints
		return false, errors.New("only a deposited frame can be pushed again")
	}
	p.Repeat = number
	p.Until = now.Add(delay + repeatTTL).UnixMilli()
	var at time.Time // the zero time means at once
	if delay > 0 {
		at = now.Add(delay)
	}
	if err := b.deps.Waker.PushMessageAt(ctx, to, seq, p, at); err != nil {
		return false, err
	}
	b.deps.Quotas.CountMessage(ctx, q, len(e.frame.Data))
	return true, nil
}

// claimRepeat records in the entry that a repeat is being pushed. It reports false if another job has claimed that
// repeat, or if the frame has left the mailbox.
//
// The dialect may die after RepeatPush, before it has recorded that call, and then asks again with the same number.
// Without the claim, both push jobs would ring the phone.
func (b *Mailbox) claimRepeat(ctx context.Context, m *core.Member, seq, number int64) (bool, error) {
	claim := entRepeated + strconv.FormatInt(number, 10)
	_, err := b.deps.Table.Write(ctx, table.Op{
		Action: table.Update,
		Key:    entryKey(m.MailboxID, seq),
		Conds:  []table.Cond{table.IfExists(), table.IfNone(claim)},
		Set:    table.Attrs{claim: table.Number(1)},
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: the job of a repeat runs again") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to claim the repeat of a push: %w", err)
	}
	return true, nil
}
