// Package suite runs a protocol's conformance scenarios (see [Scenario]) against a relay as a black
// box. It knows no protocol. A target describes the relay under test, and a binding is the test
// that supplies the target.
//
// No scenario is left out silently. There are only two reasons not to run one: the target lacks a
// capability that it needs ([Scenario].Needs), or the binding skips it and says why
// ([Omissions].Skips). The binding must list exactly the scenarios of the first kind
// ([Omissions].Lacks), or the run fails before it begins. That exposes a front that loses a
// capability, a scenario that gains a requirement, and an outdated list. Omitted scenarios appear
// in one log line, not as subtests. A scenario that skips itself fails.
package suite

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// Scenario is one conformance scenario, and Run runs it. T is the type of the target, S that of a
// relay's settings, and R that of the handle through which scenarios use the relay.
type Scenario[T, S, R any] struct {
	Name string
	Run  func(t *testing.T, r R)
	// Own, if set, gives the scenario its own relay with these settings.
	Own *S
	// Needs returns what the target lacks for this scenario, or "".
	Needs func(T) string
	// Alone keeps the scenario from running in parallel with others.
	Alone bool
}

// Omissions is what a binding leaves out of the suite.
type Omissions struct {
	// Lacks names exactly the scenarios that need a capability which the target lacks.
	Lacks []string
	// Skips names further scenarios that are not to run, with the reason.
	Skips map[string]string
}

// Suite lists the scenarios of a protocol, and says how to connect them to a target.
type Suite[T, S, R any] struct {
	Scenarios []Scenario[T, S, R]
	// Shared are the settings of the relay that the scenarios without Own share.
	Shared S
	// Enter returns the handle for a target, and searches the relay's log for secrets when t ends.
	Enter func(t *testing.T, target T) R
	// Omits returns what the binding leaves out.
	Omits func(T) Omissions
}

// Run runs the suite. It opens a relay for the scenarios that share one, and more of them, one for
// each scenario, where settings have to differ or the relay has to be stopped. open starts a relay
// with empty data and stops it with t.Cleanup.
func (s Suite[T, S, R]) Run(t *testing.T, open func(t *testing.T, settings S) T) {
	t.Helper()
	noSkip(t)
	target := open(t, s.Shared)
	shared := s.Enter(t, target)
	chosen, left, err := choose(s.Scenarios, target, s.Omits(target))
	if err != nil {
		t.Fatalf("the scenarios that are left out are not those that the binding names:\n%v", err)
	}
	if left != "" {
		t.Logf("%d scenarios run; left out %s", len(chosen), left)
	}
	for _, scenario := range chosen {
		t.Run(scenario.Name, func(t *testing.T) {
			if !scenario.Alone {
				t.Parallel()
			}
			noSkip(t)
			r := shared
			if scenario.Own != nil {
				r = s.Enter(t, open(t, *scenario.Own))
			}
			scenario.Run(t, r)
		})
	}
}

// noSkip makes a test that skips itself fail.
func noSkip(t *testing.T) {
	t.Cleanup(func() {
		if t.Skipped() {
			t.Error("a scenario skips itself: what it needs has to be declared")
		}
	})
}

// choose returns the scenarios to run and a description of the others, or an error if o is inaccurate.
func choose[T, S, R any](scenarios []Scenario[T, S, R], target T, o Omissions) (chosen []Scenario[T, S, R], left string, err error) {
	var wrong []string
	known := make(map[string]bool)
	because := make(map[string][]string) // scenario names by reason
	unseen := make(map[string]bool)
	for _, name := range o.Lacks {
		if unseen[name] {
			wrong = append(wrong, name+" is named twice")
		}
		unseen[name] = true
	}
	for _, s := range scenarios {
		if s.Name == "" || s.Run == nil || known[s.Name] {
			wrong = append(wrong, fmt.Sprintf("%q is no scenario with a name of its own", s.Name))
		}
		known[s.Name] = true
		lack := ""
		if s.Needs != nil {
			lack = s.Needs(target)
		}
		why, skipped := o.Skips[s.Name]
		switch {
		case lack != "" && !unseen[s.Name]:
			wrong = append(wrong, fmt.Sprintf("%s would not run, and is not named: the target lacks %s", s.Name, lack))
		case lack != "":
			because["for lack of "+lack] = append(because["for lack of "+lack], s.Name)
		case unseen[s.Name]:
			wrong = append(wrong, s.Name+" is named, but the target has all that it needs")
		case skipped:
			because["as "+why] = append(because["as "+why], s.Name)
		default:
			chosen = append(chosen, s)
		}
		if lack != "" && skipped {
			wrong = append(wrong, s.Name+" is skipped, though it cannot run")
		}
		delete(unseen, s.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(unseen)) {
		wrong = append(wrong, name+" is named, and is no scenario")
	}
	for _, name := range slices.Sorted(maps.Keys(o.Skips)) {
		if !known[name] {
			wrong = append(wrong, name+" is skipped, and is no scenario")
		}
	}
	if len(wrong) > 0 {
		return nil, "", fmt.Errorf("%s", strings.Join(wrong, "\n"))
	}
	var parts []string
	for _, why := range slices.Sorted(maps.Keys(because)) {
		parts = append(parts, why+": "+strings.Join(because[why], ", "))
	}
	return chosen, strings.Join(parts, "; "), nil
}

// Need returns a [Scenario].Needs for the capability named what, which has tests for.
func Need[T any](what string, has func(T) bool) func(T) string {
	return func(target T) string {
		if has(target) {
			return ""
		}
		return what
	}
}
