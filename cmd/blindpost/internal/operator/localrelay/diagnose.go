package localrelay

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// The kinds of [Fault]. They are values of "problem" in the JSON of `blindpost status`.
const (
	Stopped     = "relay_stopped"
	NotReady    = "relay_not_ready"
	Unreachable = "relay_unreachable_for_phones"
	WillStop    = "relay_will_stop"
	NoSocket    = "relay_needs_tailscale"
)

// diagnoseTimeout bounds the wait for a relay or a tool that hangs.
const diagnoseTimeout = 20 * time.Second

// Fault is something that keeps the relay from working, now or later.
type Fault struct {
	Kind string
	// Text names the cause and the next step.
	Text string
}

// Diagnose returns the faults of the relay at url. It returns none for a relay that setup did not
// create on this computer. connected is true if the caller has already reached the relay.
func Diagnose(ctx context.Context, e cli.Env, url string, connected bool) (faults []Fault) {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	r, own := Find(ctx, e, url)
	if !own {
		return nil
	}
	add := func(kind, format string, args ...any) {
		faults = append(faults, Fault{kind, fmt.Sprintf(format, args...)})
	}
	notReady := r.Ready(ctx) // a connection outlives the room on the disk
	isRunning := connected || notReady == nil || dial.IsUnavailable(notReady)
	switch {
	case r.Program == "":
		add(NoSocket, "the relay on this computer is from an earlier setup, so the commands reach it only through Tailscale: `%s` upgrades and starts it", RepairCommand())
	case !isRunning:
		add(Stopped, "%s", r.explainStopped(e))
	case r.isProgramGone():
		add(WillStop, "the relay on this computer will not start again, because %s is gone: `%s` repairs it", r.Program, RepairCommand())
	}
	// A restart on a full disk may fail, so it is not advised.
	if dial.IsUnavailable(notReady) && r.Program != "" {
		add(NotReady, "the relay on this computer runs, but is not ready, as on a full disk: `%s` shows the cause", LogCommand(e))
	}
	if err := r.checkTailscale(ctx, e); err != nil {
		add(Unreachable, "phones cannot reach the relay to answer, because %v", err)
	}
	if NeedsLinger(ctx, e) {
		add(WillStop, "the relay runs only while you are logged in: `loginctl enable-linger` keeps it running")
	}
	return faults
}

func (r Record) isProgramGone() bool {
	_, err := os.Stat(r.Program)
	return r.Program != "" && errors.Is(err, fs.ErrNotExist)
}

func (r Record) explainStopped(e cli.Env) string {
	if r.isProgramGone() {
		return fmt.Sprintf("the relay on this computer cannot start, because %s is gone: `%s` repairs it", r.Program, RepairCommand())
	}
	return fmt.Sprintf("the relay on this computer is not running: `%s` starts it, and `%s` shows its log", RepairCommand(), LogCommand(e))
}

// ExplainStopped returns advice on starting the relay that setup created, if dataDir is its data
// folder and it is not running. Otherwise it returns "".
func ExplainStopped(ctx context.Context, e cli.Env, dataDir string) string {
	own, err := ReadSettings(SettingsFile(e))
	if err != nil {
		return ""
	}
	given, _ := filepath.Abs(dataDir) // after an error, the path matches no folder
	r, _ := Load(e)                   // an earlier release of setup has left no record
	r.DataDir = own.DataDir
	if given != filepath.Clean(own.DataDir) {
		return ""
	}
	if err := r.Ready(ctx); err == nil || dial.IsUnavailable(err) {
		return ""
	}
	return r.explainStopped(e)
}

// RepairCommand returns the command that repairs the relay.
func RepairCommand() string { return terminal.Command("setup", "--on", "this-computer") }

// checkTailscale asks Tailscale instead of connecting, because phones depend neither on this computer's DNS nor
// on what else listens here.
func (r Record) checkTailscale(ctx context.Context, e cli.Env) error {
	t, err := FindTailscale(e)
	if err != nil {
		return err
	}
	node, err := t.Node(ctx)
	if err != nil {
		return err
	}
	if host, _ := r.Address(); host != node.Host {
		return fmt.Errorf("this computer's name in the tailnet has changed from %s to %s: change it back, or run `%s` and pair the phones again", host, node.Host, RepairCommand())
	}
	served, err := t.ServeConfig(ctx)
	if err == nil && !served.forwards(r) {
		return fmt.Errorf("`tailscale serve` no longer forwards to it: `%s` repairs that", RepairCommand())
	}
	return err
}
