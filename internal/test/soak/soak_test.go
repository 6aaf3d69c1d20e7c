//go:build unix

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/shortform"
)

// The subtest of TestRare fails in every tenth run of a process, and only with four processors.
var module = map[string]string{
	"go.mod": "module m\ngo 1.27\n",
	"rare/rare_test.go": `package rare
import ("runtime"; "testing")
var runs int
func TestRare(t *testing.T) {
	t.Run("it's (rare)", func(t *testing.T) {
		if runs++; runs%10 == 0 && runtime.GOMAXPROCS(0) == 4 { t.Error("the planted reason") }
	})
	t.Run("sound", func(t *testing.T) { t.Log("chatter") })
}`,
	"sound/sound_test.go":     "package sound\nimport \"testing\"\nfunc TestSound(t *testing.T) {}",
	"crash/crash_test.go":     "package crash\nimport \"testing\"\nfunc TestCrash(t *testing.T) { go panic(\"planted\"); select {} }",
	"invalid/invalid_test.go": "package invalid\nvar _ = missing",
	// go test gives the panic of a subtest to its parent.
	"subtest/subtest_test.go": `package subtest
import "testing"
func TestParent(t *testing.T) {
	t.Run("paused", func(t *testing.T) { t.Parallel() })
	t.Run("sub", func(t *testing.T) { panic("planted") })
}`,
	"both/both_test.go": `package both
import "testing"
func TestParent(t *testing.T) {
	t.Run("fails", func(t *testing.T) { t.Fail() })
	t.Run("crashes", func(t *testing.T) { go panic("planted"); select {} })
}`,
}

// soakModule gives each of the module's packages a number of turns, and returns the report.
func soakModule(t *testing.T, turns int, packages ...string) (passed bool, report string) {
	t.Helper()
	shortform.Skip(t)
	t.Chdir(t.TempDir())
	for name, text := range module {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	s := soak{goCommand: "go", seed: func() int32 { return 7 }, tally: newTally(&out)}
	for _, pkg := range packages {
		for number := range turns {
			s.take(t.Context(), turn{pkg, number})
		}
	}
	return s.tally.report(packages), out.String()
}

func TestARareFailureHasItsRateAndItsCommand(t *testing.T) {
	passed, report := soakModule(t, len(processors), "./rare")
	found := regexp.MustCompile(`(?m)^FAIL (.*)\n +(.*)$`).FindAllStringSubmatch(report, -1)
	if passed || len(found) != 1 || found[0][1] != "./rare TestRare/it's_(rare): 2 of 21 runs" {
		t.Fatalf("passed = %v, want only the subtest to fail 2 of 21 runs:\n%s", passed, report)
	}
	if strings.Count(report, "the planted reason") != 1 || strings.Contains(report, "chatter") {
		t.Errorf("want the output of the first failure, and no other:\n%s", report)
	}
	output, err := exec.Command("sh", "-c", found[0][2]).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "the planted reason") {
		t.Errorf("%s = %v, want the failure again:\n%s", found[0][2], err, output)
	}
}

func TestAFailureOutsideATestCounts(t *testing.T) {
	passed, report := soakModule(t, 1, "./crash", "./invalid")
	for _, want := range []string{"panic: planted", "undefined: missing", "./crash outside a test: 1 of 1", "./invalid outside a test: 1 of 1"} {
		if passed || !strings.Contains(report, want) {
			t.Errorf("passed = %v, want a failure with %q:\n%s", passed, want, report)
		}
	}
}

// A rare failure may not come again, so its first output must have the cause.
func TestThePanicOfASubtestIsPrinted(t *testing.T) {
	passed, report := soakModule(t, 1, "./subtest")
	if passed || !strings.Contains(report, "panic: planted") || !strings.Contains(report, " 1 kinds of failure") {
		t.Errorf("passed = %v, want one kind of failure, with its panic:\n%s", passed, report)
	}
}

func TestAFailedTestHidesNoCrash(t *testing.T) {
	passed, report := soakModule(t, 1, "./both")
	for _, want := range []string{"panic: planted", "./both outside a test: 1 of 1", "./both TestParent/fails: 1 of 1"} {
		if passed || !strings.Contains(report, want) {
			t.Errorf("passed = %v, want a failure with %q:\n%s", passed, want, report)
		}
	}
}

func TestSoundTestsPass(t *testing.T) {
	if passed, report := soakModule(t, 1, "./sound"); !passed || !strings.Contains(report, "21 runs") {
		t.Errorf("passed = %v, want 21 runs that pass:\n%s", passed, report)
	}
}

func TestAPackageThatHasNotRunIsNoSuccess(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	s := soak{tally: newTally(&out)}
	s.repeat(ctx, []string{"./late"}, 4)
	if passed := s.tally.report([]string{"./late"}); passed || !strings.Contains(out.String(), "./late") {
		t.Errorf("passed = %v, want a failure that names the package:\n%s", passed, &out)
	}
}

func TestTheSlowestTestsAreNotRepeated(t *testing.T) {
	times := map[string]time.Duration{"TestA": 0, "TestB": time.Second, "TestC": 2 * time.Second, "TestD": 3 * time.Second, "TestE": time.Minute, "TestF": time.Minute}
	if got, want := slowTests(times, time.Minute), []string{"TestD", "TestE", "TestF"}; !slices.Equal(got, want) {
		t.Errorf("slowTests = %v, want %v", got, want)
	}
}
