//go:build unix

package main

import (
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/util/gobuild"
	"blindpost/internal/test/util/shortform"
)

// TestMain makes this binary the aelos of the scripts.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"aelos": main}) }

func TestScripts(t *testing.T) {
	shortform.Skip(t)
	binary := filepath.Join(t.TempDir(), "blindpost")
	gobuild.Program(t, binary, "blindpost/cmd/blindpost")
	t.Run("binary", func(t *testing.T) {
		t.Parallel()
		harness.Run(t, "testdata", harness.Versions{Command: binary})
	})
	t.Run("local stack", func(t *testing.T) {
		t.Parallel()
		harness.RunFiles(t, []string{"testdata/restart.txtar"}, harness.Versions{Command: binary, Lambda: harness.BuildLambda(t)})
	})
}
