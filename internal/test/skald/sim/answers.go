package sim

import (
	"cmp"
	"strings"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
)

// This file checks that the relay's answers are true. Handlers run concurrently, so a refusal is justified if
// its reason held at any step of the handler t. The saw* fields of factsOf(t) record that. A
// "denied" connection is an open one that the gateway has wrongly reported as gone.

// pairingStopped checks that the window is really closed when the relay answers PairingStopOk.
func (w *world) pairingStopped(t *engine.Task) {
	for _, win := range connectionOf(t).peer.space.windows {
		if win.open && (w.e.Plan.Mode == engine.OneProcess || win.connection == connectionOf(t)) {
			w.e.Violate(propPairing, "%v answers PairingStopOk, but the window is open", t)
		}
	}
}

// answerPosted checks f if it is an answer to s, which is a plain frame or an entry of an envelope.
func (w *world) answerPosted(t *engine.Task, k *connection, s *sentFrame, f *skaldpb.RelayFrame, taken bool) {
	switch f := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_PeerOffline:
		if s.msg == nil {
			return
		}
		facts := factsOf(t).about(s.msg)
		facts.offline = true
		if !facts.sawOffline {
			w.e.Violate(propAnswer, "%v answers PeerOffline, but the recipient was connected all the time", t)
		}
	case *skaldpb.RelayFrame_Error:
		if taken {
			w.checkError(t, s, f.Error.GetCode())
		}
	case *skaldpb.RelayFrame_AuthorizeOk:
		w.authorizeOkPosted(t, f.AuthorizeOk)
	case *skaldpb.RelayFrame_PresenceList:
		w.presenceListPosted(t, k, f.PresenceList)
	case *skaldpb.RelayFrame_PairingStopOk:
		w.pairingStopped(t)
	}
}

// checkError checks an Error that answers s.
func (w *world) checkError(t *engine.Task, s *sentFrame, code string) {
	facts := factsOf(t).about(s.msg)
	switch {
	case code == "queue_full" && !facts.sawFull:
		w.e.Violate(propCap, "%v answers queue_full, but the mailbox was not full", t)
	case code == "queue_full" && !facts.sawNoRoom:
		w.e.Violate(propCap, "%v answers queue_full, but a message had to give way", t)
	case code == "not_found" && !facts.sawInvalidRecipient:
		w.e.Violate(propAnswer, "%v answers not_found, but the recipient was there all the time", t)
	case code == "rate_limited" && s.list && !s.invalid:
		w.e.Violate(propAnswer, "%v is refused by a rate: the agent believes that its list is in force", t)
	case code == "rate_limited" && (w.plan.perMinute == 0 || connectionOf(t).handled <= w.plan.perMinute):
		w.e.Violate(propAnswer, "%v answers rate_limited to frame %d, the limit is %d", t, connectionOf(t).handled, w.plan.perMinute)
	case code == "bad_request" && w.e.Faults() == 0 && connectionOf(t).role != asPairing && !s.invalid:
		w.e.Violate(propAnswer, "%v answers bad_request to a good frame", t)
	}
}

func (w *world) checkAuthError(t *engine.Task, code string) {
	switch {
	case code == "unauthorized" && !factsOf(t).sawUnauthorised && !factsOf(t).sawNoGroup:
		w.e.Violate(propAnswer, "%v answers unauthorized to a client that was authorised all the time", t)
	case code == "not_found" && !factsOf(t).sawNoGroup:
		w.e.Violate(propAnswer, "%v answers not_found although the namespace was there all the time", t)
	case code == "pairing_closed" && !factsOf(t).sawClosedWindow && !factsOf(t).sawNoGroup:
		w.e.Violate(propPairing, "%v answers pairing_closed although the window was open for its token", t)
	case code == "pairing_closed" && w.stillPairedBy(connectionOf(t)) && !factsOf(t).sawNoGroup:
		w.e.Violate(propPairing, "%v answers pairing_closed to a phone that has paired", t)
	case code == "bad_request" && t.Socket.Unclosed() && !strings.HasPrefix(frameOf(t).what, "Auth("):
		// A redelivery of its Auth was refused, the close failed, and this frame followed.
	case (code == "invalid_signature" && connectionOf(t).role != asImpostor) || code == "bad_request":
		w.e.Violate(propAnswer, "%v answers %s to a good Auth", t, code)
	}
}

// authOkPosted checks an admission.
func (w *world) authOkPosted(t *engine.Task, k *connection) {
	if k == nil {
		return
	}
	w.checkResumed(t, k)
	switch k.role {
	case asPairing:
		w.checkOldPairingRemoved(t, k.peer)
		switch win := k.token; {
		case !win.admitted[k]:
			w.e.Violate(propPairing, "%v lets %v in without having used its token", t, k)
		case len(win.admitted) > 1:
			w.e.Violate(propPairing, "%v lets %v in with a token that has let somebody else in", t, k)
		}
	default:
		if k.mailboxID == "" {
			w.e.Violate(propRevoked, "%v says AuthOk to %v, which has not joined", t, k)
		}
	}
}

// authorizeOkPosted checks that the revoked clients are gone, and records that they must get nothing more.
func (w *world) authorizeOkPosted(t *engine.Task, f *skaldpb.AuthorizeOk) {
	if frameOf(t) == nil || !frameOf(t).list {
		w.e.Violate(propRevoked, "%v answers AuthorizeOk to another frame", t)
		return
	}
	frameOf(t).revocations = factsOf(t).revocations
	connectionOf(t).lists = append(connectionOf(t).lists, frameOf(t))
	ns := connectionOf(t).peer.space
	var authorised uint32
	for _, p := range ns.phones {
		m := w.model.memberOf(p)
		if m != nil && m.gen == w.model.group(ns.group).gen && m.status == "authorised" {
			authorised++
			if !frameOf(t).listed[p] && w.e.Plan.Mode == engine.OneProcess {
				w.e.Violate(propRevoked, "%v confirms a list without %v, which is still authorised", t, p)
			}
		}
	}
	// The count must be exact, but may be too high if a pairing or a revocation happened during this handler.
	if w.e.Plan.Mode == engine.OneProcess && w.model.members[w.model.group(ns.group).root] != nil && f.GetAuthorized() != authorised &&
		(f.GetAuthorized() < authorised || (ns.pairings == factsOf(t).pairings && ns.revocations == factsOf(t).revocations)) {
		// (A client that has paired again meanwhile is pending, one that the operator has revoked is gone.)
		w.e.Violate(propAnswer, "%v answers that %d clients are authorised, there are %d", t, f.GetAuthorized(), authorised)
	}
	for _, box := range w.model.mailboxes {
		if box.dead != "revoked" || box.peer.space != ns || frameOf(t).listed[box.peer] {
			continue
		}
		w.checkRevocationComplete(t, box)
	}
}

// checkRevocationComplete checks, when a revocation is confirmed, that the mailbox is empty and the connection closed.
func (w *world) checkRevocationComplete(t *engine.Task, box *mailbox) {
	box.silent = cmp.Or(box.silent, w.e.Step)
	for _, e := range box.entries {
		if !e.expired() {
			w.e.Violate(propRevoked, "%v confirms the revocation of %v, but %s is still in its mailbox", t, box.peer, e.describe())
			return
		}
	}
	if k := w.connection(box.conn); k != nil && k.sock.Open() && !k.sock.Denied() {
		w.e.Violate(propRevoked, "%v confirms the revocation of %v, but its connection %v is open", t, box.peer, k)
	}
}

// presenceListPosted checks a snapshot: a member that was connected all the time while it
// was made has to be on it.
func (w *world) presenceListPosted(t *engine.Task, k *connection, f *skaldpb.PresenceList) {
	self := false
	for _, pub := range f.GetOnline() {
		p := w.peerOf(pub)
		if p == nil || p.space != k.peer.space {
			w.e.Violate(propPresence, "%v lists somebody else's member for %v", t, k)
			return
		}
		self = self || p == k.peer
	}
	if m := w.model.memberOf(k.peer); !self && m != nil && m.mailboxID == k.mailboxID {
		w.e.Violate(propPresence, "%v leaves the requester out of the list", t)
	}
}

// checkConfirmed checks that what was confirmed has left its mailbox, expired or not: an
// expired frame comes back when the clock is set back.
func (w *world) checkConfirmed(t *engine.Task) {
	box := w.model.mailboxes[connectionOf(t).mailboxID]
	if t.Killed || t.Err != nil || !factsOf(t).joined || box == nil || box.dead != "" {
		return
	}
	for _, mark := range t.Marks {
		if e := box.entries[int64(mark&^uint64(marks))]; e != nil {
			w.e.Violate(propTwice, "%v leaves %s in the mailbox", t, e.describe())
			return
		}
	}
}

// checkDenied checks a handler whose post failed because the front wrongly reported a connection as
// gone. The peer has missed a frame, so the handler must end that connection.
func (w *world) checkDenied(t *engine.Task) {
	for _, k := range factsOf(t).denied {
		if m := w.model.memberOf(k.peer); k.joins > 0 && (m == nil || m.conn != k.sock.ID) {
			continue // whoever has replaced it closes it, see checkReplaced
		}
		if !t.Killed && t.Err == nil && k.sock.Open() && !t.Attended(k.sock) {
			w.e.Violate(propAnswer, "%v could not post to %v, and lets it go on", t, k)
		}
	}
}

// checkEnd checks that a finished task has stored, forwarded or refused its message.
func (w *world) checkEnd(t *engine.Task) {
	w.checkDenied(t)
	if t.What == "confirmed" {
		w.checkConfirmed(t)
	}
	if t.What != "frame" || t.Killed || t.Err != nil || frameOf(t).msg == nil {
		return
	}
	m := frameOf(t).msg
	if w.recordOutcome(t, factsOf(t), m) {
		return
	}
	// The relay skips a redelivered frame that is marked as handled, so the run that marked it must have the outcome.
	if m.markedBy != nil && w.recordOutcome(t, m.markedBy, m) {
		return
	}
	w.e.Violate(propLoss, "%v has ended well, but %v is nowhere and nobody was told", t, m)
}

// recordOutcome records what one run of t's frame has done with its message, and returns false if it did nothing.
func (w *world) recordOutcome(t *engine.Task, task *facts, m *message) bool {
	switch f := task.about(m); {
	case task.refused:
	case (m.live && (f.posted || m.queued || f.offline)) || (!m.live && (f.stored || len(m.entries) > 0)):
		m.accepted = m.accepted || !task.closedOwn
	case task.closedOwn && t.Socket.PastEnd(frameOf(t)):
		w.e.Excuse(excusePastEnd)
	case task.closedOwn:
		w.e.Excuse(excuseClosed)
	case f.stale:
		w.e.Excuse(excuseStale)
	default:
		return false
	}
	return true
}
