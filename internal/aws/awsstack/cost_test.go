package awsstack

import (
	"strings"
	"testing"
)

// docs/relay/aws-cost.md has these figures.
func TestWhatAFloodCosts(t *testing.T) {
	large := map[string]string{"throttle-rate": "500", "throttle-burst": "1000"}
	largeBraked := map[string]string{"throttle-rate": "500", "throttle-burst": "1000", "brake": "true"}
	for _, c := range []struct {
		chosen        map[string]string
		worst, advice string
	}{
		{nil, "could cost 1580 USD", "costs 0.07 USD a month, and holds a flood to about 28 USD"},
		{map[string]string{"brake": "true"}, "about 28 USD a month, instead of 1580", ""},
		{large, "could cost 33110 USD", "costs 0.66 USD a month"},
		{largeBraked, "about 182 USD a month", ""},
	} {
		v, err := Parse(c.chosen)
		if err != nil {
			t.Fatal(err)
		}
		if got := WorstCase(v); !strings.Contains(got, c.worst) {
			t.Errorf("WorstCase(%v) = %q, want it to contain %q", c.chosen, got, c.worst)
		}
		if got := BrakeAdvice(v); !strings.Contains(got, c.advice) || (got == "") != (c.advice == "") {
			t.Errorf("BrakeAdvice(%v) = %q, want %q", c.chosen, got, c.advice)
		}
	}
}
