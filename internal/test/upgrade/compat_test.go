//go:build judges

package upgrade

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releases are the released commits, oldest first. The tests named TestCompat* check this tree
// against each, as docs/development/compatibility.md describes. They call an incompatibility a break. A test
// named *Planted introduces one on purpose, to show that the check can fail.
var releases = []release{
	{commit: "6d87cb1", version: "v0.0.1", stackChanged: true, packages: []string{"shared/skaldclient", "shared/dialect/agentknock/peer", "shared/dialect/aelos/peer", "shared/standalone"}},
	{commit: "4ea5228", version: "v0.1.0"},
	{commit: "5df036dc", version: "v0.2.0", asks: true, allMixes: true},
	{commit: "b1686414", version: "v0.3.0", asks: true, setsUp: true},
	{commit: "153931de", version: "v0.4.0", asks: true, setsUp: true, guards: true},
	{commit: "9b1701eb", version: "v0.5.0", asks: true, setsUp: true, guards: true},
	{commit: "e392357e", version: "v0.6.0", asks: true, setsUp: true, guards: true},
	{commit: "5acc4096", version: "v0.7.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "12b724b7", version: "v0.8.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "cb404129", version: "v0.9.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "61bbdbeb", version: "v0.10.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "5d91d07e", version: "v0.11.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "470b99a0", version: "v0.12.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "6be14f35", version: "v0.13.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "a1d43b90", version: "v0.14.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "73c00dfd", version: "v0.15.0", asks: true, setsUp: true, guards: true, hasNpm: true},
	{commit: "5b178a58", version: "v0.16.0", asks: true, setsUp: true, guards: true, hasNpm: true},
}

type release struct {
	commit string
	// version is the heading of its section in the changelog.
	version string
	// packages are the Go packages that it offered to users; nil for all that can be imported.
	packages []string
	// stackChanged says that a later release has changed its stack in ways that cannot be undone.
	stackChanged bool
	// asks says that it has `blindpost ask` and the commands around it.
	asks bool
	// setsUp says that it has `blindpost setup` and the commands that came with it: run, bridge, status, export,
	// away, back, hook install, mcp and aws.
	setsUp bool
	// guards says that it has the outbox, alarms, passkeys and several approvals.
	guards bool
	// hasNpm says that it has the npm package.
	hasNpm bool
	// allMixes runs it in every mix of old and new parts, instead of a selection.
	allMixes bool
}

// tree is a checkout of this project: a release, or the working tree.
type tree struct{ name, dir string }

var (
	current = tree{"current", must(filepath.Abs("../../.."))}
	// cache holds what each run makes anew. The dot hides it from tests that walk the tree.
	// What is kept has a path below it too, which keptPath translates.
	cache = filepath.Join(current.dir, "bin", ".compat")
)

var whichReleases = flag.String("releases", "all", "the releases to check: all, newest, older, or one version such as v0.5.0")

func chosenReleases(t *testing.T) []release {
	newest := len(releases) - 1
	chosen := map[string][]release{"all": releases, "newest": releases[newest:], "older": releases[:newest]}[*whichReleases]
	if i := slices.IndexFunc(releases, func(r release) bool { return r.version == *whichReleases }); i >= 0 {
		chosen = releases[i : i+1]
	}
	if chosen == nil {
		t.Fatalf("RELEASES must be all, newest, older or a released version, not %q", *whichReleases)
	}
	return chosen
}

// eachRelease runs a parallel subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, r release, old tree)) {
	t.Parallel()
	for _, r := range chosenReleases(t) {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			test(t, r, r.checkout(t))
		})
	}
}

// run returns the standard output of a program that has to succeed.
func (tr tree) run(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	var stderr bytes.Buffer
	cmd.Dir = tr.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %s %s: %w\n%s%s", tr.name, program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// wantNone fails the test with each break.
func wantNone(t *testing.T, breaks []string) {
	t.Helper()
	for _, b := range breaks {
		t.Error(b)
	}
}

// wantBreaks checks the result of a deliberate incompatibility. Each string in want must occur in exactly one
// of breaks, and there must be no further breaks.
func wantBreaks(t *testing.T, breaks []string, want ...string) {
	t.Helper()
	ok := len(breaks) == len(want)
	for _, w := range want {
		found := 0
		for _, b := range breaks {
			if strings.Contains(b, w) {
				found++
			}
		}
		ok = ok && found == 1
	}
	if !ok {
		t.Errorf("the check reports:\n%s\nwant one break for each of %q", strings.Join(breaks, "\n"), want)
	}
}

// writeTree makes a tree of files, by their paths.
func writeTree(t *testing.T, files map[string]string) tree {
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		check(os.MkdirAll(filepath.Dir(path), 0o700))
		check(os.WriteFile(path, []byte(content), 0o600))
	}
	return tree{"planted", dir}
}

// sources are the Go files of the product below some folders, without tests, by their paths in the tree.
func (tr tree) sources(folders ...string) map[string]string {
	all := map[string]string{}
	for _, folder := range folders {
		check(fs.WalkDir(os.DirFS(tr.dir), folder, func(path string, e fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil:
				return err
			case e.IsDir() && slices.Contains([]string{"proof", "conformance", "sim", "testdata"}, e.Name()):
				return fs.SkipDir
			case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
				all[path] = tr.read(path)
			}
			return nil
		}))
	}
	return all
}

func (tr tree) read(path string) string {
	return string(must(os.ReadFile(filepath.Join(tr.dir, path))))
}

func (tr tree) has(path string) bool {
	_, err := os.Stat(filepath.Join(tr.dir, path))
	return err == nil
}

// captures are the first groups of all matches.
func captures(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// atLeast guards against a check that passes because it has found nothing to compare.
func atLeast(t *testing.T, least, found int, what string) {
	t.Helper()
	if found < least {
		t.Fatalf("%d %s were found, want at least %d: the check cannot read this release", found, what, least)
	}
}
