package main

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

func output(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if status := run(t.Context(), env{stdout: &out, stderr: io.Discard}, args); status != 0 {
		t.Fatalf("%v ended with %d", args, status)
	}
	return out.String()
}

// TestSettingsFile takes the comments off each setting with a default and reads the file: it says
// the defaults.
func TestSettingsFile(t *testing.T) {
	file := output(t, "settings")
	set := file
	for _, s := range settings.All(settings.Binary) {
		if s.Default != "" {
			set = strings.Replace(set, "\n#"+s.Name+":", "\n"+s.Name+":", 1)
		}
	}
	got, want := settings.For(settings.Binary, settings.Line), settings.For(settings.Binary, settings.Line)
	if err := setFile(&got, "blindpost.yaml", []byte(set)); err != nil {
		t.Fatal(err)
	}
	for _, s := range settings.All(settings.Binary) {
		if n := strings.Count(file, "\n#"+s.Name+":"); n != 1 && s != settings.Config.It() {
			t.Errorf("%s is there %d times", s.Name, n)
		}
	}
	if d := got.Differences(want); len(d) > 0 {
		t.Errorf("the file sets %v to something else than the default", d)
	}
}

// TestPrinted checks that completion and manual have every command and every setting.
func TestPrinted(t *testing.T) {
	for _, args := range [][]string{{"completion", "bash"}, {"completion", "zsh"}, {"completion", "fish"}, {"manual"}} {
		// A manual page writes -- as \-\-, fish without it.
		text := strings.ReplaceAll(output(t, args...), `\-`, "-")
		for _, c := range commands() {
			if !strings.Contains(text, " "+c.name) {
				t.Errorf("%v lacks the command %s", args, c.name)
			}
		}
		for _, s := range settings.All(settings.Binary) {
			if !regexp.MustCompile(`(--|-l )` + s.Name + `\b`).MatchString(text) {
				t.Errorf("%v lacks %s", args, s.Name)
			}
		}
	}
}
