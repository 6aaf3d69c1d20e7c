package inbox

import (
	"slices"
	"time"
)

// The relay can repeat an alarm's push until the app is opened. If the relay or an app is too old for that, the alarm
// rings once. Only the first check-in (renewal of the alarm) that finds this warns of it, because cron mails any output.

// featureAlarmRepeats is named by a phone that rings for each push of an alarm, also while it shows the first.
const featureAlarmRepeats = "alarms.repeat"

// MinAlarmRepeat is the shortest CheckIn.Repeat, because the relay looks for alarms once a minute. The longest is [MaxRepeat].
const MinAlarmRepeat = time.Minute

// The warnings of a check-in whose alarm is set, but does not repeat.
const (
	// AlarmRingsOnce says that the app of one phone is too old.
	AlarmRingsOnce Problem = "alarm_rings_once"
	// RelayCannotRepeat says that the relay is too old.
	RelayCannotRepeat Problem = "relay_cannot_repeat"
)

// ringingOnce returns those of an alarm's recipients that must get no repeats. It is empty if the alarm does not repeat.
func ringingOnce(phones []AlarmPhone, recipients []Key, repeat time.Duration) (keys []Key) {
	for _, p := range phones {
		if repeat > 0 && !p.RepeatsAlarms && slices.Contains(recipients, p.Key) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// newlyRingingOnce returns the phones that get no repeats, without those of which the last check-in has warned.
func (c phoneChoice) newlyRingingOnce(last Audience) []Key {
	return withoutPrefixes(c.ringOnce, last.RingOnce)
}

// repeatWarnings says why the alarm that the relay has kept does not repeat, unless the last check-in has said so.
func (c phoneChoice) repeatWarnings(last, kept Alarm) (warnings []Warning) {
	phones := c.newlyRingingOnce(last.Audience)
	switch {
	case kept.relayIgnoredRepeat() && last.relayIgnoredRepeat():
		return nil
	case kept.relayIgnoredRepeat(): // an old relay also serves an old app, so the relay is the cause to name
		return []Warning{{Problem: RelayCannotRepeat}}
	case last.relayIgnoredRepeat(): // no phone has been named yet
		phones = c.ringOnce
	}
	for _, key := range phones {
		warnings = append(warnings, Warning{Problem: AlarmRingsOnce, Phone: key})
	}
	return warnings
}

func (a Alarm) relayIgnoredRepeat() bool { return a.RequestedRepeat > 0 && a.Repeat == 0 }

// allRingOnce reports whether the apps of all the alarm's phones were too old for repeats.
func (a Audience) allRingOnce() bool {
	return len(a.RingOnce) > 0 && slices.Equal(a.RingOnce, a.Phones)
}
