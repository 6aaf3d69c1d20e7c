//go:build linux && strangers

package strangers

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/chaos"
)

var (
	strangersFlag = flag.Duration("strangers", 45*time.Second, "how long to flood the relay")
	onlyFlag      = flag.String("only", "", "the name of one flood")
	profileFlag   = flag.String("profile", "", "write a CPU profile of the relay for the first half of the run to this file")
	binaryFlag    = flag.String("binary", "", "path of a prebuilt relay binary")
)

const (
	descriptors = 600
	diskBytes   = 200 << 20
	memoryBytes = 256 << 20
	groupCount  = 50
	stepTimeout = 90 * time.Second
)

// TestStrangers floods a relay with abusive traffic from unknown clients. Legitimate clients must lose
// no message, and the relay must stay within its limits of descriptors, memory and disk.
func TestStrangers(t *testing.T) {
	r, limits := open(t)
	ledger := chaos.NewLedger()
	groups := newGroups(t, r, ledger)
	endWatch := watch(t, r)

	ctx, stop := context.WithTimeout(t.Context(), *strangersFlag)
	defer stop()
	var living, flooding sync.WaitGroup
	for _, h := range groups {
		living.Go(func() { h.run(ctx) })
	}
	began := time.Now()
	var tallies []tally
	flooding.Go(func() {
		var err error
		if tallies, err = floodFromChild(r); err != nil {
			t.Error(err)
		}
	})
	if *profileFlag != "" {
		if err := profile(r, *profileFlag, *strangersFlag/2); err != nil {
			t.Error(err)
		}
	}
	living.Wait()
	flooding.Wait()
	took := time.Since(began)
	sum := ledger.WantAllArrived(t, stepTimeout)
	live, login, retries := measured(groups)
	used := endWatch()

	fmt.Printf("strangers: %v on %s\n", took.Round(time.Second), limits)
	fmt.Printf("strangers: %d households, %d live messages (%v), %d stored, %d returns (%v); %d attempts too late\n",
		len(groups), len(live), live, sum.Sent-sum.Live, len(login), login, retries)
	fmt.Printf("strangers: most at any time: %d of %d descriptors, %d MB resident (%s), file %.1f MB, %.1f of %.1f MB in use\n",
		used.files, descriptors, used.resident>>20, limits.charged(), float64(used.file)/(1<<20), float64(used.inUse)/(1<<20), float64(used.usable)/(1<<20))
	fmt.Printf("strangers: heap %d MB, runtime %d MB, unsent %d MB, %.0f s of processor\n", used.heap>>20, used.runtime>>20, used.unsent>>20, used.cpu)
	for _, f := range tallies {
		fmt.Printf("strangers: %-12s %7d done, %7d refused or cut, from %d addresses; %d %s\n", f.Name, f.Done, f.Refused, f.Addresses, f.Effective, f.Needs)
		if err := f.check(); err != nil {
			t.Error(err)
		}
	}
	if len(live) == 0 || len(login) == 0 {
		t.Errorf("the groups had %d live messages and %d returns, want some of each: the run is too short", len(live), len(login))
	}
	if used.files >= descriptors || used.resident > memoryBytes || used.file > used.ceiling {
		t.Errorf("peak usage is %+v, want descriptors, memory and the file within their limits", used)
	}
	r.Stop()
	r.WantNoErrors()
	if t.Failed() {
		fmt.Fprintf(os.Stderr, "%s\n", r.LastLog())
	}
}
