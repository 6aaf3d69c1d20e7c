package sim

import (
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/util/shortform"
)

func TestMain(m *testing.M) { engine.Main(m) }

var suite = engine.Suite{
	World: World, Dialect: "agentknock", Seeds: 100, File: 20, Again: 40, Kept: kept,
	Mutations: Mutations(), Budget: 5000, // the rarest shows in about one schedule of 700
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

func TestMutations(t *testing.T) {
	if testing.Short() {
		t.Skip("only plants faults")
	}
	suite.Find(t)
}
