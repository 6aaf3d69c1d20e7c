package history

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// This file checks Skald's delivery guarantees: no loss, order, no needless duplicates, and the mailbox cap.
// Plain Skald does not confirm a message, so the sender follows its messages with a request, the "barrier",
// whose answer shows that they were handled. The fields call and done are the times of a request and of its
// answer. A live message is forwarded but never stored.

// letter records one Skald Message from sending to arrival. Its nonce contains its number n.
type letter struct {
	*question
	n           int
	live        bool
	retry       bool // the relay's result was "retry", which is final for a live letter
	body, nonce []byte
	posts       []post
	arrivals    []arrival

	number        uint64 // its place in the mailbox, if it was posted with acknowledged delivery
	earlierPushes int    // to the recipient, before the letter was written
}

// post says that a letter has left the relay.
type post struct {
	to *socket
	at moment
}

type arrival struct {
	on *session
	at moment
}

func (l *letter) String() string {
	return fmt.Sprintf("%s %d (%d to %d)", map[bool]string{false: "letter", true: "live"}[l.live], l.n, l.on.me, l.to)
}

// accepted reports that the barrier came back, and no refusal that can mean this letter.
func (l *letter) accepted() bool {
	return l.done != never && !slices.ContainsFunc(l.refusals, func(code string) bool { return l.live || code != "offline" })
}

// refused reports that all letters before the barrier got an Error. PeerOffline proves nothing: it
// may be the late answer to an earlier letter. And "unauthorized" may answer the barrier behind it.
func (l *letter) refused() bool {
	unsure := slices.Contains(l.refusals, "offline") || slices.Contains(l.refusals, "unauthorized") ||
		(l.sends > 1 && slices.Contains(l.refusals, "not_found")) // an earlier copy may have been accepted
	return len(l.refusals) >= l.count && !unsure && !l.on.h.repeats()
}

// givenUp reports that the sender of a live letter has stopped waiting for the results of its envelope.
func (l *letter) givenUp() bool {
	answered := l.done != never || l.retry
	return l.live && l.on.acking != nil && !answered
}

// before reports that l was sent before other, from the same sender to the same recipient.
func (l *letter) before(other *letter) bool {
	return l.to == other.to && l.on.me == other.on.me && l.n < other.n && (l.on.peer == other.on.peer || l.done < other.call)
}

// write creates and records a letter for q, and returns its encoded frame.
func (n *namespace) write(q *question, live bool) []byte {
	l := &letter{question: q, n: len(n.letters), live: live, body: n.h.bytes(16 + n.h.rand.IntN(200))}
	l.nonce = binary.BigEndian.AppendUint64(n.h.bytes(4), uint64(l.n))
	l.earlierPushes = len(n.h.pushesTo(pushToken(q.to)))
	n.letters = append(n.letters, l)
	q.letters = append(q.letters, l)
	return n.message(l)
}

func (n *namespace) message(l *letter) []byte {
	var flag []byte
	if l.live {
		flag = number(4, 1)
	}
	return field(fMessage, field(1, l.body), field(2, l.nonce), field(3, n.key(l.to)), flag)
}

func (n *namespace) letter(f proto) *letter {
	if nonce := f.bytes[2]; f.kind == fMessage && len(nonce) == 12 {
		if i := binary.BigEndian.Uint64(nonce[4:]); i < uint64(len(n.letters)) {
			return n.letters[i]
		}
	}
	return nil
}

func (n *namespace) posted(s *socket, data []byte) {
	f := parseProto(data)
	if f.kind != fChallenge && f.kind != fAuthError && f.kind != fError {
		n.served[s] = append(n.served[s], n.h.now())
	}
	if f.kind == fClientPaired {
		n.notices[n.member(f.bytes[1])] = post{s, n.h.now()}
	}
	if l := n.letter(f); l != nil {
		n.h.note(s.name, "  (the relay posts %v)", l)
		l.number = parseFields(data).message(fDelivery).number(1)
		l.posts = append(l.posts, post{s, n.h.now()})
	}
}

func (n *namespace) arrived(s *session, f proto) {
	l := n.letter(f)
	if l == nil || l.to != s.me || s.window != nil || l.live != (f.numbers[4] == 1) ||
		!bytes.Equal(f.bytes[1], l.body) || !bytes.Equal(f.bytes[2], l.nonce) || !bytes.Equal(f.bytes[3], n.key(l.on.me)) {
		n.h.fail("bytes", "%v gets a message that nobody has sent to it", s)
		return
	}
	n.h.note(s.name, "< %v", l)
	n.h.Counts["letters arrived"]++
	l.arrivals = append(l.arrivals, arrival{s, n.h.now()})
}

// revoked reports that a list without the member may have come into force between two moments.
func (n *namespace) revoked(member int, from, to moment) bool {
	return member != 0 && slices.ContainsFunc(n.questions, func(q *question) bool {
		return q.kind == fAuthorize && !q.list.has(member) && q.call < to && n.latestEffect(q) > from
	})
}

// purged is like revoked, but a new pairing counts too.
func (n *namespace) purged(member int, from, to moment) bool {
	return n.revoked(member, from, to) || n.pairedAgain(member, from, to)
}

func (n *namespace) pairedAgain(member int, from, to moment) bool {
	return slices.ContainsFunc(n.sessions, func(s *session) bool {
		return s.me == member && s.window != nil && n.mayHavePaired(s) && s.call < to && s.done > from
	})
}

// overtakenAt returns when a later letter of the same sender first arrived, or never. Delivery is in order, so a
// purge of the mailbox after that time cannot explain why l is missing.
func (n *namespace) overtakenAt(l *letter) moment {
	at := never
	for _, later := range n.letters[l.n+1:] {
		if len(later.arrivals) > 0 && l.before(later) {
			at = min(at, later.arrivals[0].at)
		}
	}
	return at
}

// owed reports that a letter has not arrived, and that no rule allows the relay to drop it.
func (n *namespace) owed(l *letter) bool {
	switch {
	case len(l.arrivals) > 0 || (!l.accepted() && !n.sentBeforeClose(l)) || n.purged(l.to, l.call, n.overtakenAt(l)) || n.purged(l.on.me, l.call, l.done):
		return false
	case l.live || n.h.TTL < week: // only to a recipient that was there all the time
		s := n.apps[l.to].session
		return s != nil && s.done < l.call && s.faultAt == 0 && n.h.calm()
	}
	return n.deliveryExcuse(l) == ""
}

// sentBeforeClose reports whether l must be delivered although its sender closed without waiting for the barrier.
// That holds if API Gateway received l and the close before the sender reconnected, and the relay had no
// reason to refuse l.
func (n *namespace) sentBeforeClose(l *letter) bool {
	on := l.on
	if n.h.House != Cloud || n.h.unordered() || !n.h.calm() || l.live || l.to != 0 || on.bye == 0 || len(n.letters) > min(n.h.Cap, 50) {
		return false
	}
	return !slices.ContainsFunc(n.sessions, func(s *session) bool { return s != on && s.me == on.me && s.call < on.bye && s.done > on.call }) &&
		!n.purged(on.me, n.h.ready, never)
}

// confirmed is when the relay knew for certain that a letter had arrived: the recipient has
// answered a ping behind it, and then got the answer to a question.
func (n *namespace) confirmed(l *letter) moment {
	if len(l.arrivals) == 0 {
		return never
	}
	return n.confirmedBy(l.arrivals[0])
}

func (n *namespace) confirmedBy(a arrival) moment {
	if a.on.acking != nil { // each envelope has the acknowledgement beside it
		if i := slices.IndexFunc(n.questions, func(q *question) bool { return q.on == a.on && q.call > a.at }); i >= 0 {
			return n.questions[i].done
		}
		return never
	}
	if i, _ := slices.BinarySearch(a.on.pongs, a.at); i < len(a.on.pongs) && n.h.steady() {
		for _, q := range n.questions {
			if q.on == a.on && q.call > a.on.pongs[i] {
				return q.done
			}
		}
	}
	return never
}

func (n *namespace) checkMail() {
	for _, l := range n.letters {
		if l.count == 1 && !l.live && slices.Contains(l.refusals, "queue_full") {
			n.checkFull(l)
		}
		if len(l.arrivals) > 0 {
			n.checkOrder(l)
			n.checkCap(l)
			n.checkStoredOnce(l)
		} else if why := n.deliveryExcuse(l); why != "" && l.accepted() && !l.live && !n.purged(l.to, l.call, n.overtakenAt(l)) {
			n.h.excuse(why)
		}
		n.checkStoredInTime(l)
		for i, p := range l.posts {
			n.checkPost(l, p, l.posts[:i])
		}
	}
}

// checkPost checks that the relay was allowed to post l: it was not refused, expired, confirmed or purged.
func (n *namespace) checkPost(l *letter, p post, earlier []post) {
	h := n.h
	switch {
	case l.refused():
		h.fail("refused", "%v was refused with %v, and is posted to %v", l, l.refusals, p.to)
	case l.live && p.to.dialled > l.done:
		h.failUnless(n.repeatedBehindTheClock(l, p), misdatedCopy, "live", "%v was kept for %v", l, p.to)
	case !h.has(Clock) && p.to.dialled > l.done+h.TTL+time.Second:
		h.fail("expiry", "%v is posted to %v after its time", l, p.to)
	case h.calm() && !h.unordered() && slices.ContainsFunc(earlier, func(e post) bool { return e.to == p.to }):
		h.fail("duplicate", "%v is posted twice to %v", l, p.to)
	case len(earlier) > 0 && p.to.dialled > n.confirmed(l):
		h.fail("duplicate", "%v was confirmed, and is posted again to %v", l, p.to)
	}
	since := p.at
	if h.House == Process {
		since = p.to.dialled // a frame may have waited in a real socket
	}
	for _, q := range n.questions {
		if q.kind == fAuthorize && l.to != 0 && !q.list.has(l.to) && l.done < q.call && q.done < since {
			h.fail("revoked", "%v is posted to %v after the answer to %v", l, p.to, q)
		}
	}
	for _, s := range n.sessions {
		if s.me == l.to && s.window != nil && s.verdict == "ok" && l.done < s.window.ready && s.done < p.to.dialled {
			h.fail("revoked", "%v is posted to %v, although %v has paired again", l, p.to, s)
		}
	}
}

// checkStoredOnce checks that l was not stored twice. With acknowledged delivery the recipient drops a repeated
// delivery number, so two arrivals on one connection mean two mailbox entries.
func (n *namespace) checkStoredOnce(l *letter) {
	for i, a := range l.arrivals {
		if !l.live && a.on.acking != nil && slices.ContainsFunc(l.arrivals[:i], func(e arrival) bool { return e.on == a.on }) {
			n.h.fail("duplicate", "%v gets %v twice", a.on, l)
		}
	}
}

// checkOrder checks that no later letter of the same sender arrived before l, unless a known limit excuses it.
func (n *namespace) checkOrder(l *letter) {
	mine := l.arrivals[0]
	for _, later := range n.letters[l.n+1:] {
		i := slices.IndexFunc(later.arrivals, func(a arrival) bool { return a.at < mine.at && a.on.peer == mine.on.peer })
		if i < 0 || !l.before(later) {
			continue
		}
		switch at := later.arrivals[i].at; {
		case n.revives(l, at, mine.at):
			n.h.excuse(cameBack)
		case l.givenUp(): // its envelope came late
			n.h.excuse(swapped)
		case n.waitTimedOut(l, later.on, at):
			n.h.excuse(slowPost)
		default:
			n.h.failUnless(n.abandoned(l, later.on, at), neverPosted, "order", "%v overtakes %v", later, l)
		}
	}
}

// checkCap checks that the mailbox did not exceed its cap when l was accepted. It counts only the letters
// that were certainly stored then.
func (n *namespace) checkCap(l *letter) {
	waiting := 0
	for _, o := range n.letters {
		if o.to == l.to && !o.live && o.done <= l.done && len(o.posts) > 0 && o.posts[len(o.posts)-1].to.dialled > l.done {
			waiting++
		}
	}
	if waiting > n.h.Cap {
		n.h.failUnless(waiting <= n.h.Cap+n.revived(l), cameBack, "cap", "%d letters wait with %v", waiting, l)
	}
}

// checkFull checks that the mailbox can have been full when l was refused with queue_full.
func (n *namespace) checkFull(l *letter) {
	n.h.Counts["full mailboxes"]++
	waiting := 0
	for _, o := range n.letters {
		if o.to == l.to && o != l && o.call < l.done && !o.refused() && n.confirmed(o) > l.call {
			waiting++
		}
	}
	if waiting < n.h.Cap && !n.h.has(DiskFull) {
		n.h.fail("cap", "%v is refused while at most %d letters wait", l, waiting)
	}
}
