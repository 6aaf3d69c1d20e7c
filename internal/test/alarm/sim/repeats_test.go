package sim

import (
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/wake"
)

// An alarm that has fired may repeat its push at an interval until the phone fetches the message. This file
// checks the number and timing of those repeats. A "copy" is the alarm's message for one phone.

// repeatHistory is what the model knows about the repeats of one copy.
type repeatHistory struct {
	// firedAt is when the sweep began that stored the copy, and repeatedAt when each repeat was pushed.
	firedAt    time.Time
	repeatedAt []time.Time
	// received says that the phone has got the copy from its mailbox, which ends the repeats.
	received bool
}

const (
	// maxPushDelay is how long a repeat may take from its sweep to its push.
	maxPushDelay = 65 * time.Second
	// rounding allows for the relay storing times in milliseconds.
	rounding = 20 * time.Millisecond
)

// hasRepeats reports whether, in this schedule, most alarms repeat, and the first phone never connects. That
// is the case for 2 seeds in 11.
func hasRepeats(e *engine.Engine) bool { return e.Seed%11 > 8 }

func (w *world) anyInterval() time.Duration {
	intervals := []time.Duration{0, time.Minute, time.Minute, 62 * time.Second, 2 * time.Minute}
	return intervals[w.e.Rand.IntN(len(intervals))]
}

// repeatedCopy returns the copy that a push job repeats. It is nil for any other push, also for a further try after
// the push service has failed.
func (w *world) repeatedCopy(t *engine.Task) *alarmCopy {
	var job wake.PushBody
	if json.Unmarshal(t.JobBody(), &job) != nil || job.Message == nil || job.Message.Repeat == 0 {
		return nil
	}
	var f skaldpb.RelayFrame
	_ = proto.Unmarshal(job.Message.Frame, &f) // what cannot be decoded is no copy
	cp := w.copies[string(f.GetMessage().GetCiphertext())]
	if cp == nil {
		w.e.Violate("same", "a repeat has another ciphertext than its alarm")
	}
	return cp
}

// checkRepeat is called for each push.
func (w *world) checkRepeat(t *engine.Task) {
	cp := w.repeatedCopy(t)
	if cp == nil {
		return
	}
	cp.repeatedAt = append(cp.repeatedAt, time.Now())
	switch earliest := w.earliestRepeat(cp); {
	case cp.command.interval == 0:
		w.e.Violate("once", "%q repeats without an interval", cp.text)
	case len(cp.repeatedAt) > inbox.Repeats:
		w.e.Violate("limit", "%q repeats %d times", cp.text, len(cp.repeatedAt))
	case time.Now().Before(earliest):
		w.e.Violate("early", "repeat %d of %q is %v early", len(cp.repeatedAt), cp.text, time.Until(earliest))
	}
	w.checkRepeatAfterEnd(t, cp)
}

// earliestRepeat returns when the latest repeat of a copy may be pushed. An outage does not count
// towards the intervals, so it is not made up for.
func (w *world) earliestRepeat(cp *alarmCopy) time.Time {
	due := cp.firedAt.Add(time.Duration(len(cp.repeatedAt))*cp.command.interval - rounding)
	if jumps := len(w.skews) - 1; jumps > 0 { // a clock that is set may gain time, or hide an outage
		return due.Add(-time.Duration(jumps) * maxGain)
	}
	for _, o := range w.outages {
		began := o.end.Add(-o.length)
		if began.After(cp.firedAt) && began.Add(maxPushDelay).Before(due) {
			due = due.Add(o.length)
		}
	}
	return due
}

// checkRepeatAfterEnd demands that only one repeat follows a check-in or a cancellation, and that it was on its way.
func (w *world) checkRepeatAfterEnd(t *engine.Task, cp *alarmCopy) {
	all := w.alarms[cp.command.name].commands
	later := all[slices.Index(all, cp.command)+1:]
	i := slices.IndexFunc(later, func(c *command) bool { return c.answered })
	if i < 0 || w.e.SetBack() { // setting the clock back extends the life of a job
		return
	}
	ended := later[i].answeredAt
	isSecond := slices.ContainsFunc(cp.repeatedAt[:len(cp.repeatedAt)-1], ended.Before)
	if isSecond || t.Begun.Sub(ended) > maxPushDelay {
		w.e.Violate("replaced", "%q repeats %v after a later command was answered", cp.text, time.Since(ended))
	}
}

// wantAllRepeated lets the repeats run out. A copy that has fired without faults, and that its phone has not fetched,
// must have had all of them.
func (w *world) wantAllRepeated() {
	repeating := slices.DeleteFunc(w.owed(), func(cp *alarmCopy) bool { return cp.command.interval == 0 || cp.received })
	if len(repeating) == 0 {
		return
	}
	for range 2*inbox.Repeats + 1 {
		w.passAMinute()
		w.e.Rest(3 * time.Second)
	}
	for _, cp := range repeating {
		if cp.firedAt.After(w.calmSince) && cp.phone == w.phones[0] && len(cp.repeatedAt) != inbox.Repeats {
			w.e.Violate("repeats", "%q has repeated %d times", cp.text, len(cp.repeatedAt))
		}
	}
}
