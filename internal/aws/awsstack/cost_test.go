package awsstack

import (
	"strings"
	"testing"
)

// docs/relay/aws-cost.md has these figures.
func TestWhatAFloodCosts(t *testing.T) {
	for want, chosen := range map[string]map[string]string{
		"about 28 USD a month, instead of 1590": nil,
		"could cost 1590 USD":                   {"brake": "false"},
		"could cost 33130 USD":                  {"throttle-rate": "500", "throttle-burst": "1000", "brake": "false"},
		"about 182 USD a month":                 {"throttle-rate": "500", "throttle-burst": "1000"},
	} {
		v, err := Parse(chosen)
		if err != nil {
			t.Fatal(err)
		}
		if got := WorstCase(v); !strings.Contains(got, want) {
			t.Errorf("WorstCase(%v) = %q, want it to contain %q", chosen, got, want)
		}
	}
}
