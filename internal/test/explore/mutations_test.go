package explore

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	aelos "blindpost/internal/test/aelos/sim"
	agentknock "blindpost/internal/test/agentknock/sim"
	"blindpost/internal/test/engine"
	skald "blindpost/internal/test/skald/sim"
)

var budget = flag.Int("budget", 900, "schedules for a mutation in each world: in the functions, and a third in one process")

// TestMutations shows that the exhaustive search can fail: it must find a deliberate bug (a mutation) in each
// protocol. With -form=long it tries all mutations, and prints a table of the results.
func TestMutations(t *testing.T) {
	if testing.Short() {
		t.Skip("only plants faults")
	}
	table := "\n| mutation | schedules | found in | bound |\n| --- | --- | --- | --- |\n"
	for _, d := range []struct {
		name      string
		worlds    []engine.Small
		mutations []engine.Mutation
		race      string // a mutation that needs a preemption, and must be found
	}{
		{"skald", skald.Small(), skald.Mutations(), "revoke-whoever-it-was"},
		{"agentknock", agentknock.Small(), agentknock.Mutations(), "lost-update"},
		{"aelos", aelos.Small(), aelos.Mutations(), "roster-without-version"},
	} {
		if !slices.ContainsFunc(d.mutations, func(m engine.Mutation) bool { return m.Name == d.race }) {
			t.Errorf("%s has no mutation %s", d.name, d.race)
		}
		for _, m := range d.mutations {
			if *form != "long" && m.Name != d.race {
				continue
			}
			t.Run(d.name+"/"+m.Name, func(t *testing.T) {
				s, b, n := find(t, d.worlds, &m)
				if s == nil {
					table += fmt.Sprintf("| %s `%s` | %d | not found | |\n", d.name, m.Name, n)
					if m.Name == d.race {
						t.Errorf("not found in %d schedules: %s", n, m.What)
					}
					return
				}
				f := s.Failure
				t.Logf("%d schedules: %s: %.200s", n, f.Property, f.Detail)
				before, _, again := strings.Cut(strings.Join(f.Trace, "\n"), "VIOLATION")
				if f.Property == engine.NotRepeated || !again {
					t.Fatal("replaying the failing schedule gave another result, want the same violation")
				}
				by := b.String()
				if !strings.Contains(before, engine.SearchBegins) {
					by = "preparation"
				} else if strings.Contains(before, engine.SearchEnds) {
					by += "; ending"
				}
				table += fmt.Sprintf("| %s `%s` | %d | %s, %v | %s |\n", d.name, m.Name, n, s.World.Name, s.Mode, by)
			})
		}
	}
	t.Log(table)
}

// find searches all worlds and modes with wider and wider bounds. It returns the first search that
// fails, if any, its bound, and the total number of schedules.
func find(t *testing.T, worlds []engine.Small, m *engine.Mutation) (_ *engine.Search, _ engine.Bound, schedules int) {
	var all []*engine.Search
	for _, w := range worlds {
		for _, mode := range slices.Backward(modes) { // no lock hides a race in the functions
			all = append(all, &engine.Search{World: w, Mode: mode, Mutation: m})
		}
	}
	for _, b := range boundsByCost {
		for _, s := range all {
			before := s.Schedules
			most := *budget
			if s.Mode == engine.OneProcess {
				most /= 3
			}
			s.Complete(t, b, func() bool { return s.Schedules >= most })
			schedules += s.Schedules - before
			if s.Failure != nil {
				return s, b, schedules
			}
		}
	}
	return nil, engine.Bound{}, schedules
}
