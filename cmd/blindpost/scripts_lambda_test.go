//go:build unix && aws

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

// notOnLambda lists the scripts that cannot run against the local stack, each with its reason.
var notOnLambda = map[string]string{
	"scripts/alarm-move":      "it copies the binary's database file to a second relay",
	"scripts/backup-stream":   "it backs up the binary's database file, and a stack has no such command",
	"scripts/late-address":    "it starts the binary on its database file after a crash",
	"scripts/guide-computers": "it admits computers through the binary's admin socket; on AWS that takes CloudFormation and DynamoDB",
	"scripts/introduce":       "it admits computers through the binary's admin socket too",
}

var startsRelay = regexp.MustCompile(`(?m)^(\[.*\] )?relay\b|\$LOCAL_LAMBDA`)

// TestScriptsOnLambda runs each script that starts a relay against the Lambda functions.
func TestScriptsOnLambda(t *testing.T) {
	for name := range notOnLambda {
		if _, err := os.Stat("testdata/" + name + ".txtar"); err != nil {
			t.Errorf("notOnLambda lists a script that is gone: %v", err)
		}
	}
	versions := harness.Versions{Lambda: harness.BuildLambda(t)}
	for _, folder := range []string{"scripts", "promises", "lambda"} {
		t.Run(folder, func(t *testing.T) {
			t.Parallel()
			p := harness.Params(versions)
			p.Files = scriptsForLambda(t, folder)
			testscript.Run(t, p)
		})
	}
}

func scriptsForLambda(t *testing.T, folder string) (files []string) {
	all, err := filepath.Glob("testdata/" + folder + "/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range all {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := folder + "/" + strings.TrimSuffix(filepath.Base(file), ".txtar")
		if startsRelay.Match(script) && notOnLambda[name] == "" {
			files = append(files, file)
		}
	}
	return files
}
