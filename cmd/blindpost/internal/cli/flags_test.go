package cli

import (
	"strings"
	"testing"
	"time"
)

func TestPathFlagsAreExpanded(t *testing.T) {
	t.Setenv("HOME", "/home/ana")
	f := NewFlags("test")
	file, folder, text := f.String("state", "", "`file` to use"), f.String("dir", "", "a `folder`"), f.String("name", "", "`name`")
	if err := ParseArgs(f, []string{"--state=~/s.json", "--dir=~", "--name=~/x"}); err != nil || *file != "/home/ana/s.json" || *folder != "/home/ana" || *text != "~/x" {
		t.Errorf("ParseArgs set the file %q, folder %q and name %q (error %v), want ~ expanded in the first two only", *file, *folder, *text, err)
	}
	if err := ParseArgs(f, []string{"--state=$HOME/s.json"}); err == nil || !strings.HasPrefix(err.Error(), "--state: variables") {
		t.Errorf("ParseArgs with $HOME in a path = %v, want an error about variables", err)
	}
}

func TestDurationFlagsTakeWhatSettingsTake(t *testing.T) {
	f := NewFlags("test")
	wait := f.Duration("wait", time.Minute, "`time`")
	for text, want := range map[string]time.Duration{
		"1d": 24 * time.Hour, "2 weeks": 336 * time.Hour, "1d12h": 36 * time.Hour, "5 min\r": 5 * time.Minute, "0": 0, "-1s": -time.Second,
	} {
		if err := ParseArgs(f, []string{"--wait", text}); err != nil || *wait != want {
			t.Errorf("ParseArgs(--wait %q) set %v (error %v), want %v", text, *wait, err, want)
		}
	}
	if err := ParseArgs(f, []string{"--wait=30"}); err == nil || !strings.Contains(err.Error(), "a time with its unit") {
		t.Errorf("ParseArgs(--wait=30) = %v, want an error that asks for a unit", err)
	}
}

func TestErrorsSpellAFlagAsItWasTyped(t *testing.T) {
	for args, want := range map[string]string{
		"-t":                 "unknown flag -t",
		"--json --t=1 x":     "unknown flag --t",
		"-cuont 1":           "unknown flag -cuont; did you mean --count?",
		"-count":             "-count needs a value, as in -count=VALUE",
		"--count x --json":   `invalid value "x" for --count: it must be a whole number`,
		"--count 1 -count=x": `invalid value "x" for -count: it must be a whole number`,
		"--count -count=1":   `invalid value "-count=1" for --count: it must be a whole number`,
		"--count=":           `invalid value "" for --count: it must be a whole number`,
		`--json="`:           `invalid value "\"" for --json: it must be true or false`,
		"--json ---x":        "bad flag syntax: ---x",
	} {
		f := NewFlags("test")
		f.Int("count", 0, "")
		f.Bool("json", false, "")
		if err := ParseArgs(f, strings.Fields(args)); err == nil || err.Error() != want {
			t.Errorf("ParseArgs(%s) = %v, want %s", args, err, want)
		}
	}
}
