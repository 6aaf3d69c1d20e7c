package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file checks the relay's writes to a mailbox. It holds three kinds of
// entries: stored messages, which count towards the cap; "transient" frames, which are bound to one connection
// (the attribute "c"); and ClientPaired notices ("o"). An entry is "revived" if it expired and the clock then
// went back.

// entryPut checks a frame that is put into a mailbox.
func (w *world) entryPut(t *engine.Task, box *mailbox, o *table.Op) {
	seq := entrySeq(o.Key)
	m := w.model.members[box.owner]
	if box.peer == nil || m == nil || m.mailboxID != box.id {
		w.e.Violate(propRevoked, "%v has put a frame into a mailbox that belongs to nobody (%s)", t, box.dead)
		return
	}
	if box.entries[seq] != nil || seq <= box.last {
		w.e.Violate(propLoss, "%v has put a frame into place %d of %v's mailbox, which was taken (last %d)", t, seq, box.peer, box.last)
		return
	}
	if seq != box.last+1 {
		w.e.Violate(propOrder, "%v leaves a hole before place %d of %v's mailbox (last %d)", t, seq, box.peer, box.last)
	}
	box.last = seq
	data := o.Set["f"].Raw()
	e := &entry{mailbox: box, seq: seq, put: w.e.Step, msg: w.findMessage(data), conn: gateway.Conn(o.Set["c"].Str()), expires: table.RoundExpires(o.Expires)}
	box.entries[seq] = e
	w.model.entries = append(w.model.entries, e)
	if o.Set["o"].Num() == 1 {
		w.checkStoredClientPaired(t, e, data)
		return
	}
	if e.conn != "" {
		if frameOf(t).carries(e.msg) {
			e.msg.queued = true
		}
		if e.conn != m.conn {
			w.e.Violate(propPresence, "%v has bound a frame to %s, but %v is connected by %q", t, e.conn, box.peer, m.conn)
		}
		if e.msg == nil {
			w.observeNotice(t, e, data)
		}
		return
	}
	msg := e.msg
	if !frameOf(t).carries(msg) || msg.live || msg.to != box.peer || msg.from.space != box.peer.space {
		w.e.Violate(propBytes, "%v has put a frame into %v's mailbox that nobody has sent there", t, box.peer)
		return
	}
	if !bytes.Contains(data, msg.ciphertext) || !bytes.Contains(data, msg.nonce) {
		w.e.Violate(propBytes, "%v has stored %v changed", t, msg)
	}
	// The relay remembers a removed sender for an hour, so a clock jump during t may make it forget.
	fenced := box.peer.agent && !(w.e.SetSince(t.Start) && w.e.Leapt(time.Hour))
	if from := w.model.mailboxes[connectionOf(t).mailboxID]; from != nil && (from.dead == "revoked" || from.dead == "re-paired") && fenced {
		w.e.Violate(propRevoked, "%v has stored %v for the agent, whose sender is %s", t, msg, from.dead)
	}
	if msg.numbered {
		w.numberedPut(t, box, msg)
	}
	w.countStored(m, 1)
	factsOf(t).about(msg).stored = true
	msg.entries = append(msg.entries, e)
	if limit := w.plan.cap; limit > 0 && box.depth() > limit+box.revivedStored {
		w.e.Violate(propCap, "%v: %v's mailbox holds %d frames, the cap is %d", t, box.peer, box.depth(), limit)
	}
}

// checkDrained checks a member whose drain ends, after which other handlers post to it directly.
// Everything in its mailbox must have been posted, so that nothing can be overtaken.
func (w *world) checkDrained(t *engine.Task, box *mailbox, m *member) {
	for _, e := range box.entries {
		if !slices.Contains(e.handed, m.conn) && !e.expired() && (e.conn == "" || e.conn == m.conn) {
			w.e.Violate(propOrder, "%v opens %v, but %s is still to be handed to %s", t, m.peer, e.describe(), m.conn)
			return
		}
	}
}

// entryDeleted checks that a frame which leaves a mailbox was delivered, or dropped by a known rule.
func (w *world) entryDeleted(t *engine.Task, box *mailbox, seq int64, isUncounted bool) {
	e := box.entries[seq]
	if e == nil {
		return
	}
	delete(box.entries, seq)
	// The mailboxes of a deleted namespace are emptied before their members go.
	if m := w.model.members[box.owner]; m != nil && box.dead == "" && !e.expired() {
		if gr := w.model.group(m.group); m.gen != gr.gen || w.model.members[gr.root] == nil {
			box.dead = "namespace deleted"
		}
	}
	// Only the handler of a message's own frame lowers the total, when it withdraws what an earlier run has stored.
	if isUncounted && frameOf(t).carries(e.msg) && !e.msg.accepted {
		w.countStored(w.model.members[box.owner], -1)
	}
	revived := e.lapsed && !e.expiredAt(w.e.Now())
	if revived && e.stored() {
		box.revivedStored++
	} else if revived && e.conn != "" {
		box.revivedTransient++
	}
	switch {
	case box.dead != "":
		return
	case e.expired() && e.conn == "":
		box.lateStored++
		return
	case e.expired():
		box.lateTransient++
		return
	}
	functions := w.e.Plan.Mode == engine.Functions
	got := e.read || (functions && e.conn != "" && e.sent)
	switch {
	case got:
	case w.supersedes(t, e):
		e.msg.lost = true
	case functions && e.stored() && e.sent && len(w.needRoom(t, e)) > 0:
		w.excuseLoss(e, excuseAtCap)
	case functions && e.conn == "" && e.sent && w.misdated(e):
		w.excuseLoss(e, excuseClock)
	case functions && w.confirmsByList(t, e):
		w.excuseLoss(e, excuseListed)
	case frameOf(t).carries(e.msg) && !e.msg.accepted && w.mayRefuse(t, e.msg):
		// An earlier attempt stored it and then failed. This attempt refuses it, and withdraws the entry.
		e.msg.entries = slices.DeleteFunc(e.msg.entries, func(o *entry) bool { return o == e })
	case e.conn != "":
		// A frame that is bound to a connection goes with it.
		m := w.model.members[box.owner]
		if m != nil && m.conn == e.conn {
			if k := w.connection(e.conn); k != nil && k.sock.Open() {
				w.e.Violate(propLoss, "%v has dropped %s for %v, which is still connected by %v", t, e.describe(), box.peer, k)
			}
		}
	default:
		w.e.Violate(propLoss, "%v has deleted %s from the mailbox, which has not been delivered", t, e.describe())
	}
	if functions && e.conn != "" && e.msg != nil && e.sent && !e.read {
		// The limit of a front that cannot confirm: a live message may have been sent to a peer
		// that had vanished.
		e.msg.lost = true
	}
}

func (w *world) excuseLoss(e *entry, excuse string) {
	w.e.Excuse(excuse)
	if e.msg != nil {
		e.msg.lost = true
	}
}

// mayRefuse reports whether a task may refuse the message that it handles, because its
// sender is gone or has spoken from a newer connection.
func (w *world) mayRefuse(t *engine.Task, m *message) bool {
	from := w.model.mailboxes[connectionOf(t).mailboxID]
	return factsOf(t).about(m).stale || (from != nil && from.dead != "")
}

func (e *entry) describe() string {
	if e.msg != nil {
		return e.msg.String()
	}
	if e.paired != nil {
		return fmt.Sprintf("ClientPaired %s (pairing %d)", e.paired, e.nth)
	}
	return "a notice"
}

// checkCounters compares the counters of a member with what is in its mailbox.
// What has expired may be counted or not.
func (w *world) checkCounters(t *engine.Task, box *mailbox) {
	m := w.model.members[box.owner]
	if box.peer == nil || m == nil || m.mailboxID != box.id || box.dead != "" {
		return // (the mailboxes of a deleted namespace are emptied before their members go)
	}
	var stored, transient int64
	expiredStored := box.lateStored
	expiredTransient := box.lateTransient
	for _, e := range box.entries {
		switch {
		case e.paired != nil:
		case e.conn == "" && e.expired():
			expiredStored++
		case e.conn == "":
			stored++
		case e.expired():
			expiredTransient++
		default:
			transient++
		}
	}
	if m.storedCount < stored-box.revivedStored || m.storedCount > stored+expiredStored {
		w.e.Violate(propCap, "%v: %v counts %d stored frames, there are %d (and %d expired)", t, box.peer, m.storedCount, stored, expiredStored)
	}
	if m.transientCount < transient-box.revivedTransient || m.transientCount > transient+expiredTransient {
		w.e.Violate(propCap, "%v: %v counts %d transient frames, there are %d (and %d expired)", t, box.peer, m.transientCount, transient, expiredTransient)
	}
}
