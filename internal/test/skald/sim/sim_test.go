package sim

import (
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/util/shortform"
)

func TestMain(m *testing.M) { engine.Main(m) }

var suite = engine.Suite{
	World: World, Dialect: "skald", Seeds: 1000, File: 100, Again: 60, Kept: kept,
	Mutations: Mutations(), Budget: 10_000, // the rarest shows in about one schedule of 1,200
	// Excuses are known limits that the model tolerates. Each bound is in permille of the runs, and at least twice
	// the measured rate.
	Excuses: map[string]int{
		excuseAtCap: 45, excuseClock: 2, excuseStale: 25, excuseClosed: 55, excusePastEnd: 50, excuseOvertake: 2, excuseGap: 2,
		excuseListed: 1, excuseReplaced: 1,
	},
}

func TestSimulation(t *testing.T) { suite.Simulate(t) }

func TestSimulationOverBolt(t *testing.T) {
	shortform.Skip(t)
	suite.HoldOverFile(t)
}

func TestKeptSeeds(t *testing.T) { suite.Keep(t) }

func TestASeedIsASchedule(t *testing.T) {
	shortform.Skip(t)
	suite.Repeat(t)
}

// The simulation must detect each deliberate bug. These bugs show sooner when no peer uses acknowledged
// delivery.
func TestMutations(t *testing.T) {
	if testing.Short() {
		t.Skip("only plants faults")
	}
	plain := suite
	plain.World = func(e *engine.Engine) engine.World { return newWorld(e, false) }
	plain.Find(t)
}
