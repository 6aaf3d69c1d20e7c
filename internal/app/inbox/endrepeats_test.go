package inbox_test

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
)

// A repeating notification stops when the same phone is sent a later one with its Replace key or RepeatGroup, even after
// a restart. want is the number that still repeat.
func TestALaterNotificationEndsTheRepeatsOfItsKey(t *testing.T) {
	for name, tt := range map[string]struct {
		replace, group, body string
		otherPhone           bool
		want                 int
	}{
		"a replacement":             {replace: "disk"},
		"a long text is replaced":   {replace: "disk", body: strings.Repeat("long", 2000)},
		"the same group":            {group: "disk"},
		"no key":                    {want: 1},
		"replaced on another phone": {replace: "disk", otherPhone: true, want: 1},
	} {
		// Without a pause, both wait in the outbox together.
		for _, pause := range []time.Duration{0, 90 * time.Second} {
			w, d := lockedPhone(t)
			other := w.addNotesPhone()
			o := inbox.Options{Repeat: time.Minute, RepeatGroup: tt.group, Phones: []inbox.Key{d.key}}
			w.queue(inbox.Notification{Body: tt.body, Replace: tt.replace}, o)
			w.run(pause)
			w.kill(0)
			o.Repeat = 0
			if tt.otherPhone {
				o.Phones = []inbox.Key{other.key}
			}
			w.queue(inbox.Notification{Replace: tt.replace, Priority: inbox.PriorityHigh}, o)
			w.run(time.Minute)
			if got := w.m.Outbox(w.now).Repeating; got != tt.want {
				t.Errorf("%s after %v: %d repeat, want %d", name, pause, got, tt.want)
			}
		}
	}
}

// The urgent "Firing" must not overtake the queued "Resolved" of its group, which would then end its repeats.
func TestAProblemThatComesBackRepeatsAlthoughItsEndWaitsInTheOutbox(t *testing.T) {
	w, _ := lockedPhone(t)
	w.queue(routine, inbox.Options{})
	w.queue(inbox.Notification{Title: "Resolved"}, inbox.Options{RepeatGroup: "disk"})
	w.queue(inbox.Notification{Title: "Firing", Priority: inbox.PriorityHigh}, inbox.Options{RepeatGroup: "disk", Repeat: time.Minute})
	w.run(time.Minute)
	if got := w.m.Outbox(w.now).Repeating; got != 1 {
		t.Errorf("Outbox().Repeating = %d, want 1", got)
	}
}

func TestEndRepeatsAlsoReachesTheOutbox(t *testing.T) {
	for _, pause := range []time.Duration{0, 30 * time.Second} {
		w, d := lockedPhone(t)
		w.queue(routine, inbox.Options{RepeatGroup: "backup", Repeat: time.Minute})
		w.run(pause)
		w.m.EndRepeats("backup")
		w.run(5 * time.Minute)
		if d.pushes != 1 {
			t.Errorf("after %v: %d pushes, want 1", pause, d.pushes)
		}
	}
}
