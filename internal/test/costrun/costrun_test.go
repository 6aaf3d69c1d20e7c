package costrun

import (
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/shortform"
)

// A household is one computer with two phones. Day simulates 24 hours of households, and counts what AWS would charge
// for.

var write = flag.String("write", "", "write the counts of this run to a file")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The counts stored in package cost must match a new run. If the relay's usage has changed on
// purpose, `make cost COUNTS=internal/aws/cost/counts.json` stores the new counts.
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
		t.Errorf("the stored and the new count differ: %s", d)
	}
}

// checkEndpoints checks the number of requests for SNS endpoints, and zeroes it for later
// comparisons. Each process asks once for each phone, and chance decides whether one process or two
// get the pushes before a session.
func checkEndpoints(t *testing.T, u *cost.Use, households float64) {
	t.Helper()
	if n, most := u.Push.Requests, households*2*phones*sessions; n == 0 || n > most {
		t.Errorf("%v requests for endpoints, want 1 to %v", n, most)
	}
	u.Push.Requests = 0
}

// Two households use twice as much as one, except for cold starts, which they share. So a bill for
// many households errs on the high side.
func TestHouseholdsAddUp(t *testing.T) {
	shortform.Skip(t)
	idle := Day(t, 0, maxAge)
	one := Day(t, 1, maxAge).Minus(idle)
	two := Day(t, 2, maxAge).Minus(idle)
	checkEndpoints(t, &one, 1)
	checkEndpoints(t, &two, 2)
	for name, f := range one.Functions {
		g := two.Functions[name]
		processes := 2 * f.Cold
		took := 2.1 * f.Milliseconds
		if name == "sweeper" {
			// The sweeper checks each group at its own offset in the half hour, which decides how
			// often it finds a phone connected.
			took += 2 * phones * sessions * float64((postTime + readTime).Milliseconds())
		}
		if g.Cold > processes || g.Milliseconds > took {
			t.Errorf("%s uses %v for one household and %v for two, want at most about double", name, f, g)
		}
		f.Cold = 0
		f.Milliseconds = 0
		g.Cold = 0
		g.Milliseconds = 0
		one.Functions[name] = f
		two.Functions[name] = g
	}
	// The bytes stored at the end of the day also depend on that offset.
	one.Table.Bytes = 0
	two.Table.Bytes = 0
	for _, d := range cost.Drift(cost.Counts{Household: two}, cost.Counts{Household: one.Plus(one)}, 0.1, 10) {
		t.Errorf("two households differ from twice one household: %s", d)
	}
}

// Shorter connections cost more. If API Gateway ended connections that only ping after ten minutes,
// an agent would connect 144 times a day.
func TestReconnects(t *testing.T) {
	shortform.Skip(t)
	few, many := Day(t, 1, maxAge), Day(t, 1, 10*time.Minute)
	if d := many.API.Connects - few.API.Connects; d < 120 {
		t.Errorf("ten-minute connections add %.0f connects, want at least 120", d)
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
	// docs/relay/aws-cost.md has this figure.
	if d := usd[1] - usd[0]; d < 0.01 || d > 0.15 {
		t.Errorf("the reconnects cost %.3f USD a month, want 0.01 to 0.15", d)
	} else {
		t.Logf("144 connects a day instead of 12 cost %.3f USD a month more", d)
	}
}
