package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Bash completes the last word of each line, in a folder with one file.
func TestBashCompletes(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "relay.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	script := output(t, "completion", "bash") + `COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _blindpost; echo "${COMPREPLY[*]}"`
	for line, want := range map[string]string{
		"ad":                       "admin",
		"help do":                  "doctor",
		"admin re":                 "revoke resume reload restore",
		"admin --json re":          "revoke resume reload restore",
		"admin --data-dir re":      "relay.db",
		"admin --data-dir = re":    "relay.db", // bash splits --data-dir=re like this
		"admin --data-dir list re": "revoke resume reload restore",
		"admin restore re":         "relay.db",
		"admin list --as":          "--asking",
		"push ":                    "test",
		"push test --token":        "--token-file",
		"completion z":             "zsh",
		"serve --config ":          "relay.db",
		"serve --push-wake":        "--push-wake-interval",
		"serve --agentknock-wake":  "", // a former name is not offered
	} {
		bash := exec.Command("bash", append([]string{"-c", script, "bash", "blindpost"}, strings.Split(line, " ")...)...)
		bash.Dir = dir
		out, err := bash.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != want {
			t.Errorf("%q: got %q, want %q: %v", line, got, want, err)
		}
	}
}
