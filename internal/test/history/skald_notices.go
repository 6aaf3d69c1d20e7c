package history

import (
	"cmp"
	"slices"
	"time"
)

// This file checks Skald histories for the rules on revocation, pairing notices and presence events. Member 0
// is the agent. The fields call and done are the times of a request and of its answer, and calmBut(Hiccups)
// means that the relay suffered no fault other than short delays.

// checkSilence checks that after AuthorizeOk a revoked phone receives nothing except a refusal, and
// that its connection is closed.
func (n *namespace) checkSilence(s *session) {
	if s.me == 0 || s.window != nil || n.h.House == Process { // a frame may wait in a real socket
		return
	}
	for _, q := range n.questions {
		if q.kind == fAuthorize && !q.list.has(s.me) && s.verdict == "ok" && s.done < q.done && s.faultAt == 0 &&
			cmp.Or(s.ended, n.h.last) > q.done+2*time.Second && n.h.calmBut(Hiccups) {
			n.h.fail("revoked", "%v stays open after the answer to %v", s, q)
		}
	}
	// For each frame posted to the phone, look for a revocation that was answered by then and not undone.
	for _, at := range n.served[s.socket] {
		var without *question
		for _, q := range n.questions {
			switch {
			case q.kind != fAuthorize || q.call > at:
			case q.list.has(s.me):
				without = nil
			case q.done < at:
				without = q
			}
		}
		if without != nil {
			n.h.fail("revoked", "%v is posted a frame at %v, after the answer to %v", s, at, without)
			return
		}
	}
}

// checkStoredInTime checks that the relay did not store l after it had confirmed the revocation of l's sender.
// A mailbox is delivered oldest first, so l was stored too late if it is delivered after a message that was
// sent after AuthorizeOk.
func (n *namespace) checkStoredInTime(l *letter) {
	if l.to != 0 || l.live || len(l.posts) == 0 || !n.h.calmBut(Hiccups) {
		return
	}
	p := l.posts[0]
	for _, q := range n.questions {
		if q.kind != fAuthorize || q.list.has(l.on.me) || q.call < l.on.done || q.done > p.to.dialled {
			continue
		}
		for _, o := range n.letters {
			if o.call > q.done && o.precedes(l, p) {
				n.h.fail("revoked", "%v was stored behind %v, so after the answer to %v", l, o, q)
			}
		}
	}
}

// precedes reports whether l was ahead of other in the backlog from which p posted other. Numbered letters may be
// posted in any order.
func (l *letter) precedes(other *letter, p post) bool {
	return slices.ContainsFunc(l.posts, func(e post) bool {
		if l.number != 0 && other.number != 0 {
			return e.to == p.to && l.number < other.number
		}
		return e.to == p.to && e.at < p.at
	})
}

// checkPairedNoticeOnce checks that the agent does not receive a ClientPaired again after confirming it. The relay
// repeats that notice while a phone awaits authorisation, so only a phone that has always been on the agent's
// list is checked.
func (n *namespace) checkPairedNoticeOnce(member int) {
	all := n.heard[member]
	for _, a := range all {
		owed := 0
		for _, s := range n.sessions {
			if s.me == member && s.window != nil && n.mayHavePaired(s) && s.call < a.at {
				owed++
			}
		}
		for _, earlier := range all {
			if n.confirmedBy(earlier) < a.on.dialled {
				owed--
			}
		}
		if owed <= 0 && !n.revoked(member, n.h.ready, a.at) {
			n.h.fail("duplicate", "%v hears of a pairing of phone %d that it has confirmed", a.on, member)
		}
	}
}

// checkRepeatedOnline checks that s is not told twice in a row that a member is online. The relay may repeat itself
// only after a fault or an unfinished authentication, when it cannot know what it has announced.
func (n *namespace) checkRepeatedOnline(s *session, member int, online bool) {
	twice := online && s.online[member]
	s.online[member] = online
	if !twice || n.h.House != Memory || !n.h.calmBut(Hiccups) {
		return
	}
	// All of the member's connections but the newest must have worked, back to one that did so
	// before the listener came.
	newest := true
	for _, o := range slices.Backward(n.sessions) {
		if o.me != member || o.window != nil {
			continue
		}
		if !newest && o.alive == 0 {
			return
		}
		newest = false
		if o.done < s.call {
			break
		}
	}
	n.h.fail("presence", "%v hears twice in a row that %d is online", s, member)
}
