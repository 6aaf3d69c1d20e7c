package reach

import (
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/util/sometimes"
)

// This file reports how well the simulations cover the relay's rare branches. A statement is a named
// condition in a call of sometimes.True, and a schedule is one simulated run. Each statement must be
// true in some schedule, or be listed in exempt.txt and have a test of its own.

var folder = flag.String("report", "", "the folder with the counts to check")

// requiredSchedules is the least number of schedules on which a report may be based.
const requiredSchedules = 100_000

//go:embed exempt.txt
var exemptions string

// exempt are the statements that only their tests have to reach.
func exempt() (names []string) {
	for line := range strings.Lines(exemptions) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			names = append(names, line)
		}
	}
	return names
}

// invalidExemptions says which exemptions name no statement, or have no test in the place of a schedule.
func (s source) invalidExemptions(exempt []string) (faults []string) {
	for _, name := range exempt {
		if !slices.Contains(s.statements, name) {
			faults = append(faults, "in exempt.txt, and no statement: "+name)
		} else if s.tests[name] == "" {
			faults = append(faults, "in exempt.txt, and in no reach.Want: "+name)
		}
	}
	return faults
}

// report sums the counts in dir. It returns a table with a column for each checker, and the
// violations. An exemption that was not needed is only noted, because the next run may not reach that
// statement.
func report(t *testing.T, dir string, s source, exempt []string) (table string, faults []string) {
	faults = s.invalidExemptions(exempt)
	const schedules = "schedules"
	sums := map[string]map[string]uint64{}
	all := map[string]uint64{}
	paths, _ := filepath.Glob(filepath.Join(dir, "*.json"))
	for _, path := range paths {
		var y tally
		data, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(data, &y)
		}
		if err != nil {
			t.Fatal(path, err)
		}
		if sums[y.Checker] == nil {
			sums[y.Checker] = map[string]uint64{}
		}
		y.True[schedules] = y.Schedules
		for name, n := range y.True {
			sums[y.Checker][name] += n
			all[name] += n
		}
	}
	var out strings.Builder
	checkers := slices.Sorted(maps.Keys(sums))
	for _, checker := range checkers {
		fmt.Fprintf(&out, "%11s", checker)
	}
	for _, name := range append([]string{schedules}, s.statements...) {
		out.WriteString("\n")
		for _, checker := range checkers {
			fmt.Fprintf(&out, "%11d", sums[checker][name])
		}
		out.WriteString("  " + name)
		if test := s.tests[name]; test != "" {
			out.WriteString(" (" + test + ")")
		}
		if all[name] == 0 && name != schedules && !slices.Contains(exempt, name) {
			faults = append(faults, "never true, and not in exempt.txt: "+name)
		}
	}
	for _, name := range exempt {
		if all[name] > 0 {
			fmt.Fprintf(&out, "\nsuperfluous in exempt.txt, true %d times: %s", all[name], name)
		}
	}
	if all[schedules] < requiredSchedules {
		faults = append(faults, fmt.Sprintf("%d schedules are fewer than %d", all[schedules], requiredSchedules))
	}
	return out.String(), faults
}

func TestRunsAreSummedAndChecked(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SOMETIMES", dir)
	s := source{statements: []string{"a", "b", "c"}, tests: map[string]string{"a": "TestA", "b": "TestB", "c": "TestC"}}
	const never = "never true, and not in exempt.txt: b" // its test alone is no excuse
	for run, want := range [][]string{{never, "50000 schedules are fewer than 100000"}, {never}} {
		sometimes.True(true, "b") // outside a run
		Count(t, "checker", func() uint64 {
			sometimes.True(true, "a")
			sometimes.True(false, "b")
			return requiredSchedules / 2
		})
		table, faults := report(t, dir, s, []string{"a", "c"})
		if !slices.Equal(faults, want) || !strings.Contains(table, fmt.Sprintf(" %d  a (TestA)\n", run+1)) {
			t.Errorf("report found %q, want %q and a count for a in:\n%s", faults, want, table)
		}
		if !strings.HasSuffix(table, fmt.Sprintf("(TestC)\nsuperfluous in exempt.txt, true %d times: a", run+1)) {
			t.Errorf("want the report to call only the exemption a superfluous, got:\n%s", table)
		}
	}
}

func TestEachExemptionHasItsTest(t *testing.T) {
	for _, fault := range readSource(t).invalidExemptions(exempt()) {
		t.Error(fault)
	}
	s := source{statements: []string{"a", "b"}, tests: map[string]string{"a": "TestA", "gone": "TestGone"}}
	if faults := s.invalidExemptions([]string{"a", "b", "gone"}); len(faults) != 2 {
		t.Errorf("invalidExemptions = %q, want two faults: b has no test, and gone is not a statement", faults)
	}
}
