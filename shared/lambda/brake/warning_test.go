package brake_test

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/flood"
)

// spend uses a part of the allowance evenly within an hour, and then waits another hour for the count.
func (a *account) spend(part float64) {
	a.t.Helper()
	perHour := float64(3600 * personal.Rate)
	a.passOf(time.Hour, part*allowance/flood.Traffic{Connects: perHour, Messages: perHour}.USD(), 0)
	a.pass(time.Hour, 0)
}

func (a *account) wantWarnings(n int) {
	a.t.Helper()
	a.want(false)
	if len(a.warnings) != n || len(a.mails) != 0 {
		a.t.Fatalf("%s: got the warnings %q and the mails %q, want %d warnings", a.now, a.warnings, a.mails, n)
	}
}

// The spending brake mails a warning at 80 % of the daily allowance. It does so once a day, even after a restart or a
// release.
func TestWarnsOnceADay(t *testing.T) {
	a := newAccount(t)
	a.spend(0.79)
	a.wantWarnings(0)
	a.spend(0.02)
	a.wantWarnings(1)
	if !strings.Contains(a.warnings[0], "80 % of its daily allowance of 0.65 USD") {
		t.Errorf("the warning is %q, want it to name 80 %% of 0.65 USD", a.warnings[0])
	}

	a.brake = a.newProcess(true, allowance)
	if err := a.brake.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.spend(0.9)
	a.pass(20*time.Hour, 0) // yesterday's count is no reason to warn
	a.wantWarnings(1)
	a.spend(0.9)
	a.wantWarnings(2)
}

func TestWarningIsRepeatedUntilItIsSent(t *testing.T) {
	a := newAccount(t)
	a.spend(0.79)
	a.down["mail"] = true
	for range 60 {
		a.minuteOf(0.02, 0)
	}
	a.down["mail"] = false
	a.pass(2*time.Minute, 0)
	a.wantWarnings(1)
}
