package inbox

import (
	"cmp"
	"slices"
	"time"
)

const (
	// skaldLimit is the protocol's limit of messages in a minute, for a relay that does not name its own.
	skaldLimit = 60
	// unlimited is the limit from which messages are not counted.
	unlimited = 6000
	// window is the relay's rate-limit window of a minute, plus a second for messages that the network has delayed.
	window = 61 * time.Second
	// maxPhoneWait sets the capacity that is held in reserve: one message for each phone in every such interval, but at
	// most half of the limit.
	maxPhoneWait = 6 * time.Second
	// listBurst is the minimum size of the token bucket for messages that announce or list the open requests.
	listBurst = 12
)

// budget is the client-side rate limiter that keeps one connection within the relay's limit. The relay counts in fixed
// windows whose start is unknown, so no 61 seconds may hold more than the limit. A burst could use that up and delay
// the next question for a minute. So a message is sent only if a steady trickle of further messages (see maxPhoneWait)
// would still fit after it.
type budget struct {
	limit int
	sent  []time.Time // within the window, oldest first
	// bucketFullAt is when the token bucket for announcements and lists is full again. It refills at two thirds of the
	// limit, so that a burst of requests shares messages and leaves room for their answers.
	bucketFullAt time.Time
}

func newBudget(limit int) budget { return budget{limit: cmp.Or(limit, skaldLimit)} }

// next returns the earliest time at which a message may be sent, while share (0 to 1) of the limit stays free for more
// urgent messages.
func (b *budget) next(phones int, share float64) (at time.Time) {
	perSecond := min(float64(phones)/maxPhoneWait.Seconds(), float64(b.limit)/2/window.Seconds())
	// Each earlier message starts a window, and room is what that window has left after the new message. Wait until the
	// rest of the window is so short that the trickle of perSecond messages fits into that room.
	for i, sent := range b.sent {
		room := float64(b.limit)*(1-share) - float64(len(b.sent)-i+1)
		at = latest(at, sent.Add(window-time.Duration(max(room, 0)/perSecond*float64(time.Second))))
	}
	return at
}

// nextList returns the earliest time at which a message that announces or lists requests may be sent, while reserve
// tokens stay in the bucket.
func (b *budget) nextList(phones, reserve int) time.Time {
	return b.bucketFullAt.Add(-time.Duration(max(listBurst, 2*phones)-1-reserve) * b.listInterval())
}

// listInterval is the time in which the bucket gains one token: a minute divided by two thirds of the limit.
func (b *budget) listInterval() time.Duration { return 3 * time.Minute / 2 / time.Duration(b.limit) }

func (b *budget) spend(now time.Time, list bool) {
	if b.limit >= unlimited {
		return
	}
	b.sent = append(slices.DeleteFunc(b.sent, func(t time.Time) bool { return now.Sub(t) >= window }), now)
	if list {
		b.bucketFullAt = latest(b.bucketFullAt, now).Add(b.listInterval())
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
