package config

import (
	"bytes"
	"errors"
	"flag"
	"regexp"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

// --help lists the common settings in at most 60 lines, and --help-all lists every setting.
func TestHelp(t *testing.T) {
	helps := map[bool]string{}
	for _, args := range [][]string{{"--mailbox-cap=5", "--help"}, {"--help-all"}} {
		var out bytes.Buffer
		if _, err := Parse(args, &out); !errors.Is(err, flag.ErrHelp) {
			t.Fatalf("Parse = %v, want flag.ErrHelp", err)
		}
		helps[args[0] == "--help-all"] = out.String()
		for line := range strings.SplitSeq(out.String(), "\n") {
			if len(line) > 100 {
				t.Errorf("a line of the help has %d columns, want at most 100: %s", len(line), line)
			}
		}
	}
	if n := strings.Count(helps[false], "\n"); n > 60 {
		t.Errorf("the short help has %d lines, want at most 60", n)
	}
	for _, s := range settings.All(settings.Binary) {
		name := regexp.MustCompile(`(?m)^  --` + s.Name + `( |$)`)
		if !name.MatchString(helps[true]) || name.MatchString(helps[false]) == s.More {
			t.Errorf("%s is in the wrong help", s.Name)
		}
	}
	for _, want := range []string{
		"--max-frame BYTES", "(default 64KiB)", "(default 512KiB)", "(default 4MiB)", "(default 30s)", "(default 2m)", "(default 7d)",
		"(default 200)", "(default :8443)", "(default blindpost-data)", "(default Action required)", "BLINDPOST_LOG_LEVEL", "--data-dir FOLDER",
	} {
		if !strings.Contains(helps[true], want) {
			t.Errorf("help lacks %q", want)
		}
	}
	for _, name := range []string{"try", "quota", "push-gateway", "acme-email"} {
		if !strings.Contains(helps[false], "\n  --"+name+" ") {
			t.Errorf("the short help lacks --%s", name)
		}
	}
	if t.Failed() {
		t.Log(helps[true])
	}
}
