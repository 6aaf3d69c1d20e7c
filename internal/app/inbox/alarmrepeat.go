package inbox

import (
	"errors"
	"slices"
	"time"
)

// An alarm rings the phones unless a check-in renews it in time. The relay can repeat the alarm's push until the
// phone's app is opened. If the app is too old for that, the alarm rings once, and this file makes the
// warning. Check-ins often run from cron, which mails any output, so a warning is not repeated at the next check-in.

// featureAlarmRepeats is the capability that an app announces if it rings for every repeated push of an alarm.
const featureAlarmRepeats = "alarms.repeat"

// MinAlarmRepeat is the shortest CheckIn.Repeat, because the relay looks for alarms once a minute. The longest is [MaxRepeat].
const MinAlarmRepeat = time.Minute

// AlarmRingsOnce says that an alarm is set, but does not repeat on one phone, because its app is too old.
const AlarmRingsOnce Problem = "alarm_rings_once"

// errRepeatIgnored is the error of a check-in whose Repeat the relay has not returned.
var errRepeatIgnored = errors.New("the alarm is set, but the relay is too old to repeat it: upgrade the relay, or leave out --repeat")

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

// allRingOnce reports whether the apps of all the alarm's phones were too old for repeats.
func (a Audience) allRingOnce() bool {
	return len(a.RingOnce) > 0 && slices.Equal(a.RingOnce, a.Phones)
}
