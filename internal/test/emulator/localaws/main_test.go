//go:build aws

package localaws_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/util/gobuild"
)

// root is the relative path of the repository.
const root = "../../../.."

// tree is the absolute path of the repository. binaries is the folder with the compiled functions
// and front, which all tests share.
var tree, binaries string

func TestMain(m *testing.M) {
	os.Exit(run(m))
}

func run(m *testing.M) int {
	fail := func(err error) int {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	dir, err := os.MkdirTemp("", "localaws")
	if err != nil {
		return fail(err)
	}
	defer os.RemoveAll(dir)
	binaries = dir
	if tree, err = filepath.Abs(root); err != nil {
		return fail(err)
	}
	if err := localaws.Build(tree, dir); err != nil {
		return fail(err)
	}
	if err := localaws.BuildFront(tree, dir); err != nil {
		return fail(err)
	}
	return m.Run()
}

// trackSource keeps a cached result from outliving the source of the binaries. Go records nothing that TestMain reads.
func trackSource(t *testing.T) {
	t.Helper()
	packages := []string{"blindpost/cmd/blindpost"}
	for _, folder := range localaws.Names {
		packages = append(packages, "blindpost/functions/"+folder)
	}
	gobuild.Track(t, packages...)
}
