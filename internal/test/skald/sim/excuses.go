package sim

import (
	"slices"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
)

// An excuse names a known limit of the relay, for which the model tolerates a lost or late message. Each has
// an exact condition here or at its check, and sim_test.go bounds how often it may be needed.
const (
	excuseAtCap    = "posted, and dropped from a full mailbox"
	excuseClock    = "posted, and confirmed by a clock that was set"
	excuseStale    = "a newer connection of the sender had spoken"
	excuseClosed   = "the relay had ended the connection of the sender"
	excusePastEnd  = "the end of the connection overtook the frame"
	excuseGap      = "a gap in the deliveries stayed, and the peer connected again"
	excuseOvertake = "two connections of a sender were handled at once"
	excuseListed   = "a posted ClientPaired was confirmed by a list whose key looked new"
	excuseReplaced = "a post under way reached a revoked client on a connection that was replaced twice"
)

// escapesRevocation reports whether a revocation cannot close k, because it knows only the member's last two
// connections. The function that replaced k closes it, but may have stalled.
func (w *world) escapesRevocation(k *connection) bool {
	return w.e.Plan.Mode == engine.Functions && k.replaced >= 2
}

// recordTakeover records that k has joined in the place of previous, which is "" if the member was offline.
func (w *world) recordTakeover(k *connection, previous gateway.Conn) {
	k.replaced = 0
	if previous == "" {
		return
	}
	for _, o := range w.connections {
		if o.mailboxID == k.mailboxID && (o.sock.ID == previous || o.replaced > 0) {
			o.replaced++
		}
	}
}

// confirmsByList reports whether t handles an Authorize that the functions take as proof that the agent has read
// the ClientPaired e. The agent may have known the key from elsewhere.
func (w *world) confirmsByList(t *engine.Task, e *entry) bool {
	list := frameOf(t)
	if e.paired == nil || list == nil || !list.listed[e.paired] {
		return false
	}
	k := connectionOf(t)
	m := w.model.memberOf(e.paired)
	isNewPhone := m != nil && m.status == "pending" && !m.again
	wasPosted := !k.acks && e.sent && slices.Contains(e.handed, k.sock.ID)
	for _, previous := range slices.Backward(k.lists) {
		if previous != list {
			return isNewPhone && wasPosted && looksUnlisted(e.paired, previous)
		}
	}
	return false // it is the connection's first list
}

// looksUnlisted reports whether the relay has no sign that a connection's previous list named the new phone p. The
// relay records only the listed keys that have no member. The sign of any other key is its member, which the operator's
// revocation deletes.
func looksUnlisted(p *peer, previous *sentFrame) bool {
	revokedSince := p.revocation > previous.revocations
	return !previous.listed[p] || revokedSince
}

// misdated reports whether a clock jump can make the relay believe that the peer was active after e was
// posted, although it was not. On Lambda the relay takes such activity as proof of delivery, and deletes the
// mailbox entry e.
func (w *world) misdated(e *entry) bool {
	return e.misdated || slices.ContainsFunc(w.connections, func(k *connection) bool {
		return k.ownPostLooksLate && slices.Contains(e.handed, k.sock.ID)
	})
}

// recordPostClock records the clock jumps around a post to k. e is its entry, if it has one.
func (w *world) recordPostClock(t *engine.Task, k *connection, e *entry) {
	if w.e.OwnPostsLookLater() && w.e.SetSince(t.Start) {
		k.ownPostLooksLate = true // the handler recorded the time of this post before the jump
	}
	if e != nil {
		e.misdated = e.misdated || k.maxClock.After(w.e.Now())
		e.posters = append(e.posters, t)
	}
}

// clockSet marks the entries that had expired before a clock jump, and those that the jump misdates.
func (w *world) clockSet(before time.Time) {
	for _, k := range w.connections {
		k.maxClock = later(k.maxClock, before)
	}
	atWork := func(t *engine.Task) bool { return !factsOf(t).ended }
	for _, e := range w.model.entries {
		e.lapsed = e.lapsed || e.expiredAt(before)
		// The time of a post is noted after it.
		e.misdated = e.misdated || (w.e.Now().Before(before) && slices.ContainsFunc(e.posters, atWork))
	}
}
