package chaos

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	floodsFlag  = flag.Duration("floods", 0, "how long TestFloods/ManyAddresses lasts; 0 means 10m, or 45s with -short")
	onlyFlag    = flag.String("only", "", "the name of one flood")
	profileFlag = flag.String("profile", "", "write a CPU profile of the relay for the first half of the floods to this file")
)

const (
	descriptors = 600
	diskBytes   = 200 << 20
	memoryBytes = 256 << 20
	groupCount  = 50
)

var aelosSecret = strings.Repeat("floods", 6)

// TestFloods floods the real relay binary with abusive traffic from unknown clients, while legitimate ones use it.
// It needs all of 127.0.0.0/8 on the loopback interface, which only Linux has.
func TestFloods(t *testing.T) {
	if *targetFlag != "" {
		runFloods(t)
		return
	}
	u := newRun(t)
	t.Run("OneAddress", func(t *testing.T) { testOneAddress(t, u) })
	t.Run("GreedyClient", func(t *testing.T) { testGreedyClient(t, u) })
	t.Run("ManyAddresses", func(t *testing.T) { testManyAddresses(t, u) })
}

// serveConfined starts a relay with default settings and tight resource limits.
func (u *run) serveConfined(t *testing.T) (*scenario, resourceLimits) {
	t.Helper()
	limits := newResourceLimits(t)
	secret := filepath.Join(t.TempDir(), "aelos.secret")
	if err := os.WriteFile(secret, []byte(aelosSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := append([]string{"--aelos-secret-file", secret}, limits.flags...)
	if *profileFlag != "" {
		flags = append(flags, "--pprof")
	}
	s := u.newDefaultScenario(t, filepath.Join(limits.folder, "data"), flags...)
	s.dialAs = ownAddress
	s.relay.Command = limits.command(u.binary)
	s.relay.Serve()
	return s, limits
}

// All kinds of flood run at once, each from addresses of its own. Legitimate clients (the probes, and one group
// that uses the client library) must lose no message and no connection, and the relay must stay within its limits of
// descriptors, memory and disk.
func testManyAddresses(t *testing.T, u *run) {
	s, limits := u.serveConfined(t)
	s.patience = returnBound
	// This pace is within the default rate limits.
	at := pace{liveEvery: 2 * time.Second, storedEvery: 6 * time.Second, away: 4 * time.Second, stay: 8 * time.Second}
	library := s.newLibraryGroup()
	var probes []*probe
	for _, h := range s.newGroups(groupCount, 2) {
		p := s.pacedProbe(h, at)
		p.retry.Store(true) // a busy machine may be too late for a handshake
		probes = append(probes, p)
	}
	stopLibrary := library.start(at)
	endWatch := watch(t, s.relay)

	began := time.Now()
	duration := cmp.Or(*floodsFlag, shortOrFull(45*time.Second, 10*time.Minute))
	var profiling sync.WaitGroup
	if *profileFlag != "" {
		profiling.Go(func() {
			if err := profile(s.relay, *profileFlag, duration/2); err != nil {
				t.Error(err)
			}
		})
	}
	tallies, err := floodFromChild(s.relay, duration)
	if err != nil {
		t.Error(err)
	}
	profiling.Wait()
	stopLibrary()
	live, login := s.endProbes(probes)
	sum := s.wantAllArrived()
	used := endWatch()

	report("floods", began, "on %s; %d groups of bystanders: %d live messages (%v), %d stored, %d logins (%v)",
		limits, len(probes), len(live), live, sum.Sent-sum.Live, len(login), login)
	fmt.Printf("    most at any time: %d of %d descriptors, %d MB resident (%s), file %.1f MB, %.1f of %.1f MB in use\n",
		used.files, descriptors, used.resident>>20, limits.charged(), float64(used.file)/(1<<20), float64(used.inUse)/(1<<20), float64(used.usable)/(1<<20))
	fmt.Printf("    heap %d MB, runtime %d MB, unsent %d MB, %.0f s of processor\n", used.heap>>20, used.runtime>>20, used.unsent>>20, used.cpu)
	for _, f := range tallies {
		fmt.Printf("    %-13s %7d done, %7d refused or cut, from %d addresses; %d %s\n", f.Name, f.Done, f.Refused, f.Addresses, f.Effective, f.Needs)
		if err := f.check(); err != nil {
			t.Error(err)
		}
	}
	if len(live) == 0 || len(login) == 0 {
		t.Errorf("the bystanders had %d live messages and %d logins, want some of each: the run is too short", len(live), len(login))
	}
	if used.files >= descriptors || used.resident > memoryBytes || used.file > used.ceiling {
		t.Errorf("peak usage is %+v, want descriptors, memory and the file within their limits", used)
	}
	s.relay.Stop()
	s.relay.WantNoErrors()
	if t.Failed() {
		t.Log(s.relay.LastLog())
	}
}

// endProbes checks that the probes still have their connections, and returns what they have measured. It connects
// each visitor once more, for the stored messages that still wait.
func (s *scenario) endProbes(probes []*probe) (live, login Latencies) {
	s.t.Helper()
	for _, p := range probes {
		ownLive, ownLogin := p.end()
		live = append(live, ownLive...)
		login = append(login, ownLogin...)
		for _, stayed := range []*peer{p.agent, p.phone} {
			if _, err := stayed.barrier(); err != nil {
				s.t.Errorf("%s, a bystander, is cut off: %v", stayed.m, err)
			}
		}
		if visitor := p.connectVisitor(s.t.Context()); visitor != nil {
			s.t.Cleanup(visitor.abort)
		}
	}
	return live, login
}
