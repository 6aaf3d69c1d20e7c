package localrelay

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// Settings is what setup needs of the relay's settings file.
type Settings struct {
	Listen, DataDir string
	Admitted        []string
}

// ReadSettings reads the file as the service does, ignoring this process's environment.
func ReadSettings(file string) (Settings, error) {
	v, err := config.ForRelay(cli.Env{}, file, nil)
	if err != nil {
		return Settings{}, err
	}
	s := Settings{Listen: settings.Listen.Of(v), DataDir: settings.DataDir.Of(v), Admitted: settings.Admitted.Of(v)}
	if at, err := netip.ParseAddrPort(s.Listen); err != nil || !at.Addr().IsLoopback() || !HasSocket(v) {
		return s, fmt.Errorf("%s is not for a relay on loopback behind a proxy at 127.0.0.1: change it, or move it away", file)
	}
	if filepath.IsAbs(s.DataDir) {
		return s, nil
	}
	// launchd starts a service in the root, and systemd in the user's home.
	start := "/"
	if runtime.GOOS != "darwin" {
		start, err = os.UserHomeDir()
	}
	s.DataDir = filepath.Join(start, s.DataDir)
	return s, err
}

// HasSocket reports whether a relay with these settings is behind a proxy on its own computer, and so has a socket.
func HasSocket(v settings.Values) bool {
	trustsLoopback := slices.ContainsFunc(settings.BehindProxy.Of(v), func(p netip.Prefix) bool { return p.Contains(Loopback()) })
	return trustsLoopback && config.TLSSourceOf(v) == config.NoTLS
}
