package daemon

import (
	"testing"
	"time"
)

// A process that a service keeps alive must tell a job of a lost phone too, but not slow down a burst or an outage.
func TestWhichCallersAwaitTheOutlook(t *testing.T) {
	now := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name     string
		previous *time.Time
		relay    reachability
		want     bool
	}{
		{"the first", nil, relayBeingDialed, true},
		{"a minute later", new(now.Add(-time.Minute)), relayReached, false},
		{"a day later", new(now.Add(-24 * time.Hour)), relayReached, true},
		{"a day later, in an outage", new(now.Add(-24 * time.Hour)), relayUnreachable, false},
	} {
		if got := mustAwaitOutlook(test.previous, now, test.relay); got != test.want {
			t.Errorf("%s: mustAwaitOutlook = %v, want %v", test.name, got, test.want)
		}
	}
}
