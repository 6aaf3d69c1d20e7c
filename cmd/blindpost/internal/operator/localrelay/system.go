package localrelay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/shellquote"
)

// Output runs a program for its standard output. If the program fails, the error includes its output.
func Output(ctx context.Context, e cli.Env, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // this program or a system tool, and no shell
	cmd.Env = e.ChildEnviron()
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		err = fmt.Errorf("%w: %s", err, terminal.SanitizeLine(string(exit.Stderr)+string(out)))
	}
	if err != nil {
		return out, fmt.Errorf("`%s %s` failed: %w", filepath.Base(program), strings.Join(args, " "), err)
	}
	return out, nil
}

// NeedsLinger reports whether systemd stops this user's services at logout, and does not start them at boot.
func NeedsLinger(ctx context.Context, e cli.Env) bool {
	if _, err := exec.LookPath("loginctl"); err != nil {
		return false
	}
	// It fails for a user who neither lingers nor is logged in.
	out, _ := Output(ctx, e, "loginctl", "show-user", strconv.Itoa(os.Getuid()), "--property=Linger")
	return ctx.Err() == nil && strings.TrimSpace(string(out)) != "Linger=yes"
}

// LogCommand returns the command that shows the relay's log.
func LogCommand(e cli.Env) string {
	if runtime.GOOS == "darwin" {
		return "tail " + shellquote.Word(LaunchdLog(e.Variable("HOME")))
	}
	return "journalctl --user-unit " + SystemdUnit
}
