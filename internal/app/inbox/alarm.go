package inbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// An alarm is a dead man's switch. Each check-in leaves an encrypted message at the relay, which delivers it to the
// phones unless another check-in replaces it in time. The alarm has then "rung", and the time without check-ins is a
// "silence". The next check-in tells the phones that the watched job is back.

// The bounds of an alarm's delay, which are also the relay's.
const (
	MinWithin = time.Minute
	MaxWithin = 35 * 24 * time.Hour
)

// MaxAlarmPhones is the relay's limit of phones for one alarm.
const MaxAlarmPhones = 16

const (
	featureAlarms = "alarms"
	// featureWait is how long a phone whose app is open may take to name its features after the computer has connected.
	featureWait = 3 * time.Second
)

// Errors of the calls about alarms.
var (
	ErrRelayLacksAlarms = errors.New("the relay is of an older version, which does not support alarms: upgrade it")
	// ErrPhoneLacksAlarms is in a [PhoneError].
	ErrPhoneLacksAlarms = errors.New("its app cannot show alarms")
	ErrNoAlarm          = errors.New("alarm not found")
	ErrTooManyPhones    = fmt.Errorf("an alarm can ring at most %d phones", MaxAlarmPhones)
	// ErrTooFast is the error of an [AlarmTransport] whose command has met the relay's rate limit.
	ErrTooFast = errors.New("the relay's rate limit was reached")
)

// NotToldBack says that an alarm had rung, and that the phones may not have been told that the silence is over.
const NotToldBack Problem = "not_told_back"

// NotToldCancelled says that a cancelled alarm had rung, and that the phones may still show it.
const NotToldCancelled Problem = "not_told_cancelled"

// CannotShowAlarms says that an alarm was set without a phone, because its app cannot show it.
const CannotShowAlarms Problem = "cannot_show_alarms"

// CheckIn says that something is alive, and what the phones show unless it says so again in time.
type CheckIn struct {
	// Name identifies the alarm among those of this computer.
	Name   string
	Within time.Duration
	Text   string `json:",omitempty"`
	Source string `json:",omitempty"`
	// Repeat, unless it is zero, is the interval at which the relay rings a phone again until its app is opened.
	Repeat time.Duration `json:",omitempty"`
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
	// Repeat is the interval at which the relay repeats the alarm, and 0 if it rings once.
	Repeat time.Duration `json:",omitempty"`
	// Rung says that the delay has passed since then. Until it has, Phones are those that will ring.
	Rung   bool
	Phones []Key
	// Silence is set from when the alarm has rung until the phones are told that it is back.
	Silence Silence
	// Missed is set in a list for an alarm that has rung, if it has reached nobody.
	Missed Miss `json:",omitempty"`
	// IsNew says that the check-in whose result this is has found no alarm of that name.
	IsNew bool `json:",omitempty"`

	// Audience is empty for an alarm that v0.4.0 has set.
	Audience Audience `json:"-"`
	// RequestedRepeat is the Repeat of the check-in. It differs from Repeat if the relay was too old to repeat alarms.
	RequestedRepeat time.Duration `json:"-"`
	// Age is as in [NewAlarm].
	Age time.Duration `json:"-"`
	// SetAt and Due are by the relay's clock.
	SetAt, Due time.Time `json:"-"`
}

// IsWatching reports whether an alarm has rung or will ring, so that the start of a job must leave it alone.
func (a Alarm) IsWatching() bool { return a.hasFired() || len(a.Phones) > 0 }

// hasFired reports whether the alarm has gone off. Unlike Rung, it is already true while the relay is still delivering
// the alarm to the phones, which a full mailbox or a crash can delay.
func (a Alarm) hasFired() bool { return a.Rung || a.wentSilent(a.Silence) }

// wentSilent reports whether a silence has followed this alarm's check-in, and not an earlier one.
func (a Alarm) wentSilent(s Silence) bool { return s.ID != 0 && s.ID == uint64(a.SetAt.UnixMilli()) }

// Silence is a time without check-ins that was too long.
type Silence struct {
	// ID is the relay's name for it, which is the SetAt of its alarm in milliseconds. It is 0 if there was none.
	ID     uint64
	Length time.Duration
}

// NewAlarm is what an [AlarmTransport] encrypts and leaves at the relay.
type NewAlarm struct {
	CheckIn
	Delay    time.Duration
	Phones   []Key
	Audience Audience
	// RingOnce are those of the Phones that get no repeats, because their app would show them silently.
	RingOnce []Key
	// Age is the time since the check-in if the alarm is being set again for replacement phones, and otherwise 0.
	Age time.Duration
	// Ended is the Silence.ID of which the phones have been told that it is over.
	Ended uint64

	// unlessWatching leaves an existing alarm unchanged if it has rung or will ring.
	unlessWatching bool
}

// Body returns the body of the "alarm" payload, which a phone receives when the alarm rings.
func (a NewAlarm) Body() any {
	n := Notification{Title: "Silent: " + strings.TrimSpace(a.Name), Body: a.Text, Source: a.Source, Priority: PriorityHigh}
	return alarmBody{Notification: n, Name: a.Name, WithinMs: a.Within.Milliseconds(), Remind: a.Repeat > 0}
}

// AlarmTransport is a [Transport] that can keep alarms at the relay. Its errors include [ErrRelayLacksAlarms] and
// [ErrTooFast].
type AlarmTransport interface {
	// SetAlarm replaces an alarm. The report has the phones for which the relay has kept a copy.
	SetAlarm(ctx context.Context, a NewAlarm) (Alarm, Report, error)
	CancelAlarm(ctx context.Context, name string) error
	Alarms(ctx context.Context) ([]Alarm, error)
	PairedAt(phone Key) time.Time
}

// alarmBody is the payload that docs/spec/cards.md specifies.
type alarmBody struct {
	Notification
	Name     string `json:"alarm"`
	WithinMs int64  `json:"within_ms"`
	Remind   bool   `json:"remind,omitempty"`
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
