package costrun

import (
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"blindpost/shared/proof/cost"
)

var write = flag.String("write", "", "write the counts of this run to a file")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The counts that package cost keeps are what a day takes. If this fails because
// the relay takes more or less than before, `make cost-keep` keeps the new counts.
func TestCounts(t *testing.T) {
	idle := Day(t, 0, maxAge)
	one := Day(t, 1, maxAge)
	prompts := promptsDay(t).Minus(idle)
	checkIns := checkInsDay(t).Minus(idle)
	got := cost.Counts{
		Date: time.Now().UTC().Format(time.DateOnly), Day: day(), Assumed: assumed(),
		Idle: idle, Household: one.Minus(idle), Prompts: &prompts, CheckIns: &checkIns,
	}
	if t.Failed() {
		return
	}
	if *write != "" {
		data, err := json.MarshalIndent(got, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(*write, append(data, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	kept, err := cost.Embedded()
	if err != nil {
		t.Fatal(err)
	}
	checkEndpoints(t, &kept.Household, 1)
	checkEndpoints(t, &got.Household, 1)
	for _, d := range cost.Drift(kept, got, 0.1, 5) {
		t.Errorf("kept and counted now: %s", d)
	}
}

// checkEndpoints judges the requests for endpoints of SNS, and takes them out of a comparison.
// Each process asks once for each phone, and chance decides whether one process or two get the
// pushes before a session.
func checkEndpoints(t *testing.T, u *cost.Use, households float64) {
	t.Helper()
	if n, most := u.Push.Requests, households*2*phones*sessions; n == 0 || n > most {
		t.Errorf("%v requests for endpoints, want 1 to %v", n, most)
	}
	u.Push.Requests = 0
}

// What two households take is what one takes, twice, but for starting processes:
// those are shared. So a bill for many households is too high rather than too low.
func TestHouseholdsAddUp(t *testing.T) {
	idle := Day(t, 0, maxAge)
	one := Day(t, 1, maxAge).Minus(idle)
	two := Day(t, 2, maxAge).Minus(idle)
	checkEndpoints(t, &one, 1)
	checkEndpoints(t, &two, 2)
	for name, f := range one.Functions {
		g := two.Functions[name]
		processes, took := 2*f.Cold, 2.1*f.Milliseconds
		if name == "sweeper" {
			// It only looks. Which looks find a phone connected depends on the second of the half
			// hour that a group has.
			took += 2 * phones * sessions * float64((postTime + readTime).Milliseconds())
		}
		if g.Cold > processes || g.Milliseconds > took {
			t.Errorf("%s takes %v for one and %v for two", name, f, g)
		}
		f.Cold, f.Milliseconds = 0, 0
		g.Cold, g.Milliseconds = 0, 0
		one.Functions[name], two.Functions[name] = f, g
	}
	// What is stored when the day ends depends on which second of the half hour a group has.
	one.Table.Bytes, two.Table.Bytes = 0, 0
	for _, d := range cost.Drift(cost.Counts{Household: two}, cost.Counts{Household: one.Plus(one)}, 0.1, 10) {
		t.Errorf("two, and one twice: %s", d)
	}
}

// A connection that API Gateway ends more often costs more: were it to end those that
// only ping for ten minutes, an agent would connect 144 times a day.
func TestReconnects(t *testing.T) {
	few, many := Day(t, 1, maxAge), Day(t, 1, 10*time.Minute)
	if d := many.API.Connects - few.API.Connects; d < 120 {
		t.Errorf("only %.0f connects more", d)
	}
	prices, err := cost.ListPrices()
	if err != nil {
		t.Fatal(err)
	}
	var usd [2]float64
	for i, u := range []cost.Use{few, many} {
		b, err := cost.NewBill(cost.Counts{Household: u}, prices, 1)
		if err != nil {
			t.Fatal(err)
		}
		usd[i] = b.Total
	}
	// What it costs stands in docs/aws-cost.md.
	if d := usd[1] - usd[0]; d < 0.01 || d > 0.15 {
		t.Errorf("that costs %.3f USD a month", d)
	} else {
		t.Logf("144 connects a day instead of 12 cost %.3f USD a month more", d)
	}
}
