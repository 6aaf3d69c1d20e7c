package inbox

import (
	"slices"
	"time"
)

// An alarm rings the phones unless a check-in renews it in time. The relay can repeat the alarm's push until the
// phone's app is opened. If the relay or the app is too old for that, the alarm rings once, and this file makes the
// warning. Check-ins often run from cron, which mails any output, so a warning is not repeated at the next check-in.

// featureAlarmRepeats is the capability that an app announces if it rings for every repeated push of an alarm.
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

// phonesWithoutRepeats returns the recipients whose app is too old for repeats. It returns nil if repeat is 0.
func phonesWithoutRepeats(phones []AlarmPhone, recipients []Key, repeat time.Duration) (keys []Key) {
	for _, p := range phones {
		if repeat > 0 && !p.RepeatsAlarms && slices.Contains(recipients, p.Key) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// newlyWithoutRepeats returns the chosen phones that get no repeats, except those that already got none at the previous
// check-in.
func (c phoneChoice) newlyWithoutRepeats(previous Audience) []Key {
	return withoutPrefixes(c.ringOnce, previous.RingOnce)
}

// repeatWarnings returns the new reasons why an alarm does not repeat. previous and current are the alarm as the relay
// had it before and after this check-in.
func (c phoneChoice) repeatWarnings(previous, current Alarm) (warnings []Warning) {
	phones := c.newlyWithoutRepeats(previous.Audience)
	switch {
	case current.relayIgnoredRepeat() && previous.relayIgnoredRepeat():
		return nil
	case current.relayIgnoredRepeat(): // the relay hosts the web app, so upgrading the relay fixes both
		return []Warning{{Problem: RelayCannotRepeat}}
	case previous.relayIgnoredRepeat(): // the relay was upgraded, and the earlier warning listed no phones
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
