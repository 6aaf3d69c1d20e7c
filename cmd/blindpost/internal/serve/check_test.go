package serve

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func check(t *testing.T, args ...string) (status int, output string) {
	var out strings.Builder
	return RunSettings(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, append([]string{"check"}, args...)), out.String()
}

func TestSettingsCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	writeFile(t, "good.yaml", "aelos-secret-file: secret\ncallback-listen: 127.0.0.1:1\n")
	writeFile(t, "bad.yaml", "mailbox-cup: 1\ntry: perhaps\n")
	writeFile(t, "secret", strings.Repeat("s", 32))
	writeFile(t, "empty", "")
	if err := os.MkdirAll("~/relay/tls", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args   string
		status int
		want   []string
	}{
		{"", 0, []string{"no settings file was read"}},
		{"--config good.yaml", 0, []string{"files of config, aelos-secret-file.", "warning: setting has no effect; setting=callback-listen"}},
		{"--config empty", 0, []string{"warning: the settings file is empty"}},
		{"--data-dir ~/relay", 0, []string{"warning: a path is not expanded"}},
		{"--config bad.yaml", 1, []string{"error: bad.yaml:1: mailbox-cup", "error: bad.yaml:2: try"}},
		{"--config missing.yaml", 1, []string{"no settings file missing.yaml"}},
		{"--data-dir secret", 1, []string{"a file is in the place of a folder"}},
		{
			"--tls-cert empty --tls-key empty --aelos-secret-file empty --push-gateway-clients-file secret " + strings.Join(apnsFlags("empty"), " "), 1,
			[]string{"error: --tls-cert", "error: --aelos-secret-file", "error: --push-apns-key-file", "error: --push-gateway-clients-file: line 1"},
		},
		{"--nonsense", 2, []string{"no such flag"}},
		{"--help", 0, []string{"blindpost settings check [flags]"}},
	} {
		status, output := check(t, strings.Fields(c.args)...)
		if status != c.status || slices.ContainsFunc(c.want, func(want string) bool { return !strings.Contains(output, want) }) {
			t.Errorf("%s: status %d:\n%s", c.args, status, output)
		}
	}

	var got checked
	status, output := check(t, "--config", "bad.yaml", "--json")
	if err := json.Unmarshal([]byte(output), &got); err != nil || status != 1 || got.OK || len(got.Errors) != 2 {
		t.Errorf("status %d, %v:\n%s", status, err, output)
	}
	if entries := must(os.ReadDir(".")); len(entries) != 5 {
		t.Errorf("something was written: %v", entries)
	}
}
