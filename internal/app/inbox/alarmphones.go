package inbox

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file chooses the phones that an alarm rings if a check-in does not renew it in time. The relay stores one
// encrypted copy of the alarm's message for each phone, and a label: encrypted metadata that only this computer reads.

// KeyPrefix is the first three bytes of a phone's key. It identifies the phone in an alarm's label, which has no room
// for whole keys.
type KeyPrefix [3]byte

// PrefixOf returns the prefix of a phone's key.
func PrefixOf(key Key) KeyPrefix { return KeyPrefix(key[:]) }

func prefixesOf(keys []Key) (prefixes []KeyPrefix) {
	for _, key := range keys {
		prefixes = append(prefixes, PrefixOf(key))
	}
	return prefixes
}

// withoutPrefixes returns the keys that have none of the prefixes.
func withoutPrefixes(keys []Key, prefixes []KeyPrefix) []Key {
	return slices.DeleteFunc(slices.Clone(keys), func(key Key) bool { return slices.Contains(prefixes, PrefixOf(key)) })
}

// Audience records which phones an alarm was set for. It is stored in the alarm's label, because the relay's own list
// of recipients no longer shows a phone once that has been removed.
type Audience struct {
	// Phones were given a copy of the alarm. LeftOut are the other phones that were paired at the check-in.
	Phones, LeftOut []KeyPrefix
	// Chosen is true if the caller selected the Phones with --phone. Otherwise the alarm is meant for all phones, and
	// those in LeftOut could not show alarms.
	Chosen bool
	// RingOnce are the Phones whose app was too old for repeats at the check-in.
	RingOnce []KeyPrefix
}

// stillPaired returns the keys of the audience's Phones that have not been removed.
func (a Audience) stillPaired(phones []AlarmPhone) (keys []Key) {
	for _, p := range phones {
		if slices.Contains(a.Phones, PrefixOf(p.Key)) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// audienceOrGuess returns the alarm's Audience. v0.4.0 did not record one, so for its alarms this assumes that each
// phone that was paired after the check-in has replaced one of the alarm's phones.
func (a Alarm) audienceOrGuess(phones []AlarmPhone) Audience {
	if len(a.Audience.Phones) > 0 {
		return a.Audience
	}
	var removedPhone KeyPrefix // matches no paired phone
	guess := Audience{Chosen: true}
	hasNewerPhone := slices.ContainsFunc(phones, func(p AlarmPhone) bool { return p.PairedAt.After(a.LastHeard) })
	for _, p := range phones {
		switch {
		case slices.Contains(a.Phones, p.Key):
			guess.Phones = append(guess.Phones, PrefixOf(p.Key))
		case p.PairedAt.After(a.LastHeard):
			guess.Phones = append(guess.Phones, removedPhone)
		case a.hasFired() || (len(a.Phones) == 0 && !hasNewerPhone): // the relay's list says nothing, so all phones count
			guess.Phones = append(guess.Phones, PrefixOf(p.Key))
		default:
			guess.LeftOut = append(guess.LeftOut, PrefixOf(p.Key))
		}
	}
	return guess
}

// AlarmPhone describes a paired phone, for choosing the recipients of an alarm.
type AlarmPhone struct {
	Key      Key
	PairedAt time.Time
	// ShowsAlarms and RepeatsAlarms are true if its app has announced the feature "alarms" or "alarms.repeat".
	ShowsAlarms, RepeatsAlarms bool
}

// alarmPhones returns the paired phones.
func (s *Service) alarmPhones(t AlarmTransport) (phones []AlarmPhone) {
	s.Update(func(m *Machine, _ time.Time) {
		for _, p := range m.phones {
			phones = append(phones, AlarmPhone{
				Key:           p.key,
				PairedAt:      t.PairedAt(p.key),
				ShowsAlarms:   p.has(featureAlarms),
				RepeatsAlarms: p.has(featureAlarmRepeats),
			})
		}
	})
	return phones
}

// phoneChoice sorts the phones that a check-in is meant for by what their apps can do.
type phoneChoice struct {
	// recipients get the alarm, and ringOnce are those of them that get no repeats.
	recipients, ringOnce []Key
	// unsupported do not get the alarm, because their app cannot show it.
	unsupported []Key
	audience    Audience
}

// choosePhones selects the recipients of an alarm among the named phones, or among all phones if none is named.
func choosePhones(phones []AlarmPhone, named []Key, repeat time.Duration) phoneChoice {
	c := phoneChoice{audience: Audience{Chosen: len(named) > 0}}
	for _, p := range phones {
		wanted := len(named) == 0 || slices.Contains(named, p.Key)
		if wanted && p.ShowsAlarms {
			c.recipients = append(c.recipients, p.Key)
			continue
		}
		if wanted {
			c.unsupported = append(c.unsupported, p.Key)
		}
		c.audience.LeftOut = append(c.audience.LeftOut, PrefixOf(p.Key))
	}
	c.ringOnce = phonesWithoutRepeats(phones, c.recipients, repeat)
	c.audience.Phones = prefixesOf(c.recipients)
	c.audience.RingOnce = prefixesOf(c.ringOnce)
	return c
}

// check returns an error if the alarm cannot be set for these phones. If their apps are the cause, it holds a
// [PhoneError] for each of them.
func (c phoneChoice) check() error {
	var errs []error
	for _, key := range c.unsupported {
		errs = append(errs, &PhoneError{Phone: key, Err: ErrPhoneLacksAlarms})
	}
	switch {
	case len(errs) > 0 && (c.audience.Chosen || len(c.recipients) == 0):
		return errors.Join(errs...)
	case len(c.recipients) == 0:
		return ErrNoPhone
	case len(c.recipients) > MaxAlarmPhones:
		return fmt.Errorf("%w, not %d", ErrTooManyPhones, len(c.recipients))
	}
	return nil
}

// newlyUnsupported returns the phones that cannot show the alarm, without those of which the last check-in has warned.
func (c phoneChoice) newlyUnsupported(previous Audience) []Key {
	if previous.Chosen { // the user selected the phones, so there was no warning about the others
		return c.unsupported
	}
	return withoutPrefixes(c.unsupported, previous.LeftOut)
}

// newWarnings returns the warnings that apply to the alarm after a check-in, but not to the previous one.
// Warnings are not repeated, because check-ins often run from cron, which mails any output.
func (c phoneChoice) newWarnings(previous Alarm) (warnings []Warning) {
	for _, key := range c.newlyUnsupported(previous.Audience) {
		warnings = append(warnings, Warning{Problem: CannotShowAlarms, Phone: key})
	}
	for _, key := range c.newlyWithoutRepeats(previous.Audience) {
		warnings = append(warnings, Warning{Problem: AlarmRingsOnce, Phone: key})
	}
	return warnings
}

// Miss is the reason why an alarm has fired without reaching anybody.
type Miss string

// The reasons for a miss.
const (
	// MissNoPhone says that all phones of the alarm were removed.
	MissNoPhone Miss = "no_phone"
	// MissNoPush says that none of its phones can receive pushes, and that none has connected since the alarm was due.
	MissNoPush Miss = "no_push"
)

// missReason returns why the alarm has reached nobody, or "" if it has not fired or may have reached a phone.
func (a Alarm) missReason(phones []AlarmPhone, r Report) Miss {
	if !a.Rung {
		return ""
	}
	recipients := a.audienceOrGuess(phones).stillPaired(phones)
	if len(recipients) == 0 {
		return MissNoPhone
	}
	mayHaveReceived := func(key Key) bool {
		return !slices.ContainsFunc(r.Phones, func(p PhoneState) bool {
			cannotRing := p.Push != "" && p.Push != PushUnknown
			offlineSinceDue := !p.Online && p.LastContact.Before(a.Due)
			return p.Key == key && cannotRing && offlineSinceDue
		})
	}
	if slices.ContainsFunc(recipients, mayHaveReceived) {
		return ""
	}
	return MissNoPush
}
