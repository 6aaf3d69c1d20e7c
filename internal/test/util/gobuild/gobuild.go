// Package gobuild compiles programs for tests, and keeps Go's test cache from outliving their source.
//
// The cache notices only the files that the test's own process opens, and not those that a child `go build` reads.
// Without this package, a test that runs a broken program would go on printing "ok (cached)".
package gobuild

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// Program compiles a main package into the file binary. The flags are those of `go build`.
func Program(t testing.TB, binary, pkg string, flags ...string) {
	t.Helper()
	args := slices.Concat(flags, []string{pkg})
	Track(t, args...)
	goCommand(t, slices.Concat([]string{"build", "-ldflags=-s -w", "-o", binary}, args))
}

// Track makes the test's cached result depend on the source of some packages and of all that they import from this
// module, on their embedded files, and on go.mod. args are the flags and packages of `go list`.
//
// It must be called from a test, because Go records nothing before [testing.M.Run].
func Track(t testing.TB, args ...string) {
	t.Helper()
	list := goCommand(t, slices.Concat([]string{"list", "-deps", "-json=Dir,Module,EmbedFiles"}, args))
	var paths []string
	for packages := json.NewDecoder(bytes.NewReader(list)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			t.Fatalf("failed to read the output of go list: %v", err)
		}
		paths = append(paths, p.inputs()...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}

// listedPackage is a package as `go list` prints it.
type listedPackage struct {
	Dir    string
	Module struct {
		Main  bool
		GoMod string
	}
	EmbedFiles []string
}

// inputs returns the paths to open. For a folder the cache records the name, size and time of each entry, so it notices
// a new file too. Other modules need no paths, because go.mod fixes their versions.
func (p listedPackage) inputs() []string {
	if !p.Module.Main {
		return nil
	}
	paths := []string{p.Module.GoMod, p.Dir}
	for _, file := range p.EmbedFiles {
		for folder := filepath.Dir(file); folder != "."; folder = filepath.Dir(folder) {
			paths = append(paths, filepath.Join(p.Dir, folder))
		}
	}
	return paths
}

func goCommand(t testing.TB, args []string) (stdout []byte) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...) //nolint:gosec // the test chooses the arguments
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s failed: %v\n%s", cmd, err, &stderr)
	}
	return stdout
}
