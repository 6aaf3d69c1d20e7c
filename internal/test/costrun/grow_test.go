//go:build grow

package costrun

import (
	"flag"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/seeds"
)

var keep = flag.Bool("keep", false, "write the tables into README.md")

const page = "README.md"

// TestGrow checks the scaling model against simulated busy hours, and prints its tables. A household is a computer with
// two phones, and the storm is the moment when API Gateway drops all connections. young has a new AWS account's Lambda
// quota, and old has the usual 1,000 and a separate queue for jobs.
func TestGrow(t *testing.T) {
	counts, err := cost.Embedded()
	if err != nil {
		t.Fatal(err)
	}
	seed := seeds.First(t)
	oneQueue := model{counts.Household}
	withJobs := variant{jobsQueue: true}
	twoQueues := model{dayOf(t, 1, maxAge, withJobs).Minus(dayOf(t, 0, maxAge, withJobs))}
	young := newAccount()
	old := accountWithJobsQueue()
	old.functions = 1000
	// One poller has the load that four have with four times the households: frames queue up.
	narrow := old
	narrow.pollers = 1
	runs := head("households", "`jobs-queue`", "functions, calls of `message`", "live message at the peak: median, 99%", "by the model", "back after the storm: half, all", "throttled", "lost: stored, live")
	cases := []struct {
		households int
		account
	}{{1, young}, {1, old}, {100, young}, {100, old}, {100, narrow}}
	rows := make([]string, len(cases))
	var wg sync.WaitGroup
	for i, c := range cases {
		wg.Go(func() {
			t.Run(fmt.Sprintf("%d_%d_%d", c.households, c.functions, c.pollers), func(t *testing.T) {
				m := oneQueue
				if c.jobPollers > 0 {
					m = twoQueues
				}
				rows[i] = checkRun(t, m, runHour(t, seed, c.households, c.account))
			})
		})
	}
	wg.Wait()
	runs += strings.Join(rows, "")
	for _, table := range []string{runs, limitsTable(twoQueues), checkPlans(t, twoQueues)} {
		fmt.Println(table)
		if *keep && !t.Failed() {
			keepTable(t, table)
		}
	}
}

// checkRun checks a run against the relay's guarantees, and the model against the run. It returns the
// run's table row.
func checkRun(t *testing.T, m model, r *hour) string {
	t.Logf("at most %d functions at a time; throttled: %v; the slowest live message took %v; peers were told: %v", r.most, r.refused, r.all.quantile(1), r.faults)
	share := float64(r.households) / sessions // of a household's day
	lostStored := r.households*(storedADay/sessions+1) - r.stored
	lostLive := r.households*liveADay/sessions - r.live
	if lostStored != 0 {
		t.Errorf("%d stored messages have not come", lostStored)
	}
	// A live message is lost if its receiver is not back yet.
	if lostLive < 0 || float64(lostLive) > 0.05*share*liveADay {
		t.Errorf("%d live messages have not come", lostLive)
	}
	if len(r.back) < r.households {
		t.Errorf("only %d peers came back after the storm", len(r.back))
	}
	near := func(what string, said, measured, within float64) {
		t.Logf("%s: the model says %.4g, the run %.4g", what, said, measured)
		if math.Abs(said-measured) > within*measured {
			t.Errorf("%s: they differ by more than %.0f%%", what, 100*within)
		}
	}
	near("records", share*records(m.day), records(r.use), 0.2) // the day has no storm
	near("jobs", share*m.day.Queues["jobs"].Sends, r.use.Queues["jobs"].Sends, 0.25)
	near("posts", share*m.day.API.Out, r.use.API.Out, 0.1)
	near("pushes", share*m.day.Push.Publishes, r.use.Push.Publishes, 0.2)
	near("read units", share*m.day.Table.ReadUnits, r.use.Table.ReadUnits, 0.25)
	near("write units", share*m.day.Table.WriteUnits, r.use.Table.WriteUnits, 0.25)
	said := m.waits(r.households, r.pollers)
	near("median wait", said.quantile(0.5).Seconds(), r.atPeak.quantile(0.5).Seconds(), 0.3)
	if r.households > 1 { // two phones make no peak, and too few messages for a percentile
		near("records a second at the peak", float64(r.households)*m.records(), records(r.peak)/peakTime.Seconds(), 0.2)
		// To the model all records take equally long. In a queue, a slow one holds up the others.
		within := 0.3
		if r.pollers < m.pollers(r.households) {
			within = 0.7
		}
		near("wait of 99%", said.quantile(0.99).Seconds(), r.atPeak.quantile(0.99).Seconds(), within)
	}
	least := m.storm(r.households, r.account)
	back := r.back.quantile(1)
	t.Logf("storm: the model says at least %v, the run %v", least, back)
	if back < least {
		t.Error("the storm was over sooner than the model allows")
	}
	throttled := 0
	for _, n := range r.refused {
		throttled += n
	}
	return row(commas(r.households), strconv.FormatBool(r.jobPollers > 0), commas(r.functions)+", "+commas(r.pollers), spread(r.atPeak), spread(said),
		brief(r.back.quantile(0.5))+", "+brief(back), commas(throttled),
		fmt.Sprintf("%d, %.1f%%", lostStored, 100*float64(lostLive)/(share*liveADay)))
}

var grownTo = []int{1000, 100_000, 1_000_000}

func limitsTable(m model) string {
	table := head("limit", "default", "binds at households", "1,000 need", "100,000", "1,000,000", "what to raise", "then binds at")
	for _, l := range m.limits(accountWithJobsQueue(), smallMemory) {
		cells := []string{l.name, commas(int(l.has)), rough(l.households())}
		for _, n := range grownTo {
			need := rough(float64(n) * l.each)
			if float64(n) > l.households() {
				need = "**" + need + "**"
			}
			cells = append(cells, need)
		}
		ceiling := ""
		if l.most > 0 {
			ceiling = rough(l.most / l.each)
		}
		table += row(append(cells, l.raise, ceiling)...)
	}
	return table
}

// keepTable replaces the table of the page that has the same head.
func keepTable(t *testing.T, table string) {
	text, err := os.ReadFile(page)
	first, _, _ := strings.Cut(table, "\n")
	before, rest, found := strings.Cut(string(text), first)
	if err != nil || !found {
		t.Fatalf("%s has no table %s: %v", page, first, err)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	if err := os.WriteFile(page, []byte(before+table+"\n"+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func head(cells ...string) string {
	return row(cells...) + strings.Repeat("| --- ", len(cells)) + "|\n"
}

func spread(d times) string { return brief(d.quantile(0.5)) + ", " + brief(d.quantile(0.99)) }

func brief(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}

// rough formats v with two significant digits.
func rough(v float64) string {
	unit := max(1, math.Pow(10, math.Floor(math.Log10(v))-1))
	return commas(int(math.Round(math.Ceil(v)/unit) * unit))
}

func commas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", commas(n/1000), n%1000)
}
