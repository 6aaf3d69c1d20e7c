package sim

import (
	"bytes"
	"slices"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/shared/dialect/skald/skaldpb"
)

// An alarm is a dead man's switch: the relay rings the phones unless the agent renews it in time. This file
// simulates the two cases in which the agent first lists its alarms and then decides what to send: the start
// of a job, and the replacement of a phone. The decisions are those of the real package inbox.

// paired returns the two phones that the agent uses.
func (w *world) paired() []*peer {
	if w.replaced {
		return []*peer{w.phones[0], w.phones[2]}
	}
	return w.phones[:2]
}

func (w *world) replacePhone() {
	w.replaced = true
	w.ask(&command{frame: authorize(w.paired()), revokes: true})
}

// list asks the relay for its alarms. It calls then with the named alarm as package inbox would see
// it, and with the command that set it. The command is nil if there is no such alarm.
func (w *world) list(name int, then func(inbox.Alarm, *command)) {
	listed := func(answer *skaldpb.Alarms) {
		all := answer.GetAlarms()
		i := slices.IndexFunc(all, func(a *skaldpb.Alarm) bool { return bytes.Equal(a.GetId(), alarmID(name)) })
		if i < 0 {
			then(inbox.Alarm{}, nil)
			return
		}
		c := w.labels[string(all[i].GetLabel())]
		setAt := time.UnixMilli(int64(all[i].GetSetAtMs()))
		ago := max(time.UnixMilli(int64(answer.GetRecipients().GetNowMs())).Sub(setAt), 0)
		a := inbox.Alarm{
			Within:    c.within,
			LastHeard: time.Now().Add(-ago - c.age),
			Rung:      !all[i].GetWaiting(),
			Silence:   inbox.Silence{ID: all[i].GetSilentSinceMs()},
			Audience:  c.audience,
			SetAt:     setAt,

			RequestedRepeat: c.interval,
		}
		for _, m := range all[i].GetCopies() {
			a.Phones = append(a.Phones, inbox.Key(m.GetPeer()))
		}
		then(a, c)
	}
	w.ask(&command{frame: &skaldpb.RelayFrame{AlarmCommand: &skaldpb.AlarmCommand{}}, listed: listed})
}

// startJob simulates the start of `run --expect-end`, whose job may never end. It must not renew an alarm.
func (w *world) startJob(name int) {
	w.list(name, func(a inbox.Alarm, _ *command) {
		if a.IsWatching() {
			return
		}
		if slices.ContainsFunc(w.owed(), func(cp *alarmCopy) bool { return cp.command.name == name }) {
			w.e.Violate("hangs", "the start of a job renews the alarm %d", name)
		}
		w.checkIn(name, w.anyDelay(), false)
	})
}

// startHangingJobs starts each job again whose alarm has yet to ring.
func (w *world) startHangingJobs() {
	for _, cp := range w.owed() {
		if !cp.stored && w.agent.connected() && w.agent.ready && w.asked == nil {
			w.startJob(cp.command.name)
			w.e.Rest(0)
		}
	}
}

// carry sets an alarm again for the phone that has replaced the second one. It checks that the alarm keeps its
// remaining time, and does not ring a phone twice.
func (w *world) carry(name int) {
	var phones []inbox.AlarmPhone
	for i, p := range w.paired() {
		phones = append(phones, inbox.AlarmPhone{Key: inbox.Key(p.Pub), PairedAt: time.Unix(int64(i), 0), ShowsAlarms: true})
	}
	// The relay has no conditional set, so an alarm that fires during the two commands may ring a phone again.
	last := w.alarms[name].lastCheckIn()
	hasRung := last != nil && slices.ContainsFunc(w.paired(), func(p *peer) bool { return w.hasRung(last, p) })
	w.list(name, func(a inbox.Alarm, old *command) {
		next, needed := a.CarriedOver(phones, time.Now())
		if old == nil || !needed {
			return
		}
		if hasRung {
			w.e.Violate("once", "%q is carried over although it has rung a paired phone", old.copies[0].text)
		}
		delay := (next.Delay + time.Second - 1).Truncate(time.Second)
		c := &command{name: name, delay: delay, origin: old.origin, within: a.Within, age: next.Age, audience: next.Audience}
		c.interval = next.Repeat
		left := time.Until(c.origin.sentAt.Add(c.origin.delay))
		if len(w.skews) == 1 && delay < left-time.Second {
			w.e.Violate("early", "%q is carried over with %v of the %v that were left", old.copies[0].text, delay, left)
		}
		w.set(c, slices.DeleteFunc(slices.Clone(w.phones), func(p *peer) bool { return !slices.Contains(next.Phones, inbox.Key(p.Pub)) }))
	})
}

// finishReplacement is what the background process does with its next connection.
func (w *world) finishReplacement() {
	w.dial(w.agent)
	w.e.Rest(time.Second)
	w.replacePhone()
	w.e.Rest(time.Second)
	for name := range w.alarms {
		w.carry(name)
		w.e.Rest(time.Second)
	}
}
