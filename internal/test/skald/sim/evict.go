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
// message makes room for a newer expendable or transient one, as its source, title and priority decide. A transient
// message makes room for any newer one. A message with a topic is replaced by a newer one of the same topic. The hints
// about pushes are not simulated.
type hints struct {
	expendable, transient bool
	topic                 uint64
	priority              skaldpb.Priority
	source, title         uint32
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
	h.source = r.Uint32N(3)
	h.title = r.Uint32N(2)
	return h
}

func (h hints) writeTo(e *skaldpb.Entry) {
	e.Expendable = h.expendable
	e.Transient = h.transient
	e.Topic = h.topic
	e.Priority = h.priority
	e.Source = h.source
	e.Title = h.title
	if h.priority != skaldpb.Priority_PRIORITY_LOW {
		e.Tag = e.GetId() // so that a mailbox has both tracked and untracked messages
	}
}

func (h hints) String() string {
	return fmt.Sprintf("{expendable %t, transient %t, topic %d, %v, source %d, title %d}",
		h.expendable, h.transient, h.topic, h.priority, h.source, h.title)
}

// evictionClass says when a message leaves a full mailbox: the lower, the sooner.
type evictionClass int

const (
	classReplaced evictionClass = iota
	classTransient
	classExpendable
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
	}
	return classExpendable
}

// weight is what a message counts in its queue.
func (h hints) weight() int {
	switch h.priority {
	case skaldpb.Priority_PRIORITY_LOW:
		return 100
	case skaldpb.Priority_PRIORITY_HIGH:
		return 1
	}
	return 10
}

// firstExpendable returns the message that leaves first, if all that give way are of classExpendable.
func firstExpendable(oldestFirst []*entry) *entry {
	// likes returns the entries that have the same key as e.
	likes := func(entries []*entry, e *entry, key func(hints) any) []*entry {
		return slices.DeleteFunc(slices.Clone(entries), func(o *entry) bool { return key(o.msg.hints) != key(e.msg.hints) })
	}
	oldestWithMost := func(entries []*entry, score func(*entry) int) *entry {
		return slices.MaxFunc(entries, func(a, b *entry) int { return score(a) - score(b) })
	}
	if !slices.ContainsFunc(oldestFirst, func(e *entry) bool { return e.msg.hints.source != 0 }) {
		return oldestWithMost(oldestFirst, func(e *entry) int { return e.msg.hints.weight() })
	}
	byQueue := func(h hints) any { return hints{source: h.source, priority: h.priority} }
	first := oldestWithMost(oldestFirst, func(e *entry) int { return len(likes(oldestFirst, e, byQueue)) * e.msg.hints.weight() })
	queue := likes(oldestFirst, first, byQueue)

	titles := map[uint32]int{}
	for _, e := range queue {
		titles[e.msg.hints.title]++
	}
	repeats := func(e *entry) int { return titles[e.msg.hints.title] }
	if commonest := oldestWithMost(queue, repeats); repeats(commonest) > max(10, len(titles)) {
		return commonest
	}
	return first
}

// mayLeaveFirst reports whether e is the firstExpendable of seen together with some of unsure. Whether the relay has
// seen an expired message depends on its clock, and changes the weight of that message's queue.
func (e *entry) mayLeaveFirst(seen, unsure []*entry) bool {
	if len(unsure) == 0 {
		return firstExpendable(slices.SortedFunc(slices.Values(seen), bySeq)) == e
	}
	return e.mayLeaveFirst(seen, unsure[1:]) || e.mayLeaveFirst(append(slices.Clip(seen), unsure[0]), unsure[1:])
}

func bySeq(a, b *entry) int { return cmp.Compare(a.seq, b.seq) }

// storedBy returns the stored messages of a sender, oldest first, and those of them that have never expired.
// The relay has certainly seen the latter, and may have seen all.
func (box *mailbox) storedBy(sender *peer) (all, unexpired []*entry) {
	for _, e := range box.entries {
		if e.stored() && e.msg != nil && e.msg.from == sender {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, bySeq)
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

// supersedes reports whether a task may drop e by the rule "superseded": e is the first to leave of the
// first class that gives way to a new message of the same sender.
func (w *world) supersedes(t *engine.Task, e *entry) bool {
	if !e.stored() || e.msg == nil {
		return false
	}
	all, unexpired := e.mailbox.storedBy(e.msg.from)
	return slices.ContainsFunc(w.needRoom(t, e), func(next *message) bool {
		class := e.classFor(next, all)
		leavesSooner := func(o *entry) bool {
			other := o.classFor(next, unexpired)
			return other < class || (other == class && class != classExpendable && o.seq < e.seq)
		}
		if next.from != e.msg.from || class == classStays || slices.ContainsFunc(unexpired, leavesSooner) {
			return false
		}
		if class != classExpendable {
			return true
		}
		seen := []*entry{e}
		var unsure []*entry
		for _, o := range all {
			if o.msg.hints.expendable && o.expired() {
				unsure = append(unsure, o)
			} else if o.msg.hints.expendable {
				seen = append(seen, o)
			}
		}
		return e.mayLeaveFirst(seen, unsure)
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
