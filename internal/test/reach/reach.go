// Package reach shows that the simulations reach the relay's rare branches. It counts how often
// each statement, a named condition in a call of sometimes.True, is true, and which writes lose
// their answer. Its tests check that no rare branch lacks a statement, and report the counts. See
// ../README.md.
package reach

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"blindpost/internal/util/sometimes"
)

var (
	mu     sync.Mutex
	counts = map[string]uint64{}
)

func init() { sometimes.Count = add }

func add(name string) {
	mu.Lock()
	defer mu.Unlock()
	counts[name]++
}

// since returns what the whole process has counted beyond earlier counts.
func since(before map[string]uint64) map[string]uint64 {
	mu.Lock()
	defer mu.Unlock()
	more := map[string]uint64{}
	for name, n := range counts {
		if n > before[name] {
			more[name] = n - before[name]
		}
	}
	return more
}

// Want fails the test unless each named statement is true at least once before the test ends. A
// statement in exempt.txt, which the simulations need not reach, must have such a test. The counters
// are global, so the test must not be parallel.
func Want(t testing.TB, statements ...string) {
	before := since(nil)
	t.Cleanup(func() {
		for _, name := range statements {
			if since(before)[name] == 0 {
				t.Errorf("never true: %s", name)
			}
		}
	})
}

// tally holds the counts of one run, as stored in its file. Checker names who has counted.
type tally struct {
	Checker   string
	Schedules uint64
	True      map[string]uint64
}

// Count records which statements are true during run, which returns the number of simulated schedules.
// If SOMETIMES is the absolute path of a folder, the counts go into a new file there. checker names a
// column of the report. The counters are global, so no other relay may run in this process meanwhile.
func Count(t testing.TB, checker string, run func() (schedules uint64)) {
	t.Helper()
	before := since(nil)
	y := tally{checker, run(), since(before)}
	t.Logf("%d statements were sometimes true", len(y.True))
	if dir := os.Getenv("SOMETIMES"); dir != "" {
		if err := y.save(dir); err != nil {
			t.Errorf("failed to save the counts: %v", err)
		}
	}
}

func (y tally) save(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "run-")
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(y), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), f.Name()+".json") // a report may read the folder meanwhile
}

// writer finds the package and the declared function in a function's name as the runtime gives it.
var writer = regexp.MustCompile(`/shared/((?:relay|dialect)[\w/]*)\.(?:.*?\.)??(\w+)(?:\.func\d+|\.\d+|-range\d+)*$`)

// LostAnswer is called by a test table that has applied a write but will report a failure. It finds
// the relay function that made the write on the call stack, and counts the event for it.
func LostAnswer() {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if m := writer.FindStringSubmatch(f.Function); m != nil && !strings.HasSuffix(f.File, "_test.go") {
			add(lostAnswer(m[1][strings.LastIndex(m[1], "/")+1:], m[2]))
			return
		}
	}
}

func lostAnswer(pkg, function string) string { return pkg + ": lost answer in " + function }
