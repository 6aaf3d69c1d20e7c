// Package sim simulates the alarms of the Skald dialect in package engine. An agent checks in, cancels, starts jobs that
// hang and replaces a phone, while sweeps crash, the relay is down, and its clock is set. model_test.go, repeats_test.go
// and renewals_test.go have what must hold, and computer_test.go lets package inbox decide what the agent does after a list.
// will_test.go has a second world, whose agent has a will.
package sim

import (
	"context"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/table"
)

func TestMain(m *testing.M) { engine.Main(m) }

var suite = engine.Suite{World: newWorld, Dialect: "alarm", Seeds: 300, File: 20, Again: 20, Mutations: mutations, Budget: 5000}

func TestSimulation(t *testing.T) { suite.Simulate(t) }

func TestSimulationOverBolt(t *testing.T) {
	shortform.Skip(t)
	suite.HoldOverFile(t)
}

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

// mutations are deliberate bugs that the simulation must detect. Most remove or falsify one attribute of a
// table write.
var mutations = []engine.Mutation{
	engine.NoWake(),
	renewalInTwoSteps,
	noRenewal,
	onAlarms("no-revision", "a check-in and the sweeper may both win", func(o table.Op) table.Op { return engine.Without(o, "rev") }),
	onAlarms("no-mark", "a sweep that dies does not start the delivery again", func(o table.Op) table.Op {
		for name := range o.Set {
			if strings.HasPrefix(name, "s.") {
				o = engine.Unset(o, name)
			}
		}
		return o
	}),
	onAlarms("copy-stays", "a stored copy stays in the alarm, unmarked", func(o table.Op) table.Op {
		for name := range o.Set {
			if strings.HasPrefix(name, "s.") {
				o = engine.Unset(o, name)
				o.Remove = nil
			}
		}
		return o
	}),
	onAlarms("silence-forgotten", "a check-in forgets that the alarm has rung", func(o table.Op) table.Op {
		if o.Action == table.Put {
			return engine.Unset(o, "since")
		}
		return o
	}),
	onRepeats("repeats-for-ever", "repeats are not counted", func(o table.Op) table.Op {
		return engine.With(o, "n", table.Number(o.Set["t"].Num()-1<<40))
	}),
	onAlarms("short-interval", "an alarm repeats with each sweep", func(o table.Op) table.Op {
		if o.Set["every"].Num() != 0 {
			return engine.With(o, "every", table.Number(1))
		}
		return o
	}),
	{
		Name: "no-claim", What: "a job that runs twice pushes its repeat twice",
		Table: func(_ *engine.Engine, next table.Table) table.Table {
			return &engine.MutantTable{Table: next, OnWrite: func(_ context.Context, o table.Op) (table.Op, bool) {
				isClaim := o.Action == table.Update && strings.HasPrefix(o.Key.Partition, "l/")
				return o, !isClaim
			}}
		},
	},
	{
		Name: "wall-clock", What: "delays count on the relay's own clock", Jumps: true,
		Table: func(e *engine.Engine, next table.Table) table.Table {
			began := e.Now()
			return &engine.MutantTable{Table: next, OnWrite: func(_ context.Context, o table.Op) (table.Op, bool) {
				if o.Key.Sort == "clock" {
					o = engine.With(o, "up", table.Number(e.Now().Sub(began).Milliseconds()))
				}
				return o, true
			}}
		},
	},
	{
		Name: "no-grace", What: "an alarm fires right after an outage",
		Table: func(_ *engine.Engine, next table.Table) table.Table {
			return &engine.MutantTable{Table: next, OnWrite: func(_ context.Context, o table.Op) (table.Op, bool) {
				if o.Key.Sort == "clock" {
					o = engine.With(o, "back", table.Number(-1<<40))
				}
				return o, true
			}}
		},
	},
}

// onAlarms changes the operations on alarms within transactions.
func onAlarms(name, what string, change func(table.Op) table.Op) engine.Mutation {
	return inTransactions(name, what, func(o table.Op) bool { return strings.HasPrefix(o.Key.Sort, alarmItems) }, change)
}

// onRepeats changes the operations that schedule a repeat.
func onRepeats(name, what string, change func(table.Op) table.Op) engine.Mutation {
	return inTransactions(name, what, func(o table.Op) bool { return o.Key.Partition == "alarms" && o.Set["n"].Num() != 0 }, change)
}

func inTransactions(name, what string, applies func(table.Op) bool, change func(table.Op) table.Op) engine.Mutation {
	return engine.Mutation{Name: name, What: what, Table: func(_ *engine.Engine, next table.Table) table.Table {
		return &engine.MutantTable{Table: next, OnTransact: func(_ context.Context, ops []table.Op) []table.Op {
			ops = slices.Clone(ops)
			for i, o := range ops {
				if applies(o) {
					ops[i] = change(o)
				}
			}
			return ops
		}}
	}}
}
