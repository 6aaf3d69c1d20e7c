package skald

import (
	"sync"
	"time"
)

// A live view has used up the daily quota, ignores the refusals, and goes on sending. Behind API Gateway the relay shuts
// out a member that is refused more often than every 8 s, and its stored alert would then not pass either. So the library
// repeats such a refusal itself, and lets one live message through now and then, to learn whether the quota is still used
// up. On a binary connection live messages get no results, and nobody is shut out.

// refusedLivePause is the least time between two such probes.
const refusedLivePause = 10 * time.Second

// liveQuota remembers that a daily quota refuses live messages. The zero value is ready.
type liveQuota struct {
	mu      sync.Mutex
	refusal error     // nil if live messages pass
	since   time.Time // of the refusal, or of the probe
	// refusedTo is the recipient of the refused message. A message to a phone that is away is never refused, so it would be
	// a poor probe: it would let through all that the view sends to the others during a round trip.
	refusedTo PublicKey
	// isProbing says that a message has passed since the refusal. The others wait for its result, because all that a fast
	// view sends during one round trip would be refused too.
	isProbing bool
}

// tryPass returns the refusal that answers a live message, or nil if the message may go to the relay.
func (q *liveQuota) tryPass(to PublicKey, now time.Time) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	pause := refusedLivePause
	if to != q.refusedTo && !q.isProbing {
		pause *= 2 // and no longer, because the view may have ended for that recipient
	}
	if q.refusal == nil || now.Sub(q.since) < pause {
		return q.refusal
	}
	if q.isProbing {
		q.refusal = nil // the probe was not refused
	}
	q.isProbing = true
	q.since = now
	return nil
}

// answered records the relay's result for a live message.
func (q *liveQuota) answered(to PublicKey, result error, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case CauseOf(result) == CauseDailyQuota:
		q.refusal = result
		q.refusedTo = to
		q.since = now
		q.isProbing = false
	case result == nil && q.isProbing:
		q.refusal = nil
	}
}
