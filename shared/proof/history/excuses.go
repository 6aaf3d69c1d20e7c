package history

import "time"

// The limits of the relay that the checkers accept. docs/reliability.md names each of them, and
// a run counts how often it has used them.
const (
	signOfLife   = "lost behind a sign of life"
	fullMailbox  = "unconfirmed in a full mailbox"
	lateWord     = "old count after a newer one"
	neverPosted  = "stored by a function that died, and overtaken"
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

// pairedDuring are the phones that paired while the relay handled an Authorize. The list may miss them.
func (n *namespace) pairedDuring(q *question) (phones set) {
	for _, s := range n.sessions {
		if q.kind == fAuthorize && s.mayHavePaired() && s.call < n.overBy(q) && s.done > q.call {
			phones |= 1 << s.me
		}
	}
	return phones
}

// mayHavePaired reports that a token may have worked. A function that handles the Auth again
// answers pairing_closed if the window has ended since the first run.
func (s *session) mayHavePaired() bool {
	return s.window != nil && (s.verdict != "pairing_closed" || s.h.repeats())
}

// revives reports that letters may expire, and come back when the clock is set back.
func (n *namespace) revives() bool { return n.h.TTL < week && n.h.has(Clock) }
