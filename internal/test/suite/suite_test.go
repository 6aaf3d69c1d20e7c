package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// fakeTarget is a target that consists only of its capabilities.
type fakeTarget struct {
	pings, pushes bool
	settings      int
	omits         Omissions
}

type fakeRelay struct{ fakeTarget }

func emptyScenario(*testing.T, *fakeRelay) {}

var (
	needPings  = Need("pings", func(f fakeTarget) bool { return f.pings })
	needPushes = Need("pushes", func(f fakeTarget) bool { return f.pushes })
)

var table = []Scenario[fakeTarget, int, *fakeRelay]{
	{Name: "Plain", Run: emptyScenario}, {Name: "Pinged", Run: emptyScenario, Needs: needPings},
	{Name: "Pushed", Run: emptyScenario, Needs: needPushes}, {Name: "PushedAgain", Run: emptyScenario, Needs: needPushes},
}

// A test that runs the suite must declare in Omissions exactly the scenarios that are left out.
func TestOmissions(t *testing.T) {
	twice := append(table[:len(table):len(table)], table[0])
	cases := []struct {
		name       string
		scenarios  []Scenario[fakeTarget, int, *fakeRelay]
		fakeTarget fakeTarget
		o          Omissions
		runs, left string
		wrong      string // a pattern
	}{
		{"everything", table, fakeTarget{pings: true, pushes: true}, Omissions{}, "Plain Pinged Pushed PushedAgain", "", ""},
		{"less", table, fakeTarget{pings: true}, Omissions{Lacks: []string{"PushedAgain", "Pushed"}},
			"Plain Pinged", "for lack of pushes: Pushed, PushedAgain", ""},
		{"less and skipped", table, fakeTarget{pings: true}, Omissions{Lacks: []string{"PushedAgain", "Pushed"}, Skips: map[string]string{"Plain": "slow"}},
			"Pinged", "as slow: Plain; for lack of pushes: Pushed, PushedAgain", ""},
		{"one of two is not named", table, fakeTarget{pings: true}, Omissions{Lacks: []string{"Pushed"}}, "", "", "^PushedAgain would not run.*pushes$"},
		{"named in vain", table, fakeTarget{pings: true, pushes: true}, Omissions{Lacks: []string{"Pushed"}}, "", "", "^Pushed is named, but"},
		{"named and skipped in vain", table, fakeTarget{pings: true, pushes: true},
			Omissions{Lacks: []string{"Pushed"}, Skips: map[string]string{"Pushed": "slow"}}, "", "", "^Pushed is named, but"},
		{"named twice", table, fakeTarget{pushes: true}, Omissions{Lacks: []string{"Pinged", "Pinged"}}, "", "", "^Pinged is named twice$"},
		{"not there", table, fakeTarget{pings: true, pushes: true}, Omissions{Lacks: []string{"Renamed"}}, "", "", "^Renamed is named, and is no scenario$"},
		{"skipped and not there", table, fakeTarget{pings: true, pushes: true}, Omissions{Skips: map[string]string{"Renamed": "slow"}},
			"", "", "^Renamed is skipped, and is no scenario$"},
		{"skipped for the lack", table, fakeTarget{pushes: true}, Omissions{Skips: map[string]string{"Pinged": "slow"}}, "", "",
			"^Pinged would not run(.|\n)*^Pinged is skipped, though"},
		{"two of a name", twice, fakeTarget{pings: true, pushes: true}, Omissions{}, "", "", `^"Plain" is no scenario with a name of its own$`},
		{"untold", []Scenario[fakeTarget, int, *fakeRelay]{{Name: "Empty"}}, fakeTarget{}, Omissions{}, "", "", `^"Empty" is no scenario`},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			chosen, left, err := choose(c.scenarios, c.fakeTarget, c.o)
			var names []string
			for _, s := range chosen {
				names = append(names, s.Name)
			}
			if got := strings.Join(names, " "); got != c.runs || left != c.left {
				t.Errorf("choose runs %q and leaves out %q, want %q and %q", got, left, c.runs, c.left)
			}
			if (err != nil) != (c.wrong != "") || (err != nil && !regexp.MustCompile("(?m)"+c.wrong).MatchString(err.Error())) {
				t.Errorf("choose returned the error %v, want one that matches %q (none if empty)", err, c.wrong)
			}
		})
	}
}

// A scenario shares a relay or has its own. Enter is called once for each relay.
func TestRelays(t *testing.T) {
	var mu sync.Mutex
	var entered, told []string
	note := func(list *[]string, format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		*list = append(*list, fmt.Sprintf(format, args...))
	}
	name := func(t *testing.T) string { return filepath.Base(t.Name()) }
	own := 7
	scenario := func(t *testing.T, r *fakeRelay) { note(&told, "%s %d", name(t), r.settings) }
	t.Run("suite", func(t *testing.T) {
		Suite[fakeTarget, int, *fakeRelay]{
			Scenarios: []Scenario[fakeTarget, int, *fakeRelay]{
				{Name: "A", Run: scenario, Alone: true}, {Name: "B", Run: scenario, Alone: true, Own: &own},
				{Name: "C", Run: scenario, Alone: true, Needs: needPings},
			},
			Shared: 3,
			Enter:  func(t *testing.T, f fakeTarget) *fakeRelay { note(&entered, "%s", name(t)); return &fakeRelay{f} },
			Omits:  func(f fakeTarget) Omissions { return f.omits },
		}.Run(t, func(_ *testing.T, settings int) fakeTarget {
			return fakeTarget{settings: settings, omits: Omissions{Lacks: []string{"C"}}}
		})
	})
	if got := fmt.Sprint(entered, told); got != "[suite B] [A 3 B 7]" {
		t.Errorf("relays entered and scenarios run = %s, want [suite B] [A 3 B 7]", got)
	}
}

// badRun is the environment variable that makes this binary perform a run that must fail.
const badRun = "SUITE_TEST_BAD_RUN"

// TestBadRun is what TestRunsThatFail runs.
func TestBadRun(t *testing.T) {
	kind := os.Getenv(badRun)
	scenarios := []Scenario[fakeTarget, int, *fakeRelay]{{Name: "Good", Run: emptyScenario}}
	switch kind {
	case "":
		return
	case "skips itself":
		scenarios = append(scenarios, Scenario[fakeTarget, int, *fakeRelay]{Name: "Bad", Run: func(t *testing.T, _ *fakeRelay) { t.SkipNow() }})
	case "cannot run":
		scenarios = append(scenarios, Scenario[fakeTarget, int, *fakeRelay]{Name: "Bad", Run: emptyScenario, Needs: needPings})
	}
	Suite[fakeTarget, int, *fakeRelay]{
		Scenarios: scenarios,
		Enter:     func(_ *testing.T, f fakeTarget) *fakeRelay { return &fakeRelay{f} },
		Omits:     func(f fakeTarget) Omissions { return f.omits },
	}.Run(t, func(*testing.T, int) fakeTarget { return fakeTarget{} })
}

// A scenario that does not run, and that nobody has named, fails the run.
func TestRunsThatFail(t *testing.T) {
	for kind, says := range map[string]string{
		"good": "", "skips itself": "a scenario skips itself", "cannot run": "Bad would not run, and is not named: the target lacks pings",
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestBadRun$", "-test.count=1")
		cmd.Env = append(os.Environ(), badRun+"="+kind)
		out, err := cmd.CombinedOutput()
		if (err != nil) != (says != "") || !strings.Contains(string(out), says) {
			t.Errorf("run %q ended with %v, want the failure %q (none if empty):\n%s", kind, err, says, out)
		}
	}
}

// No suite calls Skip, not even in the middle of a scenario, where nobody would notice the missing part.
func TestSuitesDoNotSkip(t *testing.T) {
	files, err := filepath.Glob("../*/conformance/*.go")
	if err != nil || len(files) < 30 {
		t.Fatalf("found %d files of suites, %v; want at least 30", len(files), err)
	}
	skip := regexp.MustCompile(`\.Skip(f|Now)?\(`)
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := skip.FindIndex(source); found != nil {
			t.Errorf("%s:%d: a test skips", name, 1+strings.Count(string(source[:found[0]]), "\n"))
		}
	}
}
