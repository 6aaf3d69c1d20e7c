package brake_test

import (
	"context"
	"errors"
	"testing"
	"time"
)

func (a *account) tell(_ context.Context, since, until time.Time) error {
	a.told = append(a.told, [2]time.Time{since, until})
	if a.down["tell"] {
		return errDown
	}
	return nil
}

func TestThePhonesAreToldOncePerEngagement(t *testing.T) {
	a := newAccount(t)
	a.pass(time.Hour, 1)
	a.brake = a.newProcess(true, allowance)
	a.pass(time.Hour, 1)
	if len(a.told) != 1 || !a.told[0][1].Equal(midnight.Add(day)) {
		t.Fatalf("the phones were told %v, want once, with the next midnight as the end", a.told)
	}
	if err := a.brake.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.pass(time.Hour, 1)
	if len(a.told) != 2 || a.told[1][0].Equal(a.told[0][0]) {
		t.Errorf("after a release and another flood the phones were told %v, want a second time with a new beginning", a.told)
	}
}

func TestThePhonesAreNotToldOfAClosedWebApp(t *testing.T) {
	a := newAccount(t)
	a.passOf(12*time.Hour, 0, 1)
	if !a.state().AppClosed || len(a.told) > 0 {
		t.Errorf("the state is %q, and the phones were told %v; want only the web app closed, and nobody told", a.state(), a.told)
	}
}

func TestAFailureToTellThePhonesIsRepeated(t *testing.T) {
	a := newAccount(t)
	a.down["tell"] = true
	var err error
	for i := 0; i < 60 && err == nil; i++ {
		err = a.minute(1)
	}
	if !errors.Is(err, errDown) || !a.brake.Closed() || len(a.mails) != 1 {
		t.Fatalf("Run = %v, with %d mails; want the failure, a closed relay and its mail", err, len(a.mails))
	}
	a.down["tell"] = false
	a.pass(time.Hour, 1)
	if len(a.told) != 2 || !a.told[0][0].Equal(a.told[1][0]) {
		t.Errorf("the phones were told %v, want two attempts with one beginning", a.told)
	}
}
