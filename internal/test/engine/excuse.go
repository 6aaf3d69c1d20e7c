package engine

import (
	"fmt"
	"maps"
	"slices"
)

// Excuse records that the model tolerates a violation as a known limit of the relay. A suite bounds
// the share of schedules in which that may happen; see Suite.Excuses.
func (e *Engine) Excuse(name string) {
	e.tracef("excused: %s", name)
	if !slices.Contains(e.excuses, name) {
		e.excuses = append(e.excuses, name)
	}
}

// excuseSlack keeps a small run from failing by chance. With a bound of twice the measured rate, a
// run of any size exceeds the limit less than once in a million times.
const excuseSlack = 10

// CheckExcuses returns an error if an excuse was needed in more schedules than its bound allows.
// Bounds are permille. An excuse without one is an error too.
func (r Report) CheckExcuses(bounds map[string]int) error {
	for _, name := range slices.Sorted(maps.Keys(r.Excuses)) {
		permille, ok := bounds[name]
		if !ok {
			return fmt.Errorf("the excuse %q has no bound", name)
		}
		if n, most := r.Excuses[name], r.Schedules*uint64(permille)/1000+excuseSlack; n > most {
			return fmt.Errorf("%d of %d schedules needed the excuse %q, at most %d may", n, r.Schedules, name, most)
		}
	}
	return nil
}
