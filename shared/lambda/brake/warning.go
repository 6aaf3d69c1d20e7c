package brake

import (
	"context"
	"fmt"
	"time"
)

// warningShare is the part of the allowance from which the owner is warned.
const warningShare = 0.8

const warningText = `Requests to your Blindpost relay may have cost %.2f USD today, which is %.0f %% of its daily allowance of %.2f USD.

Above the allowance, the relay refuses everybody until midnight UTC. No phone rings then, and no alarm fires.
If you have added computers or phones, raise the allowance.
`

// warn mails the owner once a day if the allowance is nearly spent, so that a growing relay does not stop unannounced.
func (b *Brake) warn(ctx context.Context, it *item, now time.Time) error {
	isToday := func(t time.Time) bool { return t.Truncate(day).Equal(now.Truncate(day)) }
	nearlySpent := isToday(it.countedAt) && it.spent >= warningShare*b.Allowance && it.closed() != allAPIs
	if !b.On || !nearlySpent || isToday(it.warnedAt) {
		return nil
	}
	text := fmt.Sprintf(warningText, it.spent, 100*it.spent/b.Allowance, b.Allowance)
	if err := b.Service.Mail(ctx, "Blindpost: the daily allowance is nearly spent", text+b.offendersText(ctx)); err != nil {
		return err
	}
	it.warnedAt = now
	return b.save(ctx, it)
}
