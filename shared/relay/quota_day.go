package relay

import (
	"context"
	"strings"
	"time"

	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// A process counts the messages and bytes of a day in memory. It adds them to an item of the group
// when they are a part of the quota (dayParts), or with the first message after a minute. The answer
// tells it what other processes have added. So no item is hot, and each process is wrong by about
// one part.

const dayParts = 32

func trafficOf(it table.Item) traffic {
	return traffic{it.Attrs[attrDayMessages].Num(), it.Attrs[attrDayBytes].Num()}
}

func dayKey(group string, now time.Time) table.Key {
	dialect, id, _ := strings.Cut(group, "/")
	return table.Key{Partition: "day/" + id, Sort: dialect + "/" + now.UTC().Format(time.DateOnly)}
}

// tally changes the tally of the day that now is in.
func (r *Relay) tally(group string, now time.Time, change func(*tally)) tally {
	return r.quotas.days.Change(group, func(t *tally) {
		if today := now.Truncate(day); !t.day.Equal(today) {
			*t = tally{day: today}
		}
		change(t)
	})
}

// SentToday is how much a group has sent today while it had a quota for the day.
func (r *Relay) SentToday(ctx context.Context, group string) (messages, bytes int64, _ error) {
	now := r.now()
	t := r.tally(group, now, func(*tally) {})
	if !r.fresh(t.read) {
		it, _, err := r.Find(ctx, dayKey(group, now), "the use of a day")
		if err != nil {
			return 0, 0, err
		}
		t = r.tally(group, now, func(t *tally) { t.learn(trafficOf(it), now) })
	}
	return t.all.messages, t.all.bytes, nil
}

// MaySend returns a *QuotaError if a message does not fit into what is left of the day.
func (r *Relay) MaySend(ctx context.Context, q Quota, size int) error {
	if q.Messages == 0 && q.Bytes == 0 {
		return nil
	}
	now := r.now()
	var over *QuotaError
	switch messages, bytes, err := r.SentToday(ctx, q.Group); {
	case err != nil:
		return err
	case q.Messages > 0 && messages >= q.Messages:
		over = r.OverQuota(q.Group, settings.QuotaMessages)
	case q.Bytes > 0 && bytes+int64(size) > q.Bytes:
		over = r.OverQuota(q.Group, settings.QuotaBytes)
	default:
		return nil
	}
	over.After = max(now.Truncate(day).Add(day).Sub(now), time.Second)
	return over
}

// Sent counts a message that was accepted. If the write fails, only this process knows of it.
func (r *Relay) Sent(ctx context.Context, q Quota, size int) {
	if q.Messages == 0 && q.Bytes == 0 {
		return
	}
	now, one := r.now(), traffic{1, int64(size)}
	var save traffic
	r.tally(q.Group, now, func(t *tally) {
		t.all, t.unsaved = t.all.plus(one), t.unsaved.plus(one)
		if !r.fresh(t.written) || q.Messages > 0 && t.unsaved.messages >= q.Messages/dayParts || q.Bytes > 0 && t.unsaved.bytes >= q.Bytes/dayParts {
			save, t.unsaved, t.written = t.unsaved, traffic{}, now
		}
	})
	if save.messages == 0 {
		return
	}
	old, err := r.table.Write(ctx, table.Op{
		Action: table.Update, Key: dayKey(q.Group, now), Expires: now.Truncate(day).Add(day + time.Hour),
		Add: map[string]int64{attrDayMessages: save.messages, attrDayBytes: save.bytes},
	})
	if err != nil {
		r.log.WarnContext(ctx, "failed to save the use of a day", "group", ShortGroup(q.Group), "error", err)
		return
	}
	r.tally(q.Group, now, func(t *tally) { t.learn(trafficOf(old).plus(save), now) })
}
