//go:build unix

package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/harness"
)

// TestMain makes this binary the blindpost of the scripts.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"blindpost": main}) }

func TestScripts(t *testing.T) {
	t.Parallel()
	harness.Run(t, "testdata/scripts", harness.Versions{})
}

// The compatibility check runs these scripts against later releases too.
func TestPromises(t *testing.T) {
	t.Parallel()
	harness.Run(t, "testdata/promises", harness.Versions{})
}
