package inbox

import "time"

// Beyond a daily quota, the relay refuses every message until midnight. On AWS each refusal is paid for, and the relay
// shuts out a computer that keeps causing them. So if refusals go on, the messages that no caller has just asked for
// take turns: live messages, queued notifications and reminders. One leaves in each refusedPause, whatever the number
// of phones. Live and stored messages alternate, because a quota of bytes can refuse the one and accept the other, and
// only an accepted stored message shows that the refusals have ended.

const (
	// Refusals by the rate limit end within its window. So turns begin when refusals have lasted for longer than
	// that, or when there are manyRefusals, which is a third of what shuts a computer out.
	lastingRefusals = 90 * time.Second
	manyRefusals    = 100
	refusedPause    = time.Minute
	// headStart is how much earlier a stored message may follow a live one, or a live message a stored one.
	headStart = time.Second
)

// refusals counts the relay's rate_limited errors since it has last accepted a message. The zero value has none.
type refusals struct {
	count       int
	first, last time.Time
	// nextTurn is when the next message may leave, if they take turns.
	nextTurn time.Time
	// wasLive says that a live message has had the last turn.
	wasLive bool
}

func (r *refusals) add(now time.Time) {
	if r.count == 0 {
		r.first = now
	}
	r.count++
	r.last = now
}

func (r *refusals) needTurns() bool {
	return r.count >= manyRefusals || r.last.Sub(r.first) >= lastingRefusals
}

// RateLimited says that the relay has refused a live message for a rate limit or a daily quota. It does not say which.
func (m *Machine) RateLimited(now time.Time) {
	m.refusals.add(now)
	m.LiveLost(now)
}

// note takes the result of a stored message.
func (r *refusals) note(now time.Time, result Result) {
	switch {
	case result.RateLimited:
		r.add(now)
	case result.Err == nil:
		*r = refusals{}
	}
}

// trySpendInTurn is trySpend for a message that no caller has just asked for.
func (m *Machine) trySpendInTurn(now time.Time, c class) bool {
	if !m.refusals.needTurns() || m.stopped != nil {
		return m.trySpend(now, c)
	}
	isLive := c == classReply || c == classWithdrawal
	turn := m.refusals.nextTurn
	if isLive != m.refusals.wasLive {
		turn = turn.Add(-headStart)
	}
	if !m.dueOrSchedule(now, turn) || !m.trySpend(now, c) {
		return false
	}
	m.refusals.nextTurn = now.Add(refusedPause)
	m.refusals.wasLive = isLive
	return true
}
