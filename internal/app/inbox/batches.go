package inbox

import (
	"slices"
	"time"
)

// This file chooses which waiting notifications a phone is sent next. A notification either has a caller that waits for
// the result, or is queued in the outbox. Its key (sequenceKey) names its subject.

const (
	// maxBatch is how many notifications share one message.
	maxBatch = 200
	// maxAhead is how many notifications may be waiting before one with a waiting caller overtakes the queued ones. It
	// applies when they cannot all share one message.
	maxAhead = 10
	// loopBacklog is the backlog, by [weightOf], beyond which other sources overtake a source.
	loopBacklog = MaxQueuedBytes / 10
)

// waitingNotes returns the notifications that have not left for a phone, oldest first.
func (m *Machine) waitingNotes(now time.Time, p *phone) (waiting []*target) {
	for t := range m.targetsOf(p) {
		unsent := t.message == nil && t.result == nil && !t.note.isPreviewed()
		if t.call.note != nil && unsent && t.call.cancelled == nil {
			waiting = append(waiting, t)
		}
	}
	if len(waiting) == 0 || m.dueOrSchedule(now, p.retryAt) {
		return waiting
	}
	// Until retryAt, skip the notifications that the relay has refused. Also skip later ones on the same subject, or
	// the retried older one would replace them on the phone.
	pausedKeys := map[string]bool{}
	return slices.DeleteFunc(waiting, func(t *target) bool {
		key := t.call.sequenceKey()
		if t.note.wasRefused() && key != "" {
			pausedKeys[key] = true
		}
		return t.note.wasRefused() || pausedKeys[key]
	})
}

// withPredecessors returns the chosen notifications, and each earlier one on the subject of a chosen one. If that were
// sent later, it would replace the newer one. isChosen is called for the newest first.
func withPredecessors(waiting []*target, isChosen func(*target) bool) []*target {
	kept := make([]*target, 0, len(waiting))
	keys := map[string]bool{}
	for _, t := range slices.Backward(waiting) {
		key := t.call.sequenceKey()
		if isChosen(t) || keys[key] {
			kept = append(kept, t)
			if key != "" {
				keys[key] = true
			}
		}
	}
	slices.Reverse(kept)
	return kept
}

// aheadOfLoop reports whether a loop has a backlog, and returns the notifications that may overtake it.
// Those with the same Source keep their place unless they are more urgent, because "Up" must follow "Down".
func aheadOfLoop(p *phone, waiting []*target) (ahead []*target, hasLoop bool) {
	if !isBacklog(p, waiting) {
		return nil, false
	}
	loop := findLoop(waiting)
	if loop == nil {
		return nil, false
	}
	return withPredecessors(waiting, func(t *target) bool {
		n := t.call.note
		return hasCaller(t) || n.Source != loop.Source || n.stream.rank > loop.stream.rank
	}), true
}

// findLoop looks for the source and title that hold the most, and more than loopBacklog. It returns their oldest
// notification of the lowest priority, or nil. Of two that hold the same, it takes the one with the newest notification.
func findLoop(waiting []*target) *note {
	type holding struct {
		weight int
		first  *note
	}
	held := map[[2]uint64]holding{}
	largest := holding{weight: loopBacklog + 1}
	for _, t := range waiting {
		n := t.call.note
		key := [2]uint64{n.stream.source, n.stream.title}
		h := held[key]
		if h.first == nil || n.stream.rank < h.first.stream.rank {
			h.first = n
		}
		h.weight += weightOf(n.size)
		held[key] = h
		if h.weight >= largest.weight {
			largest = h
		}
	}
	return largest.first
}

// withoutBacklog lets notifications with a waiting caller overtake a backlog of queued ones. It also returns those of
// high priority, unless these are a backlog themselves.
func withoutBacklog(p *phone, waiting []*target) []*target {
	if !slices.ContainsFunc(waiting, hasCaller) || !isBacklog(p, waiting) {
		return waiting
	}
	urgent := slices.DeleteFunc(slices.Clone(waiting), func(t *target) bool { return !isUrgent(t) })
	keepsUrgent := len(urgent) <= maxAhead || !isBacklog(p, urgent)
	return withPredecessors(waiting, func(t *target) bool { return hasCaller(t) || (keepsUrgent && isUrgent(t)) })
}

// isBacklog reports whether notifications exceed one batch, or maxAhead messages for a phone without batches.
func isBacklog(p *phone, waiting []*target) bool {
	if !p.has(featureNotes) {
		return len(waiting) > maxAhead
	}
	return len(firstBatch(waiting, maxBatch)) < len(waiting)
}

func isUrgent(t *target) bool { return t.call.note.Priority == PriorityHigh }

func hasCaller(t *target) bool { return !t.call.options.Queue }

// nextBatch chooses the notifications of a phone's next message: those of high priority if any wait, and otherwise
// those with the priority of the oldest. A message has one priority, because a full mailbox evicts whole messages.
func nextBatch(waiting []*target, most int) []*target {
	priority := waiting[0].call.note.Priority
	if slices.ContainsFunc(waiting, isUrgent) {
		priority = PriorityHigh
	}
	return firstBatch(withPredecessors(waiting, func(t *target) bool { return t.call.note.Priority == priority }), most)
}

// firstBatch returns as many of the first notifications as fit into one message.
func firstBatch(targets []*target, most int) []*target {
	size := 0
	for i, t := range targets {
		size += t.call.note.size + sentNoteOverhead
		if i > 0 && (i == most || size > MaxNotification) {
			return targets[:i]
		}
	}
	return targets
}
