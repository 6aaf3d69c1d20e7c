package sim

import (
	"cmp"
	"fmt"
	"slices"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
)

// The model of a full mailbox, written from "A full mailbox" in docs/spec/skald-extension.md.

// hints tell the relay which of a sender's stored messages it may evict from a full mailbox. An expendable
// message makes room for a newer expendable or transient one, lowest priority first. A transient message makes
// room for any newer one. A message with a topic is replaced by a newer one of the same topic. The hints about
// pushes are not simulated.
type hints struct {
	expendable, transient bool
	topic                 uint64
	priority              skaldpb.Priority
}

// drawHints chooses the hints of a stored message, if the schedule has hints.
func (w *world) drawHints() hints {
	r := w.plan.hints
	if r == nil {
		return hints{}
	}
	h := hints{expendable: r.IntN(5) > 0, transient: r.IntN(8) == 0, priority: skaldpb.Priority(r.IntN(3))}
	if r.IntN(4) == 0 {
		h.topic = 1 + r.Uint64N(2)
	}
	return h
}

func (h hints) writeTo(e *skaldpb.Entry) {
	e.Expendable = h.expendable
	e.Transient = h.transient
	e.Topic = h.topic
	e.Priority = h.priority
	if h.priority != skaldpb.Priority_PRIORITY_LOW {
		e.Tag = e.GetId() // so that a mailbox has both tracked and untracked messages
	}
}

func (h hints) String() string {
	return fmt.Sprintf("{expendable %t, transient %t, topic %d, %v}", h.expendable, h.transient, h.topic, h.priority)
}

// evictionClass says when a message leaves a full mailbox: the lower, the sooner.
type evictionClass int

const (
	classReplaced evictionClass = iota
	classTransient
	classLow
	classNormal
	classHigh
	classStays
)

// classFor returns the class of e when next needs room. replacers are the entries that may have replaced e.
func (e *entry) classFor(next *message, replacers []*entry) evictionClass {
	h := e.msg.hints
	replaces := func(o *entry) bool { return o.seq > e.seq && o.msg.hints.topic == h.topic }
	switch {
	case h.topic != 0 && (next.hints.topic == h.topic || slices.ContainsFunc(replacers, replaces)):
		return classReplaced
	case h.transient:
		return classTransient
	case !h.expendable || (!next.hints.expendable && !next.hints.transient):
		return classStays
	case h.priority == skaldpb.Priority_PRIORITY_LOW:
		return classLow
	case h.priority == skaldpb.Priority_PRIORITY_HIGH:
		return classHigh
	}
	return classNormal
}

// storedBy returns the stored messages of a sender, oldest first, and those of them that have never expired.
// The relay has certainly seen the latter, and may have seen all.
func (box *mailbox) storedBy(sender *peer) (all, unexpired []*entry) {
	for _, e := range box.entries {
		if e.stored() && e.msg != nil && e.msg.from == sender {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(a.seq, b.seq) })
	return all, slices.DeleteFunc(slices.Clone(all), (*entry).expired)
}

// needRoom returns the messages for which a task may have dropped e: those that it has to store in the
// same mailbox, which was full until the drop.
func (w *world) needRoom(t *engine.Task, e *entry) []*message {
	m := w.model.members[e.mailbox.owner]
	if m == nil || m.storedCount+1 < w.plan.cap {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(frameOf(t).messages()), func(next *message) bool {
		isCopy := next == e.msg || (next.numbered && w.isStored(next))
		return next.live || next.to != e.mailbox.peer || isCopy || !factsOf(t).about(next).sawFull
	})
}

// supersedes reports whether a task may drop e by the rule "superseded": e is the oldest message of the
// first class that gives way to a new one of the same sender.
func (w *world) supersedes(t *engine.Task, e *entry) bool {
	if !e.stored() || e.msg == nil {
		return false
	}
	all, unexpired := e.mailbox.storedBy(e.msg.from)
	return slices.ContainsFunc(w.needRoom(t, e), func(next *message) bool {
		class := e.classFor(next, all)
		leavesSooner := func(o *entry) bool {
			other := o.classFor(next, unexpired)
			return other < class || (other == class && o.seq < e.seq)
		}
		return next.from == e.msg.from && class != classStays && !slices.ContainsFunc(unexpired, leavesSooner)
	})
}

// hasEvictable reports whether the mailbox certainly holds a message that gives way to next.
func (box *mailbox) hasEvictable(next *message) bool {
	if box.world().plan.hints == nil {
		return false
	}
	_, unexpired := box.storedBy(next.from)
	return slices.ContainsFunc(unexpired, func(e *entry) bool { return e.classFor(next, unexpired) != classStays })
}
