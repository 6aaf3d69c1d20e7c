//go:build unix

package dirmode

import (
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"
)

func TestRestrict(t *testing.T) {
	const repaired, left = "now only its owner can", "every user can write"
	for name, c := range map[string]struct {
		mode, want    fs.FileMode
		foreign, temp bool
		warning       string
	}{
		"private":               {mode: 0o700, want: 0o700},
		"writable by the group": {mode: 0o770, want: 0o770},
		"world-writable":        {mode: 0o777, want: 0o755, warning: repaired},
		"of another user":       {mode: 0o777, want: 0o777, foreign: true, warning: left},
		"sticky":                {mode: 0o777 | fs.ModeSticky, want: 0o777 | fs.ModeSticky, warning: left},
		"temporary, not sticky": {mode: 0o777, want: 0o777, temp: true, warning: left},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			user := os.Geteuid()
			if c.foreign {
				user++
			}
			if c.temp {
				t.Setenv("TMPDIR", dir)
			}
			if err := os.Chmod(dir, c.mode); err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			if err := restrict(dir, user, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(dir)
			if err != nil {
				t.Fatal(err)
			}
			if got := info.Mode() & (fs.ModePerm | fs.ModeSticky); got != c.want {
				t.Errorf("mode %v, want %v", got, c.want)
			}
			if got := log.String(); strings.Count(got, "\n") != min(len(c.warning), 1) || !strings.Contains(got, c.warning) {
				t.Errorf("logged %q, want %q", got, c.warning)
			}
		})
	}
}
