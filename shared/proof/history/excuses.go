package history

import (
	"slices"
	"time"
)

// The limits of the relay that the checkers accept. docs/reliability.md names each of them, and
// a run counts how often it has used them.
const (
	signOfLife   = "lost behind a sign of life"
	fullMailbox  = "unconfirmed in a full mailbox"
	lateWord     = "old count after a newer one"
	neverPosted  = "stored by a function that died, and overtaken"
	slowPost     = "posted by a slow function, and overtaken"
	cameBack     = "expired, and back with the clock"
	earlyReceipt = "receipt before ack"
)

// functionTime is how long a function runs at most.
const functionTime = 15 * time.Second

func (h *History) excuse(why string) { h.Counts["excused: "+why]++ }

// failUnless is fail, but for what a known limit explains.
func (h *History) failUnless(excused bool, why, rule, format string, args ...any) {
	if excused {
		h.excuse(why)
	} else {
		h.fail(rule, format, args...)
	}
}

// presumed says why the functions may count a letter that they have posted as delivered, or is "".
// API Gateway shows no pongs.
func (n *namespace) presumed(l *letter) string {
	if n.h.House != Cloud || len(l.posts) == 0 {
		return ""
	}
	for _, p := range l.posts {
		if p.outlived() {
			return signOfLife
		}
	}
	others, later := 0, false
	for _, o := range n.letters {
		if o != l && o.to == l.to && !o.live && o.done > l.call {
			others++
			later = later || o.done > l.posts[0].at
		}
	}
	if later && others >= n.h.Cap {
		return fullMailbox
	}
	return ""
}

// outlived reports that API Gateway has seen a sign of life two seconds after a post, or may
// believe so because its clock was set.
func (p post) outlived() bool {
	h := p.to.h
	return h.House == Cloud && (p.to.spoke > p.at+2*time.Second-time.Millisecond || h.has(Clock))
}

// noticeLost reports that the last ClientPaired about a member was lost behind a sign of life.
func (n *namespace) noticeLost(member int) bool {
	p := n.notices[member]
	return p.at != 0 && !n.heardSince(member, p.at) && p.outlived()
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
		return q.kind == fAuthorize && !q.list.has(s.me) && q.call < s.done && n.overBy(q) > s.call
	}
	return n.h.repeats() && (slices.ContainsFunc(n.sessions, again) || slices.ContainsFunc(n.questions, revokes))
}

// revives reports that letters may expire, and come back when the clock is set back.
func (n *namespace) revives() bool { return n.h.TTL < week && n.h.has(Clock) }

// leaseBroken reports that two functions may have told a boat of its viewers at once. They take
// turns by a lease, which seems to be over when the clock jumps while a function holds it.
func (h *History) leaseBroken(boat *socket) bool {
	meanwhile := func(at time.Duration) bool { return h.ready+at > boat.dialled-functionTime && h.ready+at < h.now() }
	return h.House == Cloud && slices.ContainsFunc(h.Steps, func(s Step) bool {
		return s.Do == Clock && (meanwhile(s.At) || meanwhile(s.At+s.For))
	})
}

// outwaited reports that a newer connection has waited its 3 s for l with its first letter to the
// same recipient, and that a function can have taken longer than that to post l.
func (n *namespace) outwaited(l *letter, newer *session) bool {
	i := slices.IndexFunc(n.letters, func(o *letter) bool { return o.on == newer && o.to == l.to && len(o.posts) > 0 })
	return n.h.has(Frozen, FailedPosts) && l.done == never && l.on != newer &&
		i >= 0 && n.letters[i].posts[0].at > n.letters[i].call+3*time.Second
}
