package brake_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/flood"
)

const leakNote = "default throttle is 0 too"

// justEngaged floods an account until the sweep that engages the brake.
func justEngaged(t *testing.T, zeroIsNone bool) *account {
	a := newAccount(t)
	a.zeroIsNone = zeroIsNone
	for range 60 {
		if a.pass(time.Minute, 1); a.state().Engaged {
			break
		}
	}
	a.wantDefaultClosed(false)
	return a
}

// wantDefaultClosed checks that the brake is engaged, and whether it has zeroed the default throttle.
func (a *account) wantDefaultClosed(closed bool) {
	a.t.Helper()
	state := a.want(true)
	if (a.calls == throttle{}) != closed || strings.Contains(state.String(), leakNote) != closed {
		a.t.Fatalf("%s: the default throttle is %v, and the state %q, want it closed: %t", a.now, a.calls, state, closed)
	}
}

func TestLeakClosesTheDefaultUntilMidnight(t *testing.T) {
	a := justEngaged(t, true)
	a.pass(4*time.Minute, 1)
	a.wantDefaultClosed(false)
	a.pass(3*time.Minute, 1) // the metrics are as late as they may be
	a.wantDefaultClosed(true)

	reads, updates := a.reads, a.updates
	a.brake = a.newProcess(true, allowance)
	a.pass(time.Hour, 1)
	if a.wantDefaultClosed(true); a.reads != reads || a.updates != updates {
		t.Errorf("%d more reads of metrics and %d more changes, want none", a.reads-reads, a.updates-updates)
	}
	a.resetStages()
	a.pass(time.Minute, 1)
	a.wantDefaultClosed(true)

	a.pass(midnight.Add(day).Sub(a.now), 0)
	a.want(false)
	a.zeroIsNone = false
	a.pass(time.Hour, 1)
	a.wantDefaultClosed(false)
}

func TestReleaseForgetsTheLeak(t *testing.T) {
	a := justEngaged(t, true)
	a.pass(time.Hour, 1)
	if err := a.newProcess(true, allowance).Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.want(false)
	a.zeroIsNone = false
	a.pass(time.Hour, 1)
	a.wantDefaultClosed(false)
}

func TestOwnPostsAreNoLeak(t *testing.T) {
	a := justEngaged(t, false)
	a.refused = 1e4 // by the web app's API, whose default is closed already
	a.posts = 2400  // the relay closes the flood's connections
	a.pass(2*time.Minute, 1)
	a.posts = 4 // the others end within API Gateway's two hours
	a.pass(2*time.Hour, 1)
	a.posts = 0
	a.pass(12*time.Hour, 1)
	a.wantDefaultClosed(false)
}

func TestLateAndSlowLeaksAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		pause, within time.Duration
		share         float64
	}{
		"a flood that pauses": {6 * time.Hour, 6 * time.Minute, 1},
		"a trickle":           {0, 5 * time.Hour, 0.001},
	} {
		t.Run(name, func(t *testing.T) {
			a := justEngaged(t, true)
			a.pass(c.pause, 0)
			a.wantDefaultClosed(false)
			a.pass(c.within, c.share)
			a.wantDefaultClosed(true)
		})
	}
}

func TestLeakCostsLittle(t *testing.T) {
	a := justEngaged(t, true)
	a.usd = 0
	a.pass(12*time.Hour, 1)
	if most := 10 * (flood.Traffic{Connects: 1200, Messages: 1200}).USD(); a.usd > most {
		t.Errorf("the leak has cost %.2f USD, want at most the %.2f of ten minutes at the routes' throttle", a.usd, most)
	}
}

func TestFailedCheckForALeakIsShownAndRetried(t *testing.T) {
	a := justEngaged(t, true)
	a.pass(4*time.Minute, 1)
	a.down["metrics"] = true
	a.resetStages()
	for range 3 {
		if err := a.minute(1); !errors.Is(err, errDown) || a.state().Failure == "" || a.set["relay/prod"].rate != 0 {
			t.Fatalf("Run = %v, with the state %q and the throttles %v, want the failure and closed routes", err, a.state(), a.set)
		}
	}
	a.down["metrics"] = false
	a.pass(time.Minute, 1)
	a.wantDefaultClosed(true)
}
