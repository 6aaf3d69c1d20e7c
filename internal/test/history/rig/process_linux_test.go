//go:build long

package rig

import (
	"flag"
	"testing"

	"blindpost/internal/test/history"
)

var (
	processes = flag.Int("processes", 0, "how many histories with processes")
	older     = flag.String("older", "", "the binary that runs before an upgrade")
)

// TestProcesses runs random plans of actions and faults against real `blindpost serve` processes, and checks
// what the peers observed.
func TestProcesses(t *testing.T) {
	if *processes == 0 {
		t.Fatal("-processes is required: run make histories")
	}
	t.Parallel()
	binary := Build(t)
	// They mostly wait, so many run side by side.
	checkAll(t, plans(t, *processes, history.Process), 100, func(t *testing.T, p history.Plan) *history.History {
		if testing.Short() {
			p = p.Briefly()
		}
		return history.Run(p, Process(t, p, binary, *older))
	})
}
