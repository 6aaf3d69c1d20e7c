package inbox_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
)

// When a phone is replaced, its alarms are set again ("carried over") for the new phone. In the table each letter is a
// phone: "a" to "c" were paired before the alarm was set, and the others afterwards, in order. A capital letter lacks
// the feature "alarms". copies are the phones for which the relay still holds the alarm, and want is empty if nothing
// must change.
func TestWhichPhonesAnAlarmIsCarriedTo(t *testing.T) {
	heard := time.Unix(1e9, 0)
	keys := func(letters string) (all []inbox.Key) {
		for _, letter := range []byte(strings.ToLower(letters)) {
			all = append(all, inbox.Key{letter})
		}
		return all
	}
	prefixes := func(letters string) (all []inbox.KeyPrefix) {
		for _, key := range keys(letters) {
			all = append(all, inbox.PrefixOf(key))
		}
		return all
	}
	for name, tt := range map[string]struct {
		setFor, leftOut string // an alarm of v0.4.0 has neither
		chosen, rung    bool
		copies, paired  string
		want            string
	}{
		"a phone is added":                 {setFor: "a", copies: "a", paired: "ax"},
		"one of two is removed":            {setFor: "ab", copies: "a", paired: "a"},
		"one of two is replaced":           {setFor: "ab", copies: "a", paired: "ax", want: "ax"},
		"the relay still has the old copy": {setFor: "a", copies: "a", paired: "x", want: "x"},
		"two follow one":                   {setFor: "a", paired: "xy", want: "xy"},
		"the successor has no features":    {setFor: "a", paired: "X"},
		"an app was updated":               {setFor: "a", leftOut: "b", paired: "b", want: "b"},
		"a phone has paired again":         {setFor: "ab", copies: "b", paired: "ab", want: "ab"},
		"rung, and one phone is left":      {setFor: "ab", rung: true, paired: "ax"},
		"rung, and none is left":           {setFor: "ab", rung: true, paired: "x", want: "x"},

		"chosen, and removed":            {setFor: "a", leftOut: "b", chosen: true, paired: "b"},
		"chosen, and replaced":           {setFor: "a", leftOut: "b", chosen: true, paired: "bxy", want: "y"},
		"chosen, before the features":    {setFor: "a", leftOut: "b", chosen: true, paired: "bxY"},
		"chosen, and another is changed": {setFor: "a", leftOut: "b", chosen: true, copies: "a", paired: "ax"},

		"v0.4.0, unchanged":             {copies: "a", paired: "ab"},
		"v0.4.0, replaced":              {paired: "bx", want: "x"},
		"v0.4.0, before the features":   {paired: "bX"},
		"v0.4.0, one of two replaced":   {copies: "a", paired: "ax", want: "ax"},
		"v0.4.0, paired again":          {paired: "a", want: "a"},
		"v0.4.0, rung with one left":    {rung: true, paired: "ax"},
		"v0.4.0, rung with no one left": {rung: true, paired: "x", want: "x"},
	} {
		var phones []inbox.AlarmPhone
		for i, key := range keys(tt.paired) {
			pairedAt := heard.Add(time.Duration(int(key[0])-'d') * time.Second)
			phones = append(phones, inbox.AlarmPhone{Key: key, PairedAt: pairedAt, ShowsAlarms: key[0] == tt.paired[i]})
		}
		a := inbox.Alarm{Name: "nas", Within: time.Hour, LastHeard: heard, SetAt: heard, Rung: tt.rung, Phones: keys(tt.copies)}
		a.Audience = inbox.Audience{Phones: prefixes(tt.setFor), LeftOut: prefixes(tt.leftOut), Chosen: tt.chosen}
		a.RequestedRepeat = 5 * time.Minute
		now := heard.Add(20 * time.Minute)
		next, needed := a.CarriedOver(phones, now)
		if needed != (tt.want != "") || !slices.Equal(next.Phones, keys(tt.want)) {
			t.Errorf("%s: it is carried to %d phones, want %q", name, len(next.Phones), tt.want)
		}
		if !needed {
			continue
		}
		if next.Delay != 40*time.Minute || next.Age != 20*time.Minute || !next.At.Equal(heard) {
			t.Errorf("%s: it has the delay %v at the age of %v, want 40m and 20m", name, next.Delay, next.Age)
		}
		if next.Repeat != a.RequestedRepeat || !slices.Equal(next.RingOnce, next.Phones) { // none has the feature
			t.Errorf("%s: it repeats every %v, except on %d phones, want the requested interval, with all phones excepted", name, next.Repeat, len(next.RingOnce))
		}
		a.Phones = next.Phones
		a.Audience = next.Audience
		a.Rung = false
		if _, again := a.CarriedOver(phones, now); again {
			t.Errorf("%s: it is carried over twice", name)
		}
	}
}

// The list shows an alarm as waiting and without phones between the delivery of its last copy and its end.
func TestAnAlarmThatIsBeingDeliveredIsWatching(t *testing.T) {
	a := inbox.Alarm{SetAt: time.UnixMilli(7), Silence: inbox.Silence{ID: 7}}
	if !a.IsWatching() {
		t.Error("IsWatching() = false for an alarm that is being delivered, want true")
	}
	a.Silence.ID = 6 // of an earlier check-in
	if a.IsWatching() {
		t.Error("an alarm that has lost its phones counts as watching")
	}
}
