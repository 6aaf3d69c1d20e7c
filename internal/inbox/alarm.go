package inbox

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The bounds of an alarm's delay, which are also the relay's.
const (
	MinWithin = time.Minute
	MaxWithin = 35 * 24 * time.Hour
)

const (
	featureAlarms = "alarms"
	// featureWait is how long a phone whose app is open may take to name its features after the computer has connected.
	featureWait = 3 * time.Second
	// A command whose connection has ended is tried again, after a pause that doubles. The machine hears of that end a
	// moment later, and until then takes the connection for open.
	maxAlarmAttempts = 8
	firstAlarmPause  = 20 * time.Millisecond
)

// Errors of the calls about alarms.
var (
	ErrRelayLacksAlarms = errors.New("the relay is of an older version, which keeps no alarms: upgrade it")
	// ErrPhoneLacksAlarms is in a [PhoneError].
	ErrPhoneLacksAlarms = errors.New("its app cannot show alarms")
	ErrNoAlarm          = errors.New("there is no such alarm")
)

// NotToldBack says that an alarm had rung, and that the phones may not have been told that the silence is over.
const NotToldBack Problem = "not_told_back"

// NotToldCancelled says that a cancelled alarm had rung, and that the phones may still show it.
const NotToldCancelled Problem = "not_told_cancelled"

// CheckIn says that something is alive, and what the phones show unless it says so again in time.
type CheckIn struct {
	// Name identifies the alarm among those of this computer.
	Name   string
	Within time.Duration
	Text   string `json:",omitempty"`
	Source string `json:",omitempty"`
	// At is when the call was made. A check-in that reaches the relay late still counts from then.
	At time.Time
}

// Left is the part of Within that remains at a time. Time in which the computer slept counts.
func (c CheckIn) Left(now time.Time) time.Duration {
	return c.Within - max(now.Round(0).Sub(c.At), 0)
}

// Alarm is what the relay keeps of a check-in. Its times are by this computer's clock.
type Alarm struct {
	Name      string
	Within    time.Duration
	LastHeard time.Time
	// Rung says that the delay has passed since then. Until it has, Phones are those that will ring.
	Rung   bool
	Phones []Key
	// Silence is set from when the alarm has rung until the phones are told that it is back.
	Silence Silence
}

// Silence is a time without check-ins that was too long.
type Silence struct {
	// ID is the relay's name for it, and 0 if there was none.
	ID     uint64
	Length time.Duration
}

// NewAlarm is what an [AlarmTransport] encrypts and leaves at the relay.
type NewAlarm struct {
	CheckIn
	Delay  time.Duration
	Phones []Key
	// Body is that of the payload "alarm".
	Body any
	// Ended is the Silence.ID of which the phones have been told that it is over.
	Ended uint64
}

// AlarmTransport is a [Transport] that can keep alarms at the relay. Its errors include [ErrRelayLacksAlarms].
type AlarmTransport interface {
	// SetAlarm replaces an alarm. The report has the phones for which the relay has kept a copy.
	SetAlarm(ctx context.Context, a NewAlarm) (Alarm, Report, error)
	CancelAlarm(ctx context.Context, name string) error
	Alarms(ctx context.Context) ([]Alarm, error)
}

// alarmBody is the payload that docs/cards.md specifies.
type alarmBody struct {
	Notification
	Name     string `json:"alarm"`
	WithinMs int64  `json:"within_ms"`
}

// alarmEnd is what a notification adds to say that an alarm which has rung is over.
type alarmEnd struct {
	Alarm string `json:"alarm,omitempty"`
	End   string `json:"alarm_end,omitempty"`
}

// The values of alarmEnd.End.
const (
	alarmBack      = "back"
	alarmCancelled = "cancelled"
)

// CheckIn replaces an alarm. If the last one has rung, it tells the phones that the silence is over, and the result has
// that Silence. Of the options it takes Phones, ConnectTimeout and Warn.
func (s *Service) CheckIn(ctx context.Context, c CheckIn, o Options) (kept Alarm, _ error) {
	n := Notification{Title: "Silent: " + c.Name, Body: c.Text, Source: c.Source, Priority: PriorityHigh}
	next := NewAlarm{CheckIn: c, Body: alarmBody{Notification: n, Name: c.Name, WithinMs: c.Within.Milliseconds()}}
	var report Report
	set := func(t AlarmTransport) (err error) {
		if next.Phones, err = s.alarmPhones(ctx, t, o); err != nil {
			return err
		}
		next.Delay = max(c.Left(time.Now()), MinWithin)
		kept, report, err = t.SetAlarm(ctx, next)
		return err
	}
	if err := s.withAlarms(ctx, o, set); err != nil {
		return Alarm{}, err
	}
	warnOfSilentPhones(next.Phones, report, o)
	result := kept
	if result.Silence.ID == 0 {
		return result, nil
	}
	if last, _ := s.endedSilence.Swap(c.Name, result.Silence.ID); last == result.Silence.ID {
		result.Silence = Silence{} // a concurrent check-in tells the phones
		return result, nil
	}
	// The relay remembers a silence until it hears that the phones were told. After a crash or a failure the next
	// check-in tells them, and they drop a copy.
	next.Ended = result.Silence.ID
	if !s.tellBack(ctx, c, result, o) || s.withAlarms(ctx, o, set) != nil {
		s.endedSilence.Delete(c.Name)
	}
	return result, nil
}

// alarmPhones returns the chosen phones, or a [PhoneError] for each that could not show an alarm.
func (s *Service) alarmPhones(ctx context.Context, t AlarmTransport, o Options) ([]Key, error) {
	chosen, lacking := s.choosePhones(o)
	if len(chosen) == 0 {
		return nil, ErrNoPhone
	}
	if lacking == nil {
		return chosen, nil
	}
	if _, err := t.Alarms(ctx); err != nil { // an old relay serves an old app, so it is the cause to name
		return nil, err
	}
	for end := time.Now().Add(featureWait); lacking != nil && ctx.Err() == nil && time.Now().Before(end); {
		time.Sleep(featureWait / 30)
		chosen, lacking = s.choosePhones(o)
	}
	return chosen, lacking
}

func (s *Service) choosePhones(o Options) (chosen []Key, lacking error) {
	var errs []error
	s.Update(func(m *Machine, _ time.Time) {
		for _, p := range m.phones {
			if len(o.Phones) > 0 && !slices.Contains(o.Phones, p.key) {
				continue
			}
			chosen = append(chosen, p.key)
			if !p.has(featureAlarms) {
				errs = append(errs, &PhoneError{Phone: p.key, Err: ErrPhoneLacksAlarms})
			}
		}
	})
	return chosen, errors.Join(errs...)
}

// warnOfSilentPhones warns now of each phone that would not ring, because nobody can be told when the alarm fires.
func warnOfSilentPhones(phones []Key, r Report, o Options) {
	for _, key := range phones {
		i := slices.IndexFunc(r.Phones, func(p PhoneState) bool { return p.Key == key })
		if i < 0 {
			o.warn(Warning{Problem: UnknownToRelay, Phone: key})
		} else if p := r.Phones[i]; p.Push != "" {
			o.warn(Warning{Problem: p.Push, Phone: key, Reason: p.Reason})
		}
	}
}

// tellBack notifies the phones that a silence is over, and reports whether the relay has accepted that.
func (s *Service) tellBack(ctx context.Context, c CheckIn, a Alarm, o Options) bool {
	id := sha256.Sum256(fmt.Appendf(nil, "%d %s", a.Silence.ID, c.Name))
	n := Notification{Title: "Back: " + c.Name, Body: "It was silent for " + ShortDuration(a.Silence.Length.Round(time.Minute)) + ".", Source: c.Source}
	end := alarmEnd{Alarm: c.Name, End: alarmBack}
	err := s.Notify(ctx, n, Options{Phones: a.Phones, ConnectTimeout: o.ConnectTimeout, ID: fmt.Sprintf("%x", id[:12]), alarmEnd: end})
	if err != nil {
		o.warn(Warning{Problem: NotToldBack, Reason: err.Error()})
	}
	return err == nil
}

// tellCancelled has the phones remove an alarm that has rung. The relay does not say which of them it has reached, so
// all are told, without a push.
func (s *Service) tellCancelled(ctx context.Context, name string, o Options) {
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
	n := Notification{Title: "Cancelled: " + name, Body: "The alarm is not set any more."}
	if err := s.Notify(ctx, n, tell); err != nil {
		o.warn(Warning{Problem: NotToldCancelled, Reason: err.Error()})
	}
}

// CancelAlarm deletes an alarm, or returns [ErrNoAlarm]. If it has rung, the phones stop showing it.
func (s *Service) CancelAlarm(ctx context.Context, name string, o Options) error {
	// The relay answers a repeated command like the first, so only the list can say that the name is wrong.
	all, err := s.Alarms(ctx, o)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(a Alarm) bool { return a.Name == name })
	if i < 0 {
		return ErrNoAlarm
	}
	if err := s.withAlarms(ctx, o, func(t AlarmTransport) error { return t.CancelAlarm(ctx, name) }); err != nil {
		return err
	}
	if all[i].Silence.ID != 0 {
		s.tellCancelled(ctx, name, o)
	}
	return nil
}

// Alarms lists the alarms that the relay keeps, by name.
func (s *Service) Alarms(ctx context.Context, o Options) (all []Alarm, _ error) {
	err := s.withAlarms(ctx, o, func(t AlarmTransport) (err error) {
		all, err = t.Alarms(ctx)
		return err
	})
	slices.SortFunc(all, func(a, b Alarm) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// withAlarms runs a command once there is a connection, and again if that ends under it.
func (s *Service) withAlarms(ctx context.Context, o Options, command func(AlarmTransport) error) error {
	t, ok := s.transport.(AlarmTransport)
	if !ok {
		return ErrRelayLacksAlarms
	}
	connect := func(m *Machine, now, deadline time.Time) (*Call, error) {
		return m.begin(now, deadline, &Call{options: Options{ConnectTimeout: o.ConnectTimeout}}), nil
	}
	for attempt := 0; ; attempt++ {
		_ = s.transport.Prepare(ctx) // an alarm uses no counter, so it does not need the state to be saved
		if _, err := s.call(ctx, nil, connect); err != nil {
			return err
		}
		err := command(t)
		if !errors.Is(err, ErrNotConnected) || attempt == maxAlarmAttempts-1 {
			return err
		}
		select {
		case <-time.After(firstAlarmPause << attempt):
		case <-ctx.Done():
		}
	}
}

// ShortDuration writes a time in the form that --within reads, such as 15m, 25h or 8d12h.
func ShortDuration(d time.Duration) string {
	const day = 24 * time.Hour
	text := ""
	if d >= 2*day {
		text = fmt.Sprintf("%dd", d/day)
		d %= day
	}
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second} {
		if d >= unit {
			text += fmt.Sprintf("%d%c", d/unit, "hms"[i])
			d %= unit
		}
	}
	return cmp.Or(text, "0s")
}
