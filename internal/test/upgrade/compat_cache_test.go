//go:build long

package upgrade

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"sync"
	"testing"
)

func (r release) checkout(t *testing.T) tree {
	t.Helper()
	dir := filepath.Join(cache, r.commit, "src")
	return tree{r.commit, produce(t, dir, true, func(to string) error {
		archive := to + ".tar"
		defer os.Remove(archive)
		if _, err := current.run("git", "archive", "-o", archive, r.commit); err != nil {
			return fmt.Errorf("the release is not in the history of git (a shallow clone needs `git fetch --unshallow`): %w", err)
		}
		if err := os.Mkdir(to, 0o700); err != nil {
			return err
		}
		_, err := current.run("tar", "-xf", archive, "-C", to)
		return err
	})}
}

var produced sync.Map // by path: a func() error that runs once

func produce(t *testing.T, path string, keep bool, write func(to string) error) string {
	t.Helper()
	path, err := produceOnce(path, keep, write)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// produceOnce makes a file or folder once per run, or once for all runs and clones if keep is set, and
// returns where it is. What an interrupted run has left half done is never taken for complete.
func produceOnce(path string, keep bool, write func(to string) error) (string, error) {
	if keep {
		path = keptPath(path)
	}
	isKept := func() bool {
		_, err := os.Stat(path)
		return keep && err == nil
	}
	once, _ := produced.LoadOrStore(path, sync.OnceValue(func() error {
		if isKept() {
			return nil
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		work, err := os.MkdirTemp(filepath.Dir(path), "partial")
		if err != nil {
			return err
		}
		defer os.RemoveAll(work)
		partial := filepath.Join(work, filepath.Base(path))
		if err := write(partial); err != nil {
			return err
		}
		if !keep {
			return errors.Join(os.RemoveAll(path), os.Rename(partial, path))
		}
		// A run in another clone may have been faster.
		if err := os.Rename(partial, path); !isKept() {
			return err
		}
		return nil
	}))
	return path, once.(func() error)()
}

// keptPath moves a path below cache, which names the commit, into the folder of .ci/cached.
func keptPath(path string) string {
	root := os.Getenv("TOOLS_CACHE")
	if root == "" {
		userCache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
		root = filepath.Join(userCache, "blindpost-tools")
	}
	return filepath.Join(root, "compat-"+recipes(), must(filepath.Rel(cache, path)))
}

// recipes is a hash of the version of Go and of the files here that say how something is made,
// so that nothing is kept across a change of either.
var recipes = sync.OnceValue(func() string {
	makesSomething := regexp.MustCompile(`\b(produce|produceOnce|build)\(`)
	hash := sha256.New()
	fmt.Fprintln(hash, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	for _, name := range must(filepath.Glob("compat_*_test.go")) {
		if source := must(os.ReadFile(name)); makesSomething.Match(source) {
			hash.Write(source)
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
})
