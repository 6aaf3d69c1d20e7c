//go:build long

package upgrade

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/mod/semver"
)

// releases are the released commits, oldest first. The tests named TestCompat* check this tree against them, as
// docs/development/compatibility.md describes: stored data against each, and all else against the newest. They call an
// incompatibility a break. A test named *Planted introduces one on purpose, to show that the check can fail.
var releases = []release{
	{"6d87cb1", "v0.0.1"},
	{"4ea5228", "v0.1.0"},
	{"5df036dc", "v0.2.0"},
	{"b1686414", "v0.3.0"},
	{"153931de", "v0.4.0"},
	{"9b1701eb", "v0.5.0"},
	{"e392357e", "v0.6.0"},
	{"5acc4096", "v0.7.0"},
	{"12b724b7", "v0.8.0"},
	{"cb404129", "v0.9.0"},
	{"61bbdbeb", "v0.10.0"},
	{"5d91d07e", "v0.11.0"},
	{"470b99a0", "v0.12.0"},
	{"6be14f35", "v0.13.0"},
	{"a1d43b90", "v0.14.0"},
	{"73c00dfd", "v0.15.0"},
	{"5b178a58", "v0.16.0"},
	{"b02bfc74", "v0.17.0"},
	{"48c403a6", "v0.18.0"},
	{"5ca2067f", "v0.19.0"},
}

// release is a commit, and the heading of its section in the changelog.
type release struct{ commit, version string }

var newest = releases[len(releases)-1]

// These are the first releases that store each kind of data.
const (
	sinceFirst    = "v0.0.1"
	sinceStack    = "v0.1.0" // the stack before it cannot be updated without replacing resources
	sinceAsk      = "v0.2.0"
	sinceSetup    = "v0.3.0" // with `hook install` and `aws deploy`
	sinceOutbox   = "v0.4.0"
	sinceAlarms   = "v0.4.0"
	sinceHosts    = "v0.5.0"
	sinceRepeat   = "v0.6.0" // with pictures and outstanding removals
	sinceNpm      = "v0.7.0"
	sinceRenew    = "v0.16.0" // with warnings of expiry
	sinceCheckIns = "v0.17.0" // those that wait for the relay
	sinceTotals   = "v0.18.0" // with labels that admit nobody
)

func (r release) isBefore(version string) bool { return semver.Compare(r.version, version) < 0 }

// releaseOf is for a test that needs one particular release.
func releaseOf(version string) release {
	return releases[slices.IndexFunc(releases, func(r release) bool { return r.version == version })]
}

var whichReleases = flag.String("releases", "", "the releases to check: all, newest, older, or one version such as v0.5.0")

// chosenReleases returns nil if the flag names no release.
func chosenReleases() []release {
	switch cmp.Or(*whichReleases, "all") {
	case "all":
		return releases
	case "newest":
		return []release{newest}
	case "older":
		return releases[:len(releases)-1]
	}
	for _, r := range releases {
		if r.version == *whichReleases {
			return []release{r}
		}
	}
	return nil
}

// progress records what a run has done, because `go test` passes if its pattern matches no test.
var progress struct{ wantedRelease, gotRelease, planted atomic.Bool }

func TestMain(m *testing.M) {
	flag.Parse()
	if chosenReleases() == nil {
		fmt.Printf("RELEASES must be all, newest, older or a released version, not %q\n", *whichReleases)
		os.Exit(2)
	}
	status := m.Run()
	onlyPlanted := progress.planted.Load() && !progress.wantedRelease.Load()
	if status == 0 && *whichReleases != "" && !progress.gotRelease.Load() && !onlyPlanted {
		fmt.Printf("nothing was checked: COMPAT must name a part that applies to RELEASES=%s\n", *whichReleases)
		status = 1
	}
	os.Exit(status)
}

// isChosen reports whether this run checks a release.
func isChosen(r release) bool {
	progress.wantedRelease.Store(true)
	if !slices.Contains(chosenReleases(), r) {
		return false
	}
	progress.gotRelease.Store(true)
	return true
}

// eachRelease runs a parallel subtest for each release from the version since on. It is for checks of stored data.
func eachRelease(t *testing.T, since string, test func(t *testing.T, r release, old tree)) {
	t.Parallel()
	for _, r := range releases {
		if !r.isBefore(since) && isChosen(r) {
			t.Run(r.commit, func(t *testing.T) {
				t.Parallel()
				test(t, r, r.checkout(t))
			})
		}
	}
}

// eachUpgrade is eachRelease with the paths of the release's binary and of the working tree's.
func eachUpgrade(t *testing.T, since string, test func(t *testing.T, r release, old, now string)) {
	eachRelease(t, since, func(t *testing.T, r release, old tree) { test(t, r, old.binary(t), current.binary(t)) })
}

// only makes a test parallel, and skips it unless this run checks the release.
func only(t *testing.T, r release) tree {
	t.Helper()
	if !isChosen(r) {
		t.Skipf("this check is for %s", r.version)
	}
	t.Parallel()
	return r.checkout(t)
}

// binaries calls [only], and returns the paths of the release's binary and of the working tree's.
func binaries(t *testing.T, r release) (old, now string) {
	t.Helper()
	return only(t, r).binary(t), current.binary(t)
}
