//go:build !noaws && unix

package deploy

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// An error is wrapped here, and again by setup, which knows the width of the window.
func TestCommandsWorkAsPasted(t *testing.T) {
	bin := t.TempDir()
	const echo = "#!/bin/sh\nprintf '<%s>' \"$@\"\n"
	if err := os.WriteFile(filepath.Join(bin, "aws"), []byte(echo), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, profile := range []string{"work", strings.Repeat("long-", 16) + "name", "Ada's  work --region x"} {
		place := &target{name: "Relay", region: "ap-southeast-2", profile: profile}
		for command, want := range map[string]string{
			place.command("destroy"):          "<aws><destroy><--region><ap-southeast-2><--stack><Relay><--profile><" + profile + ">",
			place.awsCommand("aws sso login"): "<sso><login><--profile><" + profile + ">",
		} {
			text := escape.Lines(explained{errors.New("it has failed. Run:\n" + command)}.Error())
			for _, width := range []int{79, 39} {
				_, printed, _ := strings.Cut(terminal.Fold(text, width, ""), "Run:\n")
				shell := exec.Command("/bin/sh", "-c", strings.Replace(printed, terminal.Command(), "aws", 1))
				shell.Env = []string{"PATH=" + bin}
				if got, err := shell.CombinedOutput(); err != nil || string(got) != want {
					t.Errorf("in %d columns, pasting\n%s\nprints %s (%v), want %s", width+1, printed, got, err, want)
				}
			}
		}
	}
}
