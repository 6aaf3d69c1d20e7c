//go:build long

package rig

import (
	"testing"

	"blindpost/internal/test/util/seeds"
)

// invisible are the mutations that change nothing for peers. mutations.md has the reasons.
var invisible = map[string]bool{"chatty-error": true, "revoke-without-purge": true, "confirm-without-counting": true, "total-without-the-removed": true}

// TestMutants fails for a hand-made mutation that peers can see, and that the histories miss.
// It takes too long for CI, which has TestJudgeSees.
func TestMutants(t *testing.T) {
	if *mutants == 0 {
		t.Fatal("-mutants is required: run make histories-mutants")
	}
	first := seeds.First(t)
	for protocol, all := range mutations {
		for _, m := range all {
			t.Run(protocol+"-"+m.Name, func(t *testing.T) {
				t.Parallel()
				if invisible[m.Name] {
					t.Logf("%s %s: peers cannot see it", protocol, m.Name)
				} else if runs, p, f := searchForFailure(t, protocol, m, first, *mutants); runs > 0 {
					t.Logf("%s %s: caught in run %d, in %s, theme %q, %v", protocol, m.Name, runs, p.House, p.Theme, f)
				} else {
					t.Errorf("%s %s: not caught in %d runs", protocol, m.Name, *mutants)
				}
			})
		}
	}
}
