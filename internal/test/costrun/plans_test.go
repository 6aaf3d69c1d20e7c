//go:build grow

package costrun

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

// A plan is a file of recommended stack settings for a number of households, each a computer with its phones.

const (
	// mostHouseholds is the size of the largest plan, which has no alarms.
	mostHouseholds = 200_000
	// plannedShare is how much of a limit a plan may use at the peak.
	plannedShare = 0.8
)

// plans are the sizes for which infra/households has settings, with the quotas that docs/relay/aws-reference.md asks for.
var plans = []struct {
	households, functions int
	alarms                bool
	quotas                map[string]float64 // by limit
}{
	{households: 1000, functions: 1000, alarms: true},
	{households: mostHouseholds, functions: 3000, quotas: map[string]float64{
		"requests of API Gateway":  190_000,
		"new connections":          1000,
		"sends to the FIFO queue":  mostFIFOSends,
		"read units of the table":  120_000,
		"write units of the table": 55_000,
		"pushes by SNS":            3500,
	}},
}

func accountWithJobsQueue() account {
	a := newAccount()
	a.jobPollers = int(settings.MaxConcurrency["sweeper"].Of(settings.Defaults()))
	return a
}

func readPlan(t *testing.T, households int) settings.Values {
	text, err := os.ReadFile(fmt.Sprintf("../../../infra/households/%d.json", households))
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Context map[string]json.RawMessage }
	if err := json.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	v := settings.For(settings.Stack, settings.Line)
	for key, value := range file.Context {
		if err := v.Set("", settings.Line, strings.TrimPrefix(key, "blindpost:"), string(value)); err != nil {
			t.Fatal(err)
		}
	}
	if !settings.JobsQueue.Of(v) {
		t.Fatalf("the settings for %d households lack jobs-queue, which the model assumes", households)
	}
	return v
}

// checkPlans checks that each plan carries its households and that no much larger one could. It returns their table.
func checkPlans(t *testing.T, m model) string {
	table := head("settings for households", "live message at the peak: median, 99%", "a storm lasts at least")
	ceiling := math.Inf(1)
	for _, plan := range plans {
		v := readPlan(t, plan.households)
		a := account{
			functions:  plan.functions,
			pollers:    int(settings.MaxConcurrency["message"].Of(v)),
			jobPollers: int(settings.MaxConcurrency["sweeper"].Of(v)),
			rate:       float64(settings.ThrottleRate.Of(v)),
			burst:      float64(settings.ThrottleBurst.Of(v)),
		}
		for _, l := range m.limits(a, int(settings.Memory["sweeper"].Of(v))) {
			if l.ofAlarms && !plan.alarms {
				continue
			}
			l.has = max(l.has, plan.quotas[l.name])
			if carried := plannedShare * l.households(); carried < float64(plan.households) {
				t.Errorf("the limit %q carries %.0f households, want %d", l.name, carried, plan.households)
			}
			if l.most > 0 && !l.ofAlarms {
				ceiling = min(ceiling, plannedShare*l.most/l.each)
			}
		}
		table += row(commas(plan.households), spread(m.waits(plan.households, a.pollers)), brief(m.storm(plan.households, a)))
	}
	if ceiling > 1.15*mostHouseholds {
		t.Errorf("the model allows %.0f households, want about %d as in the largest plan", ceiling, mostHouseholds)
	}
	return table
}
