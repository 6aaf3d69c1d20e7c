//go:build unix

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/util/shortform"
)

// TestMain makes this binary the blindpost of the scripts.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"blindpost": main}) }

func TestScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "scripts")
}

// The compatibility check runs these scripts against later releases too.
func TestPromises(t *testing.T) {
	t.Parallel()
	runScripts(t, "promises")
}

// shortScripts are those that run with -short, by folder.
var shortScripts = map[string][]string{
	"scripts": {
		"alarm-move", "alarm-rings", "ask-approval", "ask-question", "bridge-publishes", "client", "doctor-paired", "guide-agents",
		"guide-quickstart", "help", "introduce", "private-by-default", "secret-shared", "settings-overridden", "status",
	},
	"promises": {"agent-json", "mcp", "no-phone", "notify-run"},
}

func shortScriptFiles(folder string) (files []string) {
	for _, name := range shortScripts[folder] {
		files = append(files, filepath.Join("testdata", folder, name+".txtar"))
	}
	return files
}

func runScripts(t *testing.T, folder string) {
	if !shortform.Enabled() {
		harness.Run(t, filepath.Join("testdata", folder), harness.Versions{})
		return
	}
	harness.RunFiles(t, shortScriptFiles(folder), harness.Versions{})
}

// A command that has no script at all, such as demo, is tested from end to end in its own package.
func TestEachScriptedCommandHasAShortScript(t *testing.T) {
	all, err := filepath.Glob("testdata/[ps]*/*.txtar") // promises and scripts
	if err != nil || len(all) == 0 {
		t.Fatalf("no scripts were found: %v", err)
	}
	chosen := slices.Concat(shortScriptFiles("scripts"), shortScriptFiles("promises"))
	for _, command := range commands() {
		call := regexp.MustCompile(`(?m)^(exec|exits|start) .*\bblindpost ` + command.Name + `\b`)
		runsIt := func(file string) bool {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			return call.Match(script)
		}
		if i := slices.IndexFunc(all, runsIt); i >= 0 && !slices.ContainsFunc(chosen, runsIt) {
			t.Errorf("none of shortScripts runs %s, as %s does", command.Name, all[i])
		}
	}
}
