package inbox

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// An alarm is a dead man's switch: the relay rings the phones unless a check-in renews the alarm in time. A "silence" is
// a gap between check-ins that was long enough to ring it.

// CheckIn replaces an alarm. If the last one has rung, it tells the phones that the silence is over, and the result has
// that Silence. Of the options it takes Phones, ConnectTimeout and Warn.
func (s *Service) CheckIn(ctx context.Context, c CheckIn, o Options) (Alarm, error) {
	current, err := s.setAlarm(ctx, NewAlarm{CheckIn: c}, o)
	if err != nil || current.Silence.ID == 0 {
		return current, err
	}
	if last, _ := s.alarms.reportedSilences.Swap(c.Name, current.Silence.ID); last == current.Silence.ID {
		current.Silence = Silence{} // a concurrent check-in tells the phones
		return current, nil
	}
	// The relay remembers a silence until it hears that the phones were told. After a crash or a failure the next
	// check-in tells them, and they drop a copy.
	told := s.notifyRecovered(ctx, c, current, o)
	if told {
		o.Warn = nil
		_, err = s.setAlarm(ctx, NewAlarm{CheckIn: c, Ended: current.Silence.ID}, o)
	}
	if !told || err != nil {
		s.alarms.reportedSilences.Delete(c.Name)
	}
	return current, nil
}

// EnsureAlarm is called when a job starts. It sets the alarm, unless one of that name has already rung or is going to
// ring ([Alarm.IsWatching]), which it returns unchanged.
func (s *Service) EnsureAlarm(ctx context.Context, c CheckIn, o Options) (Alarm, error) {
	return s.setAlarm(ctx, NewAlarm{CheckIn: c, unlessWatching: true}, o)
}

// setAlarm chooses the phones and the delay of an alarm, and leaves it at the relay.
func (s *Service) setAlarm(ctx context.Context, next NewAlarm, o Options) (current Alarm, _ error) {
	// List the alarms before checking the phones. An old relay also hosts an old web app, and the error should then
	// blame the relay.
	if err := s.listAlarmsOnce(ctx, o); err != nil {
		return Alarm{}, err
	}
	s.awaitFeatures(ctx, next.CheckIn, o)
	var report Report
	var warnings []Warning
	err := s.runAlarmCommand(ctx, o, func(t AlarmTransport) (err error) {
		if next.unlessWatching {
			if _, err := s.listAlarms(ctx, t); err != nil {
				return err
			}
		}
		if err := s.checkBridgeHasRoom(ctx, t, next.Name); err != nil {
			return err
		}
		last, exists := s.alarms.lookUp(next.Name)
		if next.unlessWatching && last.IsWatching() {
			current = last
			return nil
		}
		choice := choosePhones(s.alarmPhones(t), o.Phones, next.Repeat)
		if err := choice.check(); err != nil {
			return err
		}
		next.Phones = choice.recipients
		next.RingOnce = choice.ringOnce
		next.Audience = choice.audience
		next.Delay = max(next.Left(time.Now()), MinWithin)
		current, report, err = t.SetAlarm(ctx, next)
		if err != nil {
			return err
		}
		s.alarms.remember(current)
		warnings = choice.newWarnings(last)
		current.IsNew = !exists
		if last.wentSilent(current.Silence) {
			current.Silence.Length += last.Age
		}
		return nil
	})
	if err != nil {
		return Alarm{}, err
	}
	for _, w := range warnings {
		o.warn(w)
	}
	warnOfUnreachablePhones(next.Phones, report, o)
	if wasSet := len(next.Phones) > 0; wasSet && next.Repeat > 0 && current.Repeat == 0 {
		return Alarm{}, errRepeatIgnored
	}
	return current, nil
}

// awaitFeatures waits up to featureWait while a phone's app seems too old for the alarm. The app may just have been
// updated, and not have announced its new capabilities yet.
func (s *Service) awaitFeatures(ctx context.Context, c CheckIn, o Options) {
	t := s.transport.(AlarmTransport) // listAlarmsOnce has already checked the type
	for end := time.Now().Add(featureWait); ctx.Err() == nil && time.Now().Before(end); {
		choice := choosePhones(s.alarmPhones(t), o.Phones, c.Repeat)
		last, _ := s.alarms.lookUp(c.Name)
		wouldWarn := len(choice.newlyUnsupported(last.Audience)) > 0 || len(choice.newlyWithoutRepeats(last.Audience)) > 0
		if !wouldWarn && !errors.Is(choice.check(), ErrPhoneLacksAlarms) {
			return
		}
		time.Sleep(featureWait / 30)
	}
}

// warnOfUnreachablePhones warns now of each phone that would not ring, because nobody can be told when the alarm fires.
func warnOfUnreachablePhones(phones []Key, r Report, o Options) {
	for _, key := range phones {
		i := slices.IndexFunc(r.Phones, func(p PhoneState) bool { return p.Key == key })
		if i < 0 {
			o.warn(Warning{Problem: UnknownToRelay, Phone: key})
		} else if p := r.Phones[i]; p.Push != "" {
			o.warn(Warning{Problem: p.Push, Phone: key, Reason: p.Reason})
		}
	}
}

// notifyRecovered notifies the phones that a silence is over, and reports whether the relay has accepted that.
func (s *Service) notifyRecovered(ctx context.Context, c CheckIn, a Alarm, o Options) bool {
	id := sha256.Sum256(fmt.Appendf(nil, "%d %s", a.Silence.ID, c.Name))
	n := Notification{Title: "Back: " + strings.TrimSpace(c.Name), Body: "It was silent for " + ShortDuration(a.Silence.Length.Round(time.Minute)) + ".", Source: c.Source}
	end := alarmEnd{Alarm: c.Name, End: alarmBack}
	err := s.Notify(ctx, n, Options{Phones: a.Phones, ConnectTimeout: o.ConnectTimeout, ID: fmt.Sprintf("%x", id[:12]), alarmEnd: end})
	if err != nil {
		o.warn(Warning{Problem: NotToldBack, Reason: err.Error()})
	}
	return err == nil
}

// notifyCancelled has the phones remove an alarm that has rung. The relay does not say which of them it has reached, so
// all are told, without a push.
func (s *Service) notifyCancelled(ctx context.Context, name string, o Options) {
	tell := Options{ConnectTimeout: o.ConnectTimeout, alarmEnd: alarmEnd{Alarm: name, End: alarmCancelled}}
	s.Update(func(m *Machine, _ time.Time) {
		for _, p := range m.phones {
			if p.has(featureAlarms) {
				tell.Phones = append(tell.Phones, p.key)
			}
		}
	})
	if len(tell.Phones) == 0 {
		return
	}
	n := Notification{Title: "Cancelled: " + strings.TrimSpace(name), Body: "The alarm is no longer set."}
	if err := s.Notify(ctx, n, tell); err != nil {
		o.warn(Warning{Problem: NotToldCancelled, Reason: err.Error()})
	}
}

// CancelAlarm deletes an alarm, or returns [ErrNoAlarm]. If it has rung, the phones stop showing it.
func (s *Service) CancelAlarm(ctx context.Context, name string, o Options) error {
	var last Alarm
	exists := false
	err := s.runAlarmCommand(ctx, o, func(t AlarmTransport) error {
		// The relay answers a repeated command like the first, so only the list can say that the name is wrong.
		if !exists {
			if _, err := s.listAlarms(ctx, t); err != nil {
				return err
			}
			last, exists = s.alarms.lookUp(name)
		}
		if !exists {
			return ErrNoAlarm
		}
		if err := t.CancelAlarm(ctx, name); err != nil {
			return err
		}
		s.alarms.forget(name)
		return nil
	})
	if err == nil && last.Silence.ID != 0 {
		s.notifyCancelled(ctx, name, o)
	}
	return err
}

// Alarms lists the alarms that the relay keeps, by name.
func (s *Service) Alarms(ctx context.Context, o Options) (all []Alarm, _ error) {
	err := s.runAlarmCommand(ctx, o, func(t AlarmTransport) (err error) {
		all, err = s.listAlarms(ctx, t)
		if err != nil || !slices.ContainsFunc(all, func(a Alarm) bool { return a.Rung }) {
			return err
		}
		report, err := s.transport.Query(ctx)
		if err != nil {
			report = Report{} // it only adds a reason for a miss
		}
		phones := s.alarmPhones(t)
		for i, a := range all {
			all[i].Missed = a.missReason(phones, report)
		}
		return nil
	})
	for i, a := range all {
		if a.Audience.allRingOnce() {
			all[i].Repeat = 0
		}
	}
	slices.SortFunc(all, func(a, b Alarm) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}
