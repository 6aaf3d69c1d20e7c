package sim

import "blindpost/internal/test/engine"

// This file checks the total of a namespace's stored messages, which is the sum of the attribute "sm" of its members.

const propTotal = "the total of stored messages is never too high, and loses only what races a removal"

// countStored changes the model's total for a message in the mailbox of m.
func (w *world) countStored(m *member, by int64) {
	if m == nil {
		return
	}
	if gr := w.model.group(m.group); m.gen == gr.gen {
		gr.accepted += by
	}
}

// excuseUncounted allows the total to miss what was stored for a phone while t was removing it.
func (w *world) excuseUncounted(t *engine.Task, box *mailbox, gr *group) {
	for _, e := range w.model.entries {
		if e.mailbox == box && e.stored() && e.put >= t.Start {
			gr.mayMiss++
		}
	}
}

// checkTotals compares each living namespace's total with the model's.
func (w *world) checkTotals(t *engine.Task) {
	for _, ns := range w.spaces {
		gr := w.model.groups[ns.group]
		if gr == nil || w.model.members[gr.root] == nil {
			continue
		}
		var total int64
		for _, m := range w.model.members {
			if m.group == ns.group && m.gen == gr.gen {
				total += m.total
			}
		}
		if total > gr.accepted || total < gr.accepted-gr.mayMiss {
			w.e.Violate(propTotal, "%v: namespace %d has the total %d, but has stored %d messages, %d of them during a removal",
				t, ns.index, total, gr.accepted, gr.mayMiss)
		}
	}
}
