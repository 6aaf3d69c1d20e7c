package rig

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/test/history"
	"blindpost/internal/test/history/cloudhistory"
	"blindpost/internal/test/util/seeds"
	"blindpost/shared/relay"
)

// This file has the helpers that run and check histories. A plan is a random list of user actions and faults,
// and a history is the record of what the peers observed while it ran.

var (
	bubbles  = flag.Int("bubbles", 0, "how many histories in bubbles")
	drawings = flag.String("drawings", "../../../../bin/histories", "folder for the drawings of failed histories")
	theme    = flag.String("theme", "", "leave out the plans whose theme does not match this regular expression")
	onlyEnv  = flag.String("house", "", "leave out the plans of all other environments: memory or cloud")
	shrink   = flag.Duration("shrink", 20*time.Second, "time for shrinking a failed history")
)

// plans returns n new plans, or n copies of the plan of SEED. A seed fixes the plan, but not the
// goroutine schedule.
func plans(t *testing.T, n int, envs ...history.House) (all []history.Plan) {
	first := seeds.First(t)
	for i := range uint64(n) {
		seed := seeds.Env("SEED", first+i)
		protocol := []string{history.Skald, history.Agentknock, history.Aelos}[seed%3]
		all = append(all, history.NewPlan(seed, envs[seed%uint64(len(envs))], protocol))
	}
	return slices.DeleteFunc(all, leftOut)
}

func leftOut(p history.Plan) bool {
	if *onlyEnv != "" && history.House(*onlyEnv) != p.House {
		return true
	}
	return !regexp.MustCompile(*theme).MatchString(p.Theme)
}

// inBubble runs a plan on fake time, in a testing/synctest bubble. plant may inject a deliberate bug.
func inBubble(t *testing.T, p history.Plan, plant Plant) (h *history.History) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // lets sleeping goroutines end
		if p.House == history.Cloud {
			h = history.Run(p, cloudhistory.Start(t, p, cloudhistory.Planted{Relay: plant}))
		} else {
			h = history.Run(p, Memory(t, p, plant))
		}
	})
	return h
}

func noMutation(*relay.Options, func() *relay.Relay) {}

type runner func(*testing.T, history.Plan) *history.History

// checkAll runs and checks the plans, atOnce at a time, and explains the first three failures of each kind. It
// also fails if Porcupine, the linearizability checker, times out more than about once in 100 plans.
func checkAll(t *testing.T, all []history.Plan, atOnce int, run runner) {
	var (
		mu       sync.Mutex
		counts   = map[string]int{}
		recovery = map[history.House]time.Duration{}
		group    errgroup.Group
	)
	group.SetLimit(atOnce)
	for _, p := range all {
		group.Go(func() error {
			h := run(t, p)
			found := h.Check()
			mu.Lock()
			for name, n := range h.Counts {
				counts[name] += n
			}
			counts[fmt.Sprint("histories: ", p.Protocol, " in ", p.House)]++
			recovery[p.House] = max(recovery[p.House], h.Recovery.Round(time.Second))
			news := false
			if len(found) > 0 {
				kind := fmt.Sprint("FAILED: ", p.Protocol, " in ", p.House, ", ", found[0].Rule, " ", p.Theme)
				counts[kind]++
				news = counts[kind] <= 3
			}
			mu.Unlock()
			if news {
				t.Error(explain(t, p, h, found[0], run))
			}
			return nil
		})
	}
	_ = group.Wait()
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%8d %s", counts[name], name)
	}
	t.Logf("longest recovery after the last fault: %v", recovery)
	if n := counts[history.Undecided]; n > 1+len(all)/100 {
		t.Errorf("Porcupine timed out on %d checks, want at most %d", n, 1+len(all)/100)
	}
}

// explain reduces a failing plan to fewer steps, writes its timeline to files, and returns the failure
// message.
func explain(t *testing.T, p history.Plan, h *history.History, f history.Finding, run runner) string {
	from := time.Now()
	fails := func(less history.Plan) bool {
		for try := 0; try < 4 && time.Since(from) < *shrink; try++ {
			again := run(t, less)
			if found := again.Check(); len(found) > 0 && found[0].Rule == f.Rule {
				h = again
				f = found[0]
				return true
			}
			less.Seed++ // the same steps with other delays
		}
		return false
	}
	if calm := p.Calmly(); fails(calm) { // a history without faults of the relay is the easiest to read
		p = calm
	}
	p = history.Shrink(p, fails)
	name, _ := filepath.Abs(filepath.Join(*drawings, fmt.Sprint(p.House, "-", p.Seed)))
	_ = os.MkdirAll(*drawings, 0o755) // Draw reports it
	if err := h.Draw(name); err != nil {
		t.Error(err)
	}
	var steps []string
	for _, s := range p.Steps {
		steps = append(steps, s.Do)
	}
	slices.Sort(steps)
	return fmt.Sprintf("%s in %s, SEED=%d: %v\nshrunk to %d steps of %q, drawn in %s.html and .txt", p.Protocol, p.House, p.Seed, f, len(p.Steps), slices.Compact(steps), name)
}
