package engine

import (
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/util/shortform"
)

// Script lists the actions of one peer. They happen in this order, each at a step that the seed chooses.
type Script []Act

// Act is one action of a peer. If When is set, the act waits until it returns true.
type Act struct {
	When func() bool
	Do   func()
}

// Follow makes the peers follow scripts instead of acting at random, so that every seed tries another order of
// one race. begin takes the place of [World.Begin]: it prepares the first state, and returns the scripts.
func (e *Engine) Follow(begin func() []Script) {
	e.beginScripts = begin
	e.Plan.Wait = 0 // a long wait or a jump of the clock would end the race
	e.Plan.Jumps = false
	e.Plan.Freeze = 50
}

// begin prepares the first state of the world.
func (e *Engine) begin() {
	if e.beginScripts == nil {
		e.world.Begin()
		return
	}
	e.Quickly(func() { e.scripts = e.beginScripts() })
	e.delayNextAct()
}

// delayNextAct draws the step of the next scripted action. Without a delay, all would come at the start of the race.
func (e *Engine) delayNextAct() { e.nextAct = e.Step + e.Rand.IntN(1<<e.Rand.IntN(9)) }

// listActs calls add for each action that a peer may start now.
func (e *Engine) listActs(add func(weight int, do func())) {
	if e.beginScripts == nil {
		e.world.Acts(add)
		return
	}
	e.world.Acts(func(int, func()) {}) // some models check each state in Acts
	if e.Step < e.nextAct && len(e.choices) > 0 {
		return
	}
	for i, script := range e.scripts {
		if len(script) > 0 && (script[0].When == nil || script[0].When()) {
			add(10, func() {
				e.scripts[i] = script[1:]
				e.delayNextAct()
				script[0].Do()
			})
		}
	}
}

// HoldScripted runs schedules of a world that calls [Engine.Follow]. To show that the checks can fail there, they
// must also find the suite's mutation of the given name, unless -short is set.
func (s Suite) HoldScripted(t *testing.T, world func(*Engine) World, mutation string) {
	t.Helper()
	o := Options{World: world, Start: 1, Seeds: shortform.Seeds(250 / slowdown)}
	if f := Run(t, o).Failure; f != nil {
		t.Fatalf("%s\n%v", strings.Join(f.Trace, "\n"), f)
	}
	if testing.Short() {
		return
	}
	i := slices.IndexFunc(s.Mutations, func(m Mutation) bool { return m.Name == mutation })
	if i < 0 {
		t.Fatalf("the suite has no mutation %s", mutation)
	}
	o.Mutation = &s.Mutations[i]
	o.Seeds = s.Budget
	rep := Run(t, o)
	if rep.Failure == nil {
		t.Fatalf("%s is not found in %d schedules: %s", mutation, rep.Schedules, o.Mutation.What)
	}
	t.Logf("%s is found in %d schedules: %v", mutation, rep.Schedules, rep.Failure)
}
