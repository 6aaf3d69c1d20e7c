package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"unicode"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/textfile"
)

// serviceMark is in each service file of ours. A file without it is never replaced.
const serviceMark = "Written by blindpost setup, which replaces this file."

// service keeps the relay running for this user.
type service struct {
	file, content string
	outdated      bool // the file is missing or differs
	// start starts the service unless it is running. With restart, it also restarts a running service.
	start func(ctx context.Context, restart bool) error
	// uninstall stops the service and deletes its files.
	uninstall func(ctx context.Context) error
	note      string // what the user should know about when it runs
}

// serviceHeader names the version, so that the first run after an upgrade restarts the relay. An XML comment
// cannot hold two hyphens in a row.
func serviceHeader() string {
	return serviceMark + " " + strings.ReplaceAll(cli.BuildInfo().String(), "--", "-")
}

func checkServiceManager(goos string) error {
	manager, known := map[string]string{"linux": "systemctl", "darwin": "launchctl"}[goos]
	if !known {
		return fmt.Errorf("a relay on this computer needs systemd or launchd, which %s does not have: choose AWS or a server", goos)
	}
	if _, err := exec.LookPath(manager); err != nil {
		return fmt.Errorf("a relay on this computer needs systemd or launchd, and there is no `%s`: choose AWS or a server", manager)
	}
	return nil
}

// checkServicePaths refuses a path that a service file or the relay's record would not keep as it is. JSON and XML
// have no form for invalid UTF-8, and XML and systemd none for most control characters.
func checkServicePaths(paths ...string) error {
	for _, path := range paths {
		if !utf8.ValidString(path) || strings.ContainsFunc(path, unicode.IsControl) {
			return fmt.Errorf("the path %q must be valid UTF-8 without control characters, because a service file can hold nothing else: rename or move it", path)
		}
	}
	return nil
}

func (s *setup) serviceFor(ctx context.Context, goos, settingsFile string) (service, error) {
	if err := checkServiceManager(goos); err != nil {
		return service{}, err
	}
	var err error
	if s.home, err = os.UserHomeDir(); err != nil {
		return service{}, err
	}
	command := []string{s.self, "serve", "--config", settingsFile}
	var v service
	if goos == "darwin" {
		v = s.launchdService(ctx, command)
	} else {
		if err := s.findUserBus(ctx); err != nil {
			return v, err
		}
		v = s.systemdService(command)
	}
	present, err := textfile.ReadBytes(v.file, textfile.MaxNote)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return v, err
	case !strings.Contains(string(present), serviceMark):
		return v, fmt.Errorf("%s was not written by this command, so it is not replaced: move it away", v.file)
	}
	v.outdated = string(present) != v.content
	return v, nil
}

func (v service) install(ctx context.Context, restart bool) error {
	if v.outdated {
		if err := writeFile(v.file, v.content); err != nil {
			return err
		}
	}
	return v.start(ctx, v.outdated || restart)
}
