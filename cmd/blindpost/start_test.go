//go:build unix && !race

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// A coding agent starts this program for every hook event, so startup must be cheap. These limits are slightly above
// the bytes that all package initialisers, and ours alone, allocate. They exclude the ballast, the unused block that
// postpones garbage collection. Before you raise one, move the work out of its initialiser with sync.OnceValue.
const (
	maxStartBytes    = 9_300_000
	maxOwnStartBytes = 450_000
)

// traceStart returns what the runtime says about the initialisers and the collections of this binary.
func traceStart(t *testing.T) string {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "version")
	cmd.Args[0] = "blindpost" // TestMain then runs the command
	// A concurrent collection might end only after the process, and so never be printed.
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1,gctrace=1,gcstoptheworld=1", "GOGC=", "GOMEMLIMIT=")
	said, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("blindpost version failed: %v: %s", err, said)
	}
	return string(said)
}

// The order of initialisers follows from the imports, and nothing else would notice a change.
func TestTheBallastComesBeforeTheAWSSDK(t *testing.T) {
	before, _, found := strings.Cut(traceStart(t), "/cli/ballast ")
	if !found || strings.Contains(before, "github.com/") {
		t.Errorf("these are initialised before the ballast:\n%s", before)
	}
}

func TestAStartCollectsOnceAndAllocatesLittle(t *testing.T) {
	trace := traceStart(t)
	if collections := regexp.MustCompile(`gc \d+ @.*`).FindAllString(trace, -1); len(collections) != 1 {
		t.Errorf("only the ballast may cause a collection, but there are these: %q", collections)
	}
	var all, own int
	for _, line := range regexp.MustCompile(`init (\S+) @.*, (\d+) bytes`).FindAllStringSubmatch(trace, -1) {
		if strings.HasSuffix(line[1], "/cli/ballast") {
			continue
		}
		bytes, _ := strconv.Atoi(line[2])
		all += bytes
		if strings.Contains(line[1], "blindpost") {
			own += bytes
		}
	}
	t.Logf("the initialisers allocate %d bytes, and ours %d of them", all, own)
	if own == 0 || own > maxOwnStartBytes || all > maxStartBytes {
		t.Errorf("want the initialisers to allocate at most %d bytes, and ours 1 to %d; `GODEBUG=inittrace=1 blindpost version` shows each package", maxStartBytes, maxOwnStartBytes)
	}
}
