package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// goTest is one call of go test.
type goTest struct {
	pkg        string
	processors int
	count      int
	seed       int32
	only       string   // a test or subtest; empty for all
	skip       []string // top-level tests
}

// result is what a call of go test has reported.
type result struct {
	ended []ending
	times map[string]time.Duration // of the top-level tests
	took  time.Duration
	// unfinished counts the tests that have begun and not ended, because the process has died.
	unfinished int
	// crash has the output of a failure that belongs to no test, such as a goroutine's panic, a timeout or an error of the compiler.
	crash string
}

// ending is one run of a test or subtest.
type ending struct {
	test   string
	failed bool // by itself, and not through a subtest
	output string
}

func (g goTest) environment() []string {
	// Package shortform explains LONG_TESTS. GOMAXPROCS also reaches the programs that a test starts, as -cpu would not.
	return []string{"LONG_TESTS=1", fmt.Sprint("GOMAXPROCS=", g.processors)}
}

func (g goTest) arguments() []string {
	args := []string{"-short", "-parallel=8", "-timeout=30m", fmt.Sprint("-count=", g.count), fmt.Sprint("-shuffle=", g.seed)}
	if g.only != "" {
		args = append(args, "-run=^"+strings.ReplaceAll(regexp.QuoteMeta(g.only), "/", "$/^")+"$")
	}
	if len(g.skip) > 0 {
		args = append(args, "-skip=^("+strings.Join(g.skip, "|")+")$")
	}
	return append(args, g.pkg)
}

// String returns the call as a line for a shell.
func (g goTest) String() string {
	words := append(g.environment(), "go", "test")
	for _, arg := range g.arguments() {
		if strings.Contains(arg, "^") {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}

func (g goTest) execute(goCommand string) result {
	cmd := exec.Command(goCommand, append([]string{"test", "-json"}, g.arguments()...)...) //nolint:gosec // the go command of the developer, and no shell
	cmd.Env = append(os.Environ(), g.environment()...)
	events, err := cmd.CombinedOutput()
	r, rest := parse(events)
	if err != nil && !r.testsExplainFailure() {
		r.crash = rest + err.Error() + "\n"
	}
	return r
}

// testsExplainFailure reports whether the failed tests are all that went wrong. If the process has died, one of them must
// have the panic.
func (r result) testsExplainFailure() bool {
	return slices.ContainsFunc(r.ended, func(e ending) bool {
		return e.failed && (r.unfinished == 0 || strings.Contains(e.output, "\npanic: "))
	})
}

// parse reads the events of go test -json. rest is the output that belongs to no test that has ended.
func parse(events []byte) (r result, rest string) {
	r.times = map[string]time.Duration{}
	outputs := map[string][]byte{}
	failedBelow := map[string]int{} // the index in r.ended of a test's last failed subtest
	var order []string
	for line := range bytes.Lines(events) {
		var e struct {
			Action, Test, Output string
			Elapsed              float64
		}
		if json.Unmarshal(line, &e) != nil {
			e.Output = string(line) // an error of the go command
		}
		if _, isKnown := outputs[e.Test]; !isKnown {
			order = append(order, e.Test)
			outputs[e.Test] = nil
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			outputs[e.Test] = append(outputs[e.Test], e.Output...)
		}
		if e.Action == "run" {
			r.unfinished++
		}
		if !slices.Contains([]string{"pass", "fail", "skip"}, e.Action) {
			continue
		}
		elapsed := time.Duration(e.Elapsed * float64(time.Second))
		if e.Test == "" {
			r.took = elapsed
			continue
		}
		r.unfinished--
		subtest, hasFailedSubtest := failedBelow[e.Test]
		switch {
		case hasFailedSubtest:
			// The parent's output has the panic of a subtest, and often the log of a relay that the subtests share.
			r.ended[subtest].output += string(outputs[e.Test])
			r.ended = append(r.ended, ending{test: e.Test})
		case e.Action == "fail":
			for parent, _, ok := strings.CutLast(e.Test, "/"); ok; parent, _, ok = strings.CutLast(parent, "/") {
				failedBelow[parent] = len(r.ended)
			}
			r.ended = append(r.ended, ending{test: e.Test, failed: true, output: string(outputs[e.Test])})
		case e.Action == "pass":
			r.ended = append(r.ended, ending{test: e.Test})
		}
		top, _, _ := strings.Cut(e.Test, "/")
		r.times[top] += elapsed // a test's own time leaves out its parallel subtests
		outputs[e.Test] = nil
		delete(failedBelow, e.Test)
	}
	var unclaimed []byte
	for _, test := range order {
		unclaimed = append(unclaimed, outputs[test]...)
	}
	return r, string(unclaimed)
}
