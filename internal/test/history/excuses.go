package history

import (
	"slices"
	"time"
)

// Excuses are the known limits of the guarantees, which the checkers accept. README.md lists them, and a run
// counts how often each applies. In this file a letter is a Skald message, and a post is a frame that the
// relay has handed to the gateway. Activity is later traffic of the recipient, from which the Lambda
// functions infer that a post has arrived.
const (
	behindActivity = "lost behind later activity"
	fullMailbox    = "unconfirmed in a full mailbox"
	lateWord       = "old count after a newer one"
	neverPosted    = "stored by a function that died, and overtaken"
	slowPost       = "posted by a slow function, and overtaken"
	cameBack       = "expired, and back with the clock"
	earlyReceipt   = "receipt before ack"
	misdatedCopy   = "live, and repeated after the clock was set back"
	swapped        = "reordered by API Gateway"
	flowControl    = "backlog paused by flow control"
)

// functionTime is how long a function runs at most.
const functionTime = 15 * time.Second

func (h *History) excuse(why string) { h.Counts["excused: "+why]++ }

// failUnless records a finding, or counts the excuse why if excused is true.
func (h *History) failUnless(excused bool, why, rule, format string, args ...any) {
	if excused {
		h.excuse(why)
	} else {
		h.fail(rule, format, args...)
	}
}

// deliveryExcuse returns the excuse under which the functions may treat a posted letter as delivered, or
// "". They have to infer delivery, because API Gateway does not report pongs.
func (n *namespace) deliveryExcuse(l *letter) string {
	if n.h.House != Cloud || n.h.unordered() || len(l.posts) == 0 {
		return ""
	}
	for _, p := range l.posts {
		if p.followedByActivity() {
			return behindActivity
		}
	}
	// A full mailbox drops only letters that await activity on the current connection, so
	// this ends when the recipient reconnects.
	others := 0
	later := false
	until := never
	for _, s := range n.sessions {
		if s.me == l.to && s.verdict == "ok" && s.call > l.posts[len(l.posts)-1].at {
			until = min(until, s.done)
		}
	}
	for _, o := range n.letters {
		if o != l && o.to == l.to && !o.live && o.done > l.call && o.call < until && !o.refused() {
			others++
			later = later || o.done > l.posts[0].at
		}
	}
	if later && others >= n.h.Cap {
		return fullMailbox
	}
	return ""
}

// followedByActivity reports that API Gateway has seen activity two seconds after a post, or may
// believe so because its clock was set.
func (p post) followedByActivity() bool {
	return p.to.h.House == Cloud && (p.to.lastSentAt > p.at+2*time.Second-time.Millisecond || p.misdated())
}

// misdated reports whether a clock jump can make the relay see activity that did not follow the post.
// After a jump forward during a handler, the relay's own post looks like later activity. After a jump back,
// earlier activity looks later, until as much time has passed as the clock went back.
func (p post) misdated() bool {
	h := p.to.h
	began := p.at - functionTime
	end := max(p.at, p.to.posted) + functionTime
	return slices.ContainsFunc(h.jumps(p.to.dialled, end), func(j jump) bool {
		_, back := h.shifted(j.first, end)
		return j.last > began || (j.by < 0 && j.last+back > began)
	})
}

// noticeLost reports whether the last ClientPaired about a member never arrived, although the relay may have
// inferred its delivery from the agent's later activity.
func (n *namespace) noticeLost(member int) bool {
	p := n.notices[member]
	return p.at != 0 && !n.h.unordered() && !n.heardSince(member, p.at) && p.followedByActivity()
}

// mayHavePaired reports that a token may have worked. A function that handles the Auth again
// answers pairing_closed if that pairing is void by then: the phone was revoked, or has paired again.
func (n *namespace) mayHavePaired(s *session) bool {
	if s.verdict != "pairing_closed" {
		return true
	}
	again := func(o *session) bool {
		return o != s && o.me == s.me && o.window != nil && o.call < s.done && o.done > s.call
	}
	revokes := func(q *question) bool {
		return q.kind == fAuthorize && !q.list.has(s.me) && q.call < s.done && n.latestEffect(q) > s.call
	}
	return n.h.repeats() && (slices.ContainsFunc(n.sessions, again) || slices.ContainsFunc(n.questions, revokes))
}

// revives reports whether l may have expired by the time expired, and a backward jump of the clock may have
// made it valid again by the time back.
func (n *namespace) revives(l *letter, expired, back moment) bool {
	return !l.live && slices.ContainsFunc(n.h.jumps(l.call, back), func(j jump) bool {
		at := min(j.last, expired)
		ahead, _ := n.h.shifted(l.call, at)
		return j.by < 0 && at-l.call+ahead > n.h.TTL-time.Second // an expiry may be rounded
	})
}

// revived counts the letters in the mailbox of l that may have expired when it was accepted, and
// may have come back.
func (n *namespace) revived(l *letter) (count int) {
	for _, o := range n.letters {
		if o.to == l.to && o.call < l.done && n.revives(o, l.done, never) {
			count++
		}
	}
	return count
}

// abandoned reports whether a fault may have ended a function between storing and posting l, before a letter
// from the sender's newer connection arrived. The fault Duplicates does not count, since it aborts nothing.
func (n *namespace) abandoned(l *letter, newer *session, arrived moment) bool {
	return n.h.House == Cloud && l.done == never && l.on != newer && !l.live &&
		n.h.hadFault(l.call, arrived, Kill, LostAnswers, Throttling, Frozen, FailedPosts)
}

// denied reports whether API Gateway may have answered 410 for this connection while it was open.
func (s *socket) denied() bool { return s.h.hadFault(s.dialled, s.h.now(), FalseGone) }

// leaseBroken reports that two functions may have told a boat of its viewers at once. They take
// turns by a lease, which seems to be over when the clock jumps while a function holds it.
func (h *History) leaseBroken(boat *socket) bool {
	meanwhile := func(at time.Duration) bool { return h.ready+at > boat.dialled-functionTime && h.ready+at < h.now() }
	return h.House == Cloud && slices.ContainsFunc(h.Steps, func(s Step) bool {
		return s.Do == Clock && (meanwhile(s.At) || meanwhile(s.At+s.For))
	})
}

// waitTimedOut reports whether the relay gave up waiting for l. It holds the first letter of the sender's newer
// connection back for 3 s, and a frozen or retrying function can take longer than that to post l.
func (n *namespace) waitTimedOut(l *letter, newer *session, arrived moment) bool {
	i := slices.IndexFunc(n.letters, func(o *letter) bool { return o.on == newer && o.to == l.to && len(o.posts) > 0 })
	return n.h.hadFault(l.call, arrived, Frozen, FailedPosts) && l.done == never && l.on != newer &&
		i >= 0 && n.letters[i].posts[0].at > n.letters[i].call+3*time.Second
}

// repeatedBehindTheClock reports that the envelope of a live letter may have been handled again, and that
// the clock was set back between its sending and a post. Nothing records a live message, so only the clock
// tells the relay that a connection is newer than the envelope.
func (n *namespace) repeatedBehindTheClock(l *letter, p post) bool {
	repeated := n.h.hadFault(l.call, p.at, Kill, Duplicates, LostAnswers, Frozen)
	setBack := slices.ContainsFunc(n.h.jumps(l.call, p.at), func(j jump) bool { return j.by < 0 })
	return n.h.unordered() && repeated && setBack
}
