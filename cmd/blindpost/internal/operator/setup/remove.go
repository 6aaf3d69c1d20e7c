package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// removal is one step of --remove.
type removal struct {
	text string
	run  func() error
}

// removeLocalRelay undoes runHere. The settings file goes last, so that a run after a failure finds the rest.
func (s *setup) removeLocalRelay(ctx context.Context) error {
	file := localrelay.SettingsFile(s.env)
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		s.say("This computer has no relay from setup: %s does not exist.", file)
		return nil
	}
	own, err := localrelay.ReadSettings(file)
	if err != nil {
		return err
	}
	service, err := s.serviceFor(ctx, runtime.GOOS, file)
	if err != nil {
		return err
	}
	var steps []removal
	if _, uses := localrelay.Find(ctx, s.env, s.stored.Relay); uses {
		text := "forget the relay in " + s.state
		if len(s.phones) > 0 {
			text += ", and remove its phones (" + strings.Join(s.phones, ", ") + ")"
		}
		steps = append(steps, removal{text, func() error { return daemon.Forget(ctx, s.place) }})
	}
	steps = append(steps, s.tailscaleRemovals(ctx, own.Listen)...)
	steps = append(steps, removal{"stop the relay, and delete " + service.file, func() error { return service.uninstall(ctx) }})
	ownsData := s.ownsFolder(own.DataDir)
	if ownsData {
		text := "delete " + own.DataDir + ", with the waiting messages and pairings of every computer that uses the relay"
		steps = append(steps, removal{text, func() error { return os.RemoveAll(own.DataDir) }})
	}
	steps = append(steps, removal{"delete " + file, func() error {
		return errors.Join(removeFile(localrelay.RecordFile(s.env)), removeFile(file))
	}})
	if err := s.confirmAndRemove(ctx, steps); err != nil {
		return err
	}
	s.say("The relay is removed.")
	if !ownsData {
		s.say("Its data stays in %s, because that folder may hold other files.", own.DataDir)
	}
	if runtime.GOOS == "linux" && !localrelay.NeedsLinger(ctx, s.env) {
		s.say("If no other service of yours has to run while you are logged out, run `loginctl disable-linger`.")
	}
	return nil
}

// ownsFolder reports whether a data folder can be deleted whole. The user may have chosen it, or unpacked this
// program there, and it has the state too if XDG_DATA_HOME equals XDG_CONFIG_HOME.
func (s *setup) ownsFolder(folder string) bool {
	for _, file := range []string{s.self, s.place.String(), localrelay.SettingsFile(s.env)} {
		if below, err := filepath.Rel(folder, file); err == nil && filepath.IsLocal(below) {
			return false
		}
	}
	return folder == s.defaultDataDir()
}

func (s *setup) confirmAndRemove(ctx context.Context, steps []removal) error {
	var texts []string
	for _, step := range steps {
		texts = append(texts, step.text)
	}
	if err := s.confirmChanges(ctx, "This cannot be undone. It will:", texts); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step.run(); err != nil {
			return fmt.Errorf("%w. Run this command again to continue", err)
		}
	}
	return nil
}

func (s *setup) tailscaleRemovals(ctx context.Context, listen string) (steps []removal) {
	t, err := localrelay.FindTailscale(s.env)
	if err != nil {
		return nil // it was uninstalled first
	}
	config, err := t.ServeConfig(ctx)
	if err != nil {
		s.screen.Warn("%v. Tailscale may still forward to %s: see `tailscale serve status`.", err, listen)
	}
	for _, args := range unserveArguments(config, listen) {
		steps = append(steps, removal{"run `tailscale " + strings.Join(args, " ") + "`", func() error {
			// Tailscale refuses while it is logged out, and for an earlier name of this computer.
			if _, err := localrelay.Output(ctx, t.Env, t.Program, args...); err != nil {
				s.screen.Warn("%v. Tailscale still forwards to %s: see `tailscale serve status`.", err, listen)
			}
			return ctx.Err()
		}})
	}
	return steps
}

func removeFile(name string) error {
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
