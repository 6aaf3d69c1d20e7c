package chaos

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/seeds"
)

var (
	chaosFlag  = flag.Bool("chaos", false, "run TestFaults and TestFloods; -short selects their short forms")
	seedFlag   = flag.Uint64("seed", 0, "seed of the random choices; 0 means $START, or 1")
	binaryFlag = flag.String("binary", "", "path of a prebuilt relay binary")
)

// TestMain also serves as the launcher of a relay whose disk calls are intercepted; see runHeld.
func TestMain(m *testing.M) {
	if runHeld() {
		return
	}
	os.Exit(m.Run())
}

// run is what the scenarios of a run share.
type run struct {
	binary  string
	files   string // folder of logs and scrapes
	seed    uint64
	codec   *payloadCodec
	secrets *suite.Secrets
}

// newRun skips the test unless -chaos is set. When the test ends, the run searches its logs for secrets.
func newRun(t *testing.T) *run {
	t.Helper()
	if !*chaosFlag {
		t.Skip("only with -chaos; make chaos does it")
	}
	u := &run{
		binary: *binaryFlag, files: t.TempDir(), seed: *seedFlag,
		codec: newPayloadCodec(), secrets: suite.NewSecrets(),
	}
	if u.seed == 0 {
		u.seed = seeds.First(t)
	}
	t.Logf("seed %d", u.seed)
	if u.binary == "" {
		u.binary = rig.Build(t)
	}
	u.secrets.Add("payload", u.codec.body[:])
	u.secrets.Add("a nonce", u.codec.nonce[:])
	t.Cleanup(func() { u.wantNoLeaks(t) })
	return u
}

// TestFaults injects crashes, disk faults and network faults into the real relay binary, and checks
// that no accepted message is lost and no secret is logged.
func TestFaults(t *testing.T) {
	u := newRun(t)
	for _, tt := range []struct {
		name string
		play func(*testing.T, *run)
		// parallel is for those that mostly wait: they run at the end, at once.
		parallel bool
	}{
		{"Kill", testKill, false},
		{"FullDisk", testFullDisk, false},
		{"HalfCommit", testHalfCommit, false},
		{"Storm", testStorm, false},
		{"Soak", testSoak, false},
		{"Vanish", testVanish, true},
		{"Stopped", testStopped, true},
		{"BadDisk", testBadDisk, true},
		{"SlowReader", testSlowReader, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.parallel {
				t.Parallel()
			}
			tt.play(t, u)
		})
	}
}

// newScenario sets up a scenario with a relay that is not started. The flags come after, and win over,
// those that every scenario has: no limits on rates, and everything logged.
func (u *run) newScenario(t *testing.T, data string, flags ...string) *scenario {
	t.Helper()
	flags = append([]string{
		"--sockets-per-ip", "0", "--handshakes-per-ip", "0", "--connections-per-ip", "0",
		"--messages-per-minute", "0", "--control-frames-per-minute", "0",
		"--shutdown-spread", "0s", "--log-level", "debug", "--pprof",
	}, flags...)
	return u.newDefaultScenario(t, data, flags...)
}

// newDefaultScenario is like newScenario, but the relay has its default settings apart from flags.
func (u *run) newDefaultScenario(t *testing.T, data string, flags ...string) *scenario {
	t.Helper()
	return scenarioOf(t, NewRelay(t, u.binary, u.files, data, flags...), u.codec, u.secrets)
}

// wantNoLeaks searches all logs and metrics of the relays for secrets.
func (u *run) wantNoLeaks(t *testing.T) {
	began := time.Now()
	files, err := filepath.Glob(filepath.Join(u.files, "*"))
	if err != nil {
		t.Fatal(err)
	}
	var logs, scrapes int
	var logSize, scrapeSize int64
	for _, file := range files {
		size, found := u.searchFile(t, file)
		for _, f := range found {
			t.Errorf("%s leaks %s in line %d", filepath.Base(file), f.what, f.line)
		}
		if filepath.Ext(file) == ".log" {
			logs++
			logSize += size
		} else {
			scrapes++
			scrapeSize += size
		}
	}
	report("leak", began, "%d KB of %d logs and %d KB of %d scrapes searched for %d secrets in all their forms",
		logSize>>10, logs, scrapeSize>>10, scrapes, u.secrets.Count())
	if !t.Failed() && len(files) > 0 && (logSize == 0 || scrapeSize == 0) {
		t.Error("there was nothing to search")
	}
}

func (u *run) searchFile(t *testing.T, file string) (int64, []finding) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, found, err := search(u.secrets, f)
	if err != nil {
		t.Fatal(err)
	}
	return size, found
}

// report prints the line of a scenario.
func report(name string, began time.Time, format string, args ...any) {
	fmt.Printf("chaos %-11s %5.1f s  %s\n", name, time.Since(began).Seconds(), fmt.Sprintf(format, args...))
}

// shortOrFull returns short with -short, and full otherwise.
func shortOrFull[T int | time.Duration](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}
