package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// What the unit in packaging/blindpost.service says about the relay of the packages.
const (
	installedSettings = "/etc/blindpost/blindpost.yaml"
	serviceUser       = "blindpost"
)

// hiddenFolders are those that ProtectHome and PrivateTmp hide from the service, whatever their modes.
var hiddenFolders = []string{"/home", "/root", "/run/user", "/tmp", "/var/tmp"}

// installedRelay reads the settings of an installed relay from file, for a caller that has found nothing at the address
// of tried. found is false if there is no such file, or if its relay has that same address.
func installedRelay(e cli.Env, tried settings.Values, file string) (v settings.Values, found bool, err error) {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return v, false, nil
	}
	if v, err = config.ForRelay(e, file, nil); err != nil {
		return v, false, fmt.Errorf("the address of the installed relay is unknown: %w", err)
	}
	if settings.Listen.Of(v) == settings.Listen.Of(tried) {
		return v, false, nil
	}
	fmt.Fprintf(e.Stderr, "blindpost health: asking the relay of %s, at %s\n", file, escape.Line(settings.Listen.Of(v)))
	return v, true, nil
}

// serviceWarnings are about the files of the named settings that root can read and the service cannot.
func serviceWarnings(v settings.Values, names []string) (warnings []string) {
	if os.Geteuid() != 0 {
		return nil
	}
	service, err := user.Lookup(serviceUser)
	if err != nil {
		return nil // no service is installed
	}
	for _, name := range names {
		s, err := v.Lookup(name)
		if err != nil {
			continue
		}
		path := settings.Key[string]{Setting: s}.Of(v)
		// A draft of the settings may be anywhere, because the service reads only the installed file.
		if s == settings.Config.It() && path != installedSettings {
			continue
		}
		if reason := whyUnreadable(service, path, hiddenFolders); reason != "" {
			warnings = append(warnings, v.Wrong(s, "the service blindpost cannot read this file: %s", reason).Error())
		}
	}
	return warnings
}

// whyUnreadable is "" if a service that runs as u, without the hidden folders, can read a file. It is also "" for
// anything but a regular file: the check itself reports a missing one, and opening a pipe would disturb its writer.
func whyUnreadable(u *user.User, path string, hidden []string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if !filepath.IsAbs(path) {
		return "the path must be absolute, because the service starts in /"
	}
	target, _ := filepath.EvalSymlinks(path)
	for _, folder := range hidden {
		if strings.HasPrefix(path, folder+"/") || strings.HasPrefix(target, folder+"/") {
			return fmt.Sprintf("its unit hides %s, so copy the file to %s", folder, filepath.Dir(installedSettings))
		}
	}
	if isDenied(u, path) {
		return fmt.Sprintf("the user %s must be allowed to read it and to enter its folders, for example by that group and mode 640", u.Username)
	}
	return ""
}
