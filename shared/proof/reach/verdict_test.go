//go:build judges

package reach

import (
	"testing"
)

func TestReport(t *testing.T) {
	if *folder == "" {
		t.Fatal("nothing to judge: make sometimes gives the arguments")
	}
	s := readSource(t)
	table, faults := report(t, *folder, s, exempt())
	t.Logf("%d statements\n%s", len(s.statements), table)
	for _, fault := range faults {
		t.Error(fault)
	}
}
