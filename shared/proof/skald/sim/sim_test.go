package sim

import (
	"testing"

	"blindpost/shared/proof/engine"
)

func TestMain(m *testing.M) { engine.Main(m) }

var suite = engine.Suite{
	World: World, Dialect: "skald", Seeds: 1000, File: 100, Again: 60, Kept: kept,
	Mutations: Mutations(), Budget: 3000,
	// Each bound is at least twice the measured rate.
	Excuses: map[string]int{
		excuseAtCap: 60, excuseClock: 2, excuseNoJob: 2, excuseStale: 40, excuseClosed: 80, excusePastEnd: 80, excuseOvertake: 2,
	},
}

func TestSimulation(t *testing.T) { suite.Simulate(t) }

func TestSimulationOverBolt(t *testing.T) { suite.HoldOverFile(t) }

func TestKeptSeeds(t *testing.T) { suite.Keep(t) }

func TestASeedIsASchedule(t *testing.T) { suite.Repeat(t) }

func TestMutations(t *testing.T) { suite.Find(t) }
