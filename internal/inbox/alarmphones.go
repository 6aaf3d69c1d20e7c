package inbox

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"
)

// carriedText stands for the text of a check-in, which the relay does not give back.
const carriedText = "It has not checked in on time."

// Tag is the beginning of a phone's key, and stands for it where room is scarce.
type Tag [3]byte

// TagOf returns the tag of a phone.
func TagOf(key Key) Tag { return Tag(key[:]) }

// Audience says whom a check-in has meant. It is kept with the alarm, because the relay forgets a removed phone.
type Audience struct {
	// Phones were given a copy. LeftOut are the others that were paired at the check-in.
	Phones, LeftOut []Tag
	// Chosen says that the caller has named the Phones. Otherwise those in LeftOut could not show alarms.
	Chosen bool
}

// AlarmPhone is a paired phone.
type AlarmPhone struct {
	Key      Key
	PairedAt time.Time
	// Able says that its app has named the feature "alarms".
	Able bool
}

// alarmPhones returns the paired phones.
func (s *Service) alarmPhones(t AlarmTransport) (phones []AlarmPhone) {
	s.Update(func(m *Machine, _ time.Time) {
		for _, p := range m.phones {
			phones = append(phones, AlarmPhone{Key: p.key, PairedAt: t.PairedAt(p.key), Able: p.has(featureAlarms)})
		}
	})
	return phones
}

// phoneChoice is the phones of a check-in.
type phoneChoice struct {
	able, lacking []Key
	audience      Audience
}

// choosePhones takes all phones if none is named.
func choosePhones(phones []AlarmPhone, named []Key) phoneChoice {
	c := phoneChoice{audience: Audience{Chosen: len(named) > 0}}
	for _, p := range phones {
		wanted := len(named) == 0 || slices.Contains(named, p.Key)
		if wanted && p.Able {
			c.able = append(c.able, p.Key)
			c.audience.Phones = append(c.audience.Phones, TagOf(p.Key))
			continue
		}
		if wanted {
			c.lacking = append(c.lacking, p.Key)
		}
		c.audience.LeftOut = append(c.audience.LeftOut, TagOf(p.Key))
	}
	return c
}

// check returns why no alarm can be set. That may be a [PhoneError] for each phone that could not show it.
func (c phoneChoice) check() error {
	var errs []error
	for _, key := range c.lacking {
		errs = append(errs, &PhoneError{Phone: key, Err: ErrPhoneLacksAlarms})
	}
	switch {
	case len(errs) > 0 && (c.audience.Chosen || len(c.able) == 0):
		return errors.Join(errs...)
	case len(c.able) == 0:
		return ErrNoPhone
	case len(c.able) > MaxAlarmPhones:
		return fmt.Errorf("%w, not %d", ErrTooManyPhones, len(c.able))
	}
	return nil
}

// newlyLacking returns the phones that cannot show the alarm, and of which its last check-in has not warned.
func (c phoneChoice) newlyLacking(last Audience) []Key {
	warned := func(key Key) bool { return !last.Chosen && slices.Contains(last.LeftOut, TagOf(key)) }
	return slices.DeleteFunc(slices.Clone(c.lacking), warned)
}

// audience returns the alarm's Audience. That of an alarm of v0.4.0 is guessed: it may have lost a phone for each one
// that was paired after its check-in.
func (a Alarm) audience(phones []AlarmPhone) Audience {
	if len(a.Audience.Phones) > 0 {
		return a.Audience
	}
	guess := Audience{Chosen: true}
	hasNewer := slices.ContainsFunc(phones, func(p AlarmPhone) bool { return p.PairedAt.After(a.LastHeard) })
	for _, p := range phones {
		switch {
		case slices.Contains(a.Phones, p.Key):
			guess.Phones = append(guess.Phones, TagOf(p.Key))
		case p.PairedAt.After(a.LastHeard):
			guess.Phones = append(guess.Phones, Tag{})
		case a.hasFired() || (len(a.Phones) == 0 && !hasNewer):
			guess.Phones = append(guess.Phones, TagOf(p.Key))
		default:
			guess.LeftOut = append(guess.LeftOut, TagOf(p.Key))
		}
	}
	return guess
}

// paired returns those of the phones that were given a copy.
func (a Audience) paired(phones []AlarmPhone) (keys []Key) {
	for _, p := range phones {
		if slices.Contains(a.Phones, TagOf(p.Key)) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// CarriedOver returns the alarm that gives the places of removed phones to their successors, if there are any. An
// alarm that has lost no phone keeps its text. One that has rung rings again only if no phone is left that it has rung.
func (a Alarm) CarriedOver(phones []AlarmPhone, now time.Time) (_ NewAlarm, needed bool) {
	audience := a.audience(phones)
	stay := audience.paired(phones)
	if a.hasFired() && len(stay) > 0 {
		return NewAlarm{}, false
	}
	// The relay has dropped the copy of a phone that has paired again with its old key.
	hasReturned := slices.ContainsFunc(stay, func(key Key) bool { return !slices.Contains(a.Phones, key) })
	audience = audience.withSuccessors(phones)
	next := NewAlarm{Phones: audience.paired(phones), Audience: audience}
	if len(next.Phones) == len(stay) && !hasReturned {
		return NewAlarm{}, false
	}
	next.CheckIn = CheckIn{Name: a.Name, Within: a.Within, Text: carriedText, At: a.LastHeard.Round(0)}
	next.Delay = max(next.Left(now), MinWithin)
	next.Age = a.Within - next.Left(now)
	return next, true
}

// withSuccessors adds phones for those that were removed. If the phones were chosen, each removed one gives its place
// to the newest that was not left out. Otherwise all phones follow, also later ones, so the removed ones stay listed.
func (a Audience) withSuccessors(phones []AlarmPhone) Audience {
	isRemoved := func(tag Tag) bool {
		return !slices.ContainsFunc(phones, func(p AlarmPhone) bool { return TagOf(p.Key) == tag })
	}
	places := len(a.Phones) - len(a.paired(phones))
	a.Phones = slices.Clone(a.Phones)
	newestFirst := func(p, q AlarmPhone) int { return q.PairedAt.Compare(p.PairedAt) }
	for _, p := range slices.SortedStableFunc(slices.Values(phones), newestFirst) {
		tag := TagOf(p.Key)
		isCandidate := !slices.Contains(a.Phones, tag) && !(a.Chosen && slices.Contains(a.LeftOut, tag))
		if !isCandidate || places <= 0 || len(a.paired(phones)) >= MaxAlarmPhones {
			continue
		}
		if a.Chosen {
			places-- // also for a phone that has yet to name its features
		}
		switch {
		case p.Able && a.Chosen:
			a.Phones[slices.IndexFunc(a.Phones, isRemoved)] = tag
		case p.Able:
			a.Phones = append(a.Phones, tag)
		}
	}
	return a
}

// Miss says why an alarm that has rung has reached nobody.
type Miss string

// The reasons for a miss.
const (
	// MissNoPhone says that all phones of the alarm were removed.
	MissNoPhone Miss = "no_phone"
	// MissNoPush says that none of its phones can be pushed to, and that none has connected since it was due.
	MissNoPush Miss = "no_push"
)

func (a Alarm) missed(phones []AlarmPhone, r Report) Miss {
	if !a.Rung {
		return ""
	}
	rung := a.audience(phones).paired(phones)
	if len(rung) == 0 {
		return MissNoPhone
	}
	mayKnow := func(key Key) bool {
		return !slices.ContainsFunc(r.Phones, func(p PhoneState) bool {
			cannotRing := p.Push != "" && p.Push != PushUnknown
			return p.Key == key && cannotRing && !p.Online && p.LastContact.Before(a.Due)
		})
	}
	if slices.ContainsFunc(rung, mayKnow) {
		return ""
	}
	return MissNoPush
}

// ReviewAlarms says that the alarms may have to be carried over. The service knows that by itself when a phone logs
// out or names other features.
func (s *Service) ReviewAlarms() { signal(s.alarms.phonesChanged) }

// AlarmReviews has a value after [Service.ReviewAlarms].
func (s *Service) AlarmReviews() <-chan struct{} { return s.alarms.phonesChanged }

// AlarmPhonesDigest changes whenever [Service.CarryAlarms] may have something new to do.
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
// alone, so after a failure or a crash the next call does what is left.
func (s *Service) CarryAlarms(ctx context.Context, o Options) error {
	return s.withAlarms(ctx, o, func(t AlarmTransport) error {
		all, err := s.listAlarms(ctx, t)
		if err != nil {
			return err
		}
		var refusals error
		for _, a := range all {
			next, needed := a.CarriedOver(s.alarmPhones(t), time.Now())
			if !needed {
				continue
			}
			kept, _, err := t.SetAlarm(ctx, next)
			switch {
			case err == nil:
				s.alarms.remember(kept)
			case errors.Is(err, ErrTooFast), errors.Is(err, ErrNotConnected), ctx.Err() != nil:
				return err
			default:
				refusals = err // it does not hold up the others
			}
		}
		return refusals
	})
}
