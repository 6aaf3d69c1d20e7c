package inbox

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"
)

// An alarm is a message that the relay delivers unless a check-in renews it in time. The relay holds one encrypted copy
// for each phone of the alarm's Audience, so a new phone cannot read the copy of the phone that it replaces. To "carry
// over" an alarm is to set it again for the phones that are paired now, with its remaining time.

// carriedOverText is the text of an alarm that was carried over. The relay does not return the original text.
const carriedOverText = "It has not checked in on time."

// CarriedOver returns the alarm to set in place of this one, so that new phones take over from removed ones. needed is
// false if no phone would gain a copy, or if the alarm has already rung on a phone that is still paired.
func (a Alarm) CarriedOver(phones []AlarmPhone, now time.Time) (_ NewAlarm, needed bool) {
	audience := a.audienceOrGuess(phones)
	remaining := audience.stillPaired(phones)
	if a.hasFired() && len(remaining) > 0 {
		return NewAlarm{}, false
	}
	// The relay deletes a phone's copy when that phone pairs again, even with the same key.
	hasLostCopy := slices.ContainsFunc(remaining, func(key Key) bool { return !slices.Contains(a.Phones, key) })
	audience = audience.withReplacements(phones)
	next := NewAlarm{Phones: audience.stillPaired(phones), Audience: audience}
	if len(next.Phones) == len(remaining) && !hasLostCopy {
		return NewAlarm{}, false
	}
	next.CheckIn = CheckIn{Name: a.Name, Within: a.Within, Text: carriedOverText, Repeat: a.RequestedRepeat, At: a.LastHeard.Round(0)}
	next.RingOnce = phonesWithoutRepeats(phones, next.Phones, next.Repeat)
	next.Delay = max(next.Left(now), MinWithin)
	next.Age = a.Within - next.Left(now)
	return next, true
}

// withReplacements returns the audience with other phones added for those that were removed.
//
// If the caller chose the phones, each removed phone is replaced by one that was paired after the check-in, the newest
// first. Otherwise every phone that can show alarms is added. The removed phones then stay in the list, so that a phone
// which is paired later is added too.
func (a Audience) withReplacements(phones []AlarmPhone) Audience {
	isRemoved := func(prefix KeyPrefix) bool {
		return !slices.ContainsFunc(phones, func(p AlarmPhone) bool { return PrefixOf(p.Key) == prefix })
	}
	toReplace := len(a.Phones) - len(a.stillPaired(phones))
	a.Phones = slices.Clone(a.Phones)
	newestFirst := func(p, q AlarmPhone) int { return q.PairedAt.Compare(p.PairedAt) }
	for _, p := range slices.SortedStableFunc(slices.Values(phones), newestFirst) {
		prefix := PrefixOf(p.Key)
		excludedByCaller := a.Chosen && slices.Contains(a.LeftOut, prefix)
		isCandidate := !slices.Contains(a.Phones, prefix) && !excludedByCaller
		if !isCandidate || toReplace <= 0 || len(a.stillPaired(phones)) >= MaxAlarmPhones {
			continue
		}
		if a.Chosen {
			toReplace-- // also if its app has not announced its features yet, so that no older phone is taken instead
		}
		switch {
		case p.ShowsAlarms && a.Chosen:
			a.Phones[slices.IndexFunc(a.Phones, isRemoved)] = prefix
		case p.ShowsAlarms:
			a.Phones = append(a.Phones, prefix)
		}
	}
	return a
}

// RequestCarryOver signals on [Service.CarryOverRequests] that the phones may have changed. The service also signals
// there by itself when a phone logs out or announces other features.
func (s *Service) RequestCarryOver() { signal(s.alarms.phonesChanged) }

// CarryOverRequests returns the channel that tells the background process when to call [Service.CarryAlarms].
func (s *Service) CarryOverRequests() <-chan struct{} { return s.alarms.phonesChanged }

// AlarmPhonesDigest returns a hash of the paired phones' keys, and of whether each can show alarms. The background
// process stores it, and so need not ask the relay while the phones stay the same.
func (s *Service) AlarmPhonesDigest() string {
	digest := sha256.New()
	s.Update(func(m *Machine, _ time.Time) {
		var lines []string
		for _, p := range m.phones {
			lines = append(lines, fmt.Sprintln(p.key, p.has(featureAlarms)))
		}
		slices.Sort(lines)
		fmt.Fprint(digest, lines)
	})
	return fmt.Sprintf("%x", digest.Sum(nil)[:8])
}

// CarryAlarms replaces each alarm that has lost a phone by its [Alarm.CarriedOver]. It works from the relay's list
// of alarms and keeps no state, so after a failure or a crash the next call does what is left.
func (s *Service) CarryAlarms(ctx context.Context, o Options) error {
	return s.runAlarmCommand(ctx, o, func(t AlarmTransport) error {
		all, err := s.listAlarms(ctx, t)
		if err != nil {
			return err
		}
		var lastRefusal error
		for _, a := range all {
			next, needed := a.CarriedOver(s.alarmPhones(t), time.Now())
			if !needed {
				continue
			}
			current, _, err := t.SetAlarm(ctx, next)
			switch {
			case err == nil:
				s.alarms.remember(current)
			case errors.Is(err, ErrTooFast), errors.Is(err, ErrNotConnected), ctx.Err() != nil:
				return err
			default:
				lastRefusal = err // the other alarms are still carried over
			}
		}
		return lastRefusal
	})
}
