package brake_test

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/flood"
)

// When requests for the web app use half of the daily allowance, the spending brake must close only the app's API and
// leave the relay open. a.passOf(d, relay, app) simulates d of traffic, at those fractions of the two throttles.

// household is the share of the relay's throttle that counts as 9 cents a day.
const household = 0.002

func (a *account) wantAppClosed() {
	a.t.Helper()
	if a.set["app/$default"] != (throttle{}) || a.set["relay/prod"] != usual["relay/prod"] {
		a.t.Fatalf("%s: the throttles are %v, want the app closed and the relay open", a.now, a.set)
	}
	if state := a.state(); !state.AppClosed || state.Engaged || state.Failure != "" {
		a.t.Fatalf("%s: the state is %q, want only the app closed, and no failure", a.now, state)
	}
	if a.brake.Closed() {
		a.t.Fatal("the alarms are suspended, although computers can check in")
	}
}

func appClosed(t *testing.T) *account {
	a := newAccount(t)
	a.passOf(2*time.Hour, 0, 1)
	a.wantAppClosed()
	return a
}

func TestFloodOfTheAppLeavesTheRelayOpen(t *testing.T) {
	for name, refused := range map[string]float64{"the metric counts what passes": 0, "it counts refusals too": 60_000} {
		t.Run(name, func(t *testing.T) {
			a := newAccount(t)
			a.refused = refused
			a.passOf(day-time.Minute, household, 1)
			a.wantAppClosed()
			if len(a.mails) != 1 || !strings.Contains(a.mails[0], "paired phones keep working") {
				t.Errorf("the mails are %q, want one saying that paired phones keep working", a.mails)
			}
			if a.usd > allowance {
				t.Errorf("the day has cost %.2f USD, want at most %.2f", a.usd, allowance)
			}
			a.refused = 0
			a.pass(time.Minute, 0)
			a.want(false)
			a.pass(time.Hour, household)
			a.want(false)
		})
	}
}

func TestAppCostsNoMoreThanIsCounted(t *testing.T) {
	for _, allowance := range []float64{0.3, 0.65, 5} {
		a := newAccount(t)
		a.brake = a.newProcess(true, allowance)
		a.passOf(day-time.Minute, 0, 1)
		a.wantAppClosed()
		if a.usd < allowance/2 || a.usd > flood.AppMost(allowance) {
			t.Errorf("of %.2f USD the app has cost %.3f, want half and at most %.3f", allowance, a.usd, flood.AppMost(allowance))
		}
	}
}

func TestAllowanceBoundsTheSum(t *testing.T) {
	a := appClosed(t)
	for !a.state().Engaged && a.now.Before(midnight.Add(day/2)) {
		a.pass(time.Minute, 0.05)
	}
	a.want(true)
	if a.usd < allowance || a.usd > 1.05*allowance {
		t.Errorf("the relay is closed at %.2f USD, want at most 5%% above %.2f", a.usd, allowance)
	}
	if !a.brake.Closed() || len(a.mails) != 2 {
		t.Errorf("the alarms are suspended: %v, and the mails are %q, want true and two mails", a.brake.Closed(), a.mails)
	}
}

func TestClosedAppOpensAgain(t *testing.T) {
	for name, change := range map[string]func(*account){
		"brake off":        func(a *account) { a.brake = a.newProcess(false, allowance) },
		"higher allowance": func(a *account) { a.brake = a.newProcess(true, 2*allowance) },
		"release": func(a *account) {
			if err := a.newProcess(true, allowance).Release(a.t.Context()); err != nil {
				a.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := appClosed(t)
			change(a)
			a.pass(time.Minute, 0)
			a.want(false)
			a.pass(2*time.Hour, 0)
			a.want(false)
		})
	}
}

func TestDeploymentDoesNotOpenTheApp(t *testing.T) {
	a := appClosed(t)
	a.resetStages()
	a.brake = a.newProcess(true, allowance)
	a.pass(time.Minute, 0)
	a.wantAppClosed()
}
