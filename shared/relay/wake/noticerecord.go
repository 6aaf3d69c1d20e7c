package wake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file stores what has become of the operator's notices. Each push token has a partition, whichever groups share
// that token. It has a record for each notice, and a list of each day's notices. These items name no group and hold no
// word of a notice, so they are left to expire when a customer is erased.

// NoticesPerDay is how many different notices a phone gets from one midnight UTC to the next. It stops a backend that
// loops with new ids.
const NoticesPerDay = 20

// noticeLease is how long a claim holds. No job runs longer.
const noticeLease = gateway.MaxHandlerTime

// noticeSlots is how many retries after a slow failure run at once in the whole relay.
const noticeSlots = 2

// Attributes of a notice's record; see noticeRecord.
const (
	attrNoticeState    = "s"
	attrNoticeAttempts = "n"
	attrNoticeUntil    = "u" // Unix milliseconds
	attrNoticeProcess  = "p"
	attrNoticeRung     = "r" // 1 for mayHaveRung
)

// attrNoticesOfDay has the sort keys of a day's notices, with spaces between them.
const attrNoticesOfDay = "l"

// noticeRecord is what has become of one notice for one token. It has only its key until a job claims an attempt.
type noticeRecord struct {
	key      table.Key
	state    NoticeState
	attempts int64 // how many were claimed
	// until is when the claim lapses, or the next attempt is overdue.
	until time.Time
	// process is the Waker.process that has written the record.
	process int64
	// mayHaveRung says that APNs has accepted an attempt without keeping it.
	mayHaveRung bool
}

// noticeKey is the key of a record. Its sort key is also the id of the wake.
func noticeKey(m *core.Member, n push.Notice) table.Key {
	return table.Key{Partition: "notice/" + hashToken(m.Token), Sort: hashToken(m.Token + n.Content())}
}

// holds reports whether r still stands, so that a further request must start no attempt.
func (w *Waker) holds(r noticeRecord) bool {
	if r.state == NoticePushed {
		return true
	}
	ahead := push.MaxNoticeTTL + noticeLease
	if r.state == noticeSending {
		ahead = 2 * noticeLease // the clocks of two functions differ a little
	}
	now := w.env.Now()
	return r.process == w.process && clock.Bounded(r.until, now, ahead).After(now)
}

func (w *Waker) loadNotice(ctx context.Context, key table.Key) (noticeRecord, error) {
	it, _, err := w.env.Find(ctx, key, "the record of a notice")
	return noticeRecord{
		key:         key,
		state:       NoticeState(it.Attrs[attrNoticeState].Str()),
		attempts:    it.Attrs[attrNoticeAttempts].Num(),
		until:       time.UnixMilli(it.Attrs[attrNoticeUntil].Num()),
		process:     it.Attrs[attrNoticeProcess].Num(),
		mayHaveRung: it.Attrs[attrNoticeRung].Num() == 1,
	}, err
}

// ifSameAttempt holds as long as no further attempt is claimed.
func (r noticeRecord) ifSameAttempt() table.Cond {
	if r.attempts == 0 {
		return table.IfAbsent()
	}
	return table.IfEqual(attrNoticeAttempts, table.Number(r.attempts))
}

// claimNotice claims the next attempt, and returns the new record. It fails with table.ErrCondition if another job was faster.
func (w *Waker) claimNotice(ctx context.Context, r noticeRecord) (noticeRecord, error) {
	unclaimed := r.ifSameAttempt()
	r.state = noticeSending
	r.attempts++
	r.until = w.env.Now().Add(noticeLease)
	return r, w.saveNotice(ctx, r, unclaimed)
}

// endAttempt stores the outcome of the attempt that r has claimed. The next one is due after pause.
func (w *Waker) endAttempt(ctx context.Context, r noticeRecord, outcome NoticeState, pause time.Duration) (err error) {
	r.state = outcome
	r.until = w.env.Now().Add(pause + noticeLease)
	var conds []table.Cond
	if outcome != NoticePushed { // that stays true even if another job has taken over the lapsed claim
		conds = append(conds, r.ifSameAttempt())
	}
	// If the job failed here, its next run would ring the phone again. So the write gets more than one try.
	for range w.env.Retry.UpTo(3).Attempts(ctx) {
		err = w.saveNotice(ctx, r, conds...)
		if err == nil || sometimes.True(errors.Is(err, table.ErrCondition), "relay: a notice's claim lapsed during its attempt") {
			return nil
		}
	}
	return err
}

func (w *Waker) saveNotice(ctx context.Context, r noticeRecord, conds ...table.Cond) error {
	set := table.Attrs{
		attrNoticeState:    table.String(string(r.state)),
		attrNoticeAttempts: table.Number(r.attempts),
		attrNoticeUntil:    table.Number(r.until.UnixMilli()),
		attrNoticeProcess:  table.Number(w.process),
	}
	if r.mayHaveRung {
		set[attrNoticeRung] = table.Number(1)
	}
	op := table.Op{Action: table.Put, Key: r.key, Conds: conds, Set: set, Expires: w.env.Now().Add(push.MaxNoticeTTL)}
	if _, err := w.env.Table.Write(ctx, op); err != nil {
		return fmt.Errorf("write the record of a notice: %w", err)
	}
	return nil
}

// takeSlot occupies the slot that the notice with this key belongs to, and fails if another job has it.
//
// No caller waits for a retry, so nothing else paces it. While a push service hangs, the first, second and third retries
// of a broadcast would each occupy as many handlers as its first attempts do, and others' frames would wait behind them.
func (w *Waker) takeSlot(ctx context.Context, notice table.Key) (free func(), _ error) {
	key := table.Key{Partition: "notice/slots", Sort: strconv.Itoa(int(notice.Sort[0]) % noticeSlots)}
	take := table.Op{Action: table.Put, Key: key, Conds: []table.Cond{table.IfAbsent()}, Expires: w.env.Now().Add(noticeLease)}
	_, err := w.env.Table.Write(ctx, take)
	return func() {
		_, _ = w.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: key}) // if this fails, the item expires
	}, err
}

// countNotice adds the notice with this key to today's list of its token, and reports false if that is full. With a
// counter instead of a list, two requests at once or a lost answer would count one notice twice.
func (w *Waker) countNotice(ctx context.Context, key table.Key) (isAllowed bool, _ error) {
	today := w.env.Now().UTC().Truncate(24 * time.Hour)
	list := table.Key{Partition: key.Partition, Sort: "day/" + today.Format(time.DateOnly)}
	err := w.env.Rewrite(ctx, list, attrNoticesOfDay, today.Add(25*time.Hour), func(text string) (string, error) {
		notices := strings.Fields(text)
		if !slices.Contains(notices, key.Sort) {
			notices = append(notices, key.Sort)
		}
		isAllowed = len(notices) <= NoticesPerDay
		if !isAllowed {
			return text, nil
		}
		return strings.Join(notices, " "), nil
	})
	return isAllowed, err
}
