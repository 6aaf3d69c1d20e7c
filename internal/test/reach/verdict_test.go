//go:build long

package reach

import (
	"testing"
)

// TestReport reads the counts that `make sometimes` has collected. It fails for each condition in a
// call of sometimes.True that no simulation made true, unless exempt.txt lists it.
func TestReport(t *testing.T) {
	if *folder == "" {
		t.Fatal("-report is required: run make sometimes")
	}
	s := readSource(t)
	table, faults := report(t, *folder, s, exempt())
	t.Logf("%d statements\n%s", len(s.statements), table)
	for _, fault := range faults {
		t.Error(fault)
	}
}
