package main

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/settings"
)

func output(t *testing.T, args ...string) string {
	t.Helper()
	want := 0
	if slices.Contains(args, "--help") {
		want = helpStatus(args[0])
	}
	var out bytes.Buffer
	if status := commands().Run(t.Context(), cli.Env{Stdout: &out, Stderr: io.Discard}, args); status != want {
		t.Fatalf("blindpost %v exited with the unexpected status %d", args, status)
	}
	return out.String()
}

// TestPrinted checks that completion and manual have every command and every setting.
func TestPrinted(t *testing.T) {
	for _, args := range [][]string{{"completion", "bash"}, {"completion", "zsh"}, {"completion", "fish"}, {"manual"}} {
		// A manual page writes -- as \-\-, fish without it.
		text := strings.ReplaceAll(output(t, args...), `\-`, "-")
		for _, c := range commands() {
			if !strings.Contains(text, " "+c.Name) {
				t.Errorf("%v lacks the command %s", args, c.Name)
			}
		}
		for _, s := range settings.All(settings.Binary) {
			if !regexp.MustCompile(`(--|-l )` + s.Name + `\b`).MatchString(text) {
				t.Errorf("%v lacks %s", args, s.Name)
			}
		}
	}
}
