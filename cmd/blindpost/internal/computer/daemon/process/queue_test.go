package process

import (
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// A process that a service keeps alive must tell a job of a lost phone too, but not slow down a burst or an outage.
func TestWhichCallersAwaitTheOutlook(t *testing.T) {
	now := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name     string
		previous *time.Time
		relay    ipc.Reachability
		want     bool
	}{
		{"the first", nil, ipc.RelayBeingDialed, true},
		{"a minute later", new(now.Add(-time.Minute)), ipc.RelayReached, false},
		{"a day later", new(now.Add(-24 * time.Hour)), ipc.RelayReached, true},
		{"a day later, in an outage", new(now.Add(-24 * time.Hour)), ipc.RelayUnreachable, false},
	} {
		if got := mustAwaitOutlook(test.previous, now, test.relay); got != test.want {
			t.Errorf("%s: mustAwaitOutlook = %v, want %v", test.name, got, test.want)
		}
	}
}
