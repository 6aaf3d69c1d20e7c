package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// systemctl runs commands of the user's systemd, up to the first that fails.
func (s *setup) systemctl(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if _, err := localrelay.Output(ctx, s.env, "systemctl", append([]string{"--user"}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// findUserBus makes sure that the user's systemd can be reached, or says what to do.
func (s *setup) findUserBus(ctx context.Context) error {
	probe := []string{"show", "--property=Version"}
	if s.systemctl(ctx, probe) == nil {
		return nil
	}
	// After `su` these variables are missing or another user's, although this user's systemd may be running.
	folder := "/run/user/" + strconv.Itoa(os.Getuid())
	original := s.env.Environ
	s.env.Environ = append(s.env.ChildEnviron(), "XDG_RUNTIME_DIR="+folder, "DBUS_SESSION_BUS_ADDRESS=unix:path="+folder+"/bus")
	if s.systemctl(ctx, probe) == nil {
		return nil
	}
	s.env.Environ = original
	_, notBooted := os.Stat("/run/systemd/system")
	return explainNoBus(notBooted == nil, s.env.Variable("WSL_DISTRO_NAME") != "")
}

func explainNoBus(booted, inWSL bool) error {
	switch {
	case booted:
		return fmt.Errorf("systemd runs no services for this user, as after `su`. Run:%s\nThen run setup again", terminal.OnOwnLine(lingerAsRoot()))
	case inWSL:
		return errors.New("this WSL distribution runs without systemd. Add the line `systemd=true` under `[boot]` in /etc/wsl.conf, " +
			"and run:" + terminal.OnOwnLine("wsl.exe --shutdown") + "\nThen run setup again")
	}
	return errors.New("a relay on this computer needs systemd, which is not running here: choose AWS or a server")
}

func (s *setup) systemdService(command []string) service {
	const unit = localrelay.SystemdUnit
	var words []string
	for i, word := range command {
		// systemd expands % in all words and $ in the arguments, and takes C escapes inside quotes.
		word = strings.ReplaceAll(word, "%", "%%")
		if i > 0 {
			word = strings.ReplaceAll(word, "$", "$$")
		}
		words = append(words, strconv.Quote(word))
	}
	file := filepath.Join(s.folder("XDG_CONFIG_HOME", ".config"), "systemd", "user", unit)
	v := service{
		file: file,
		content: "# " + serviceHeader() + `
[Unit]
Description=Blindpost relay

[Service]
ExecStart=` + strings.Join(words, " ") + `
Restart=on-failure
RestartSec=5s
UMask=0077

[Install]
WantedBy=default.target
`,
		start: func(ctx context.Context, restart bool) error {
			verb := "start"
			if restart {
				verb = "restart"
			}
			return s.systemctl(ctx, []string{"daemon-reload"}, []string{"enable", unit}, []string{verb, unit})
		},
		uninstall: func(ctx context.Context) error {
			if _, err := os.Stat(file); err != nil {
				_ = s.systemctl(ctx, []string{"stop", unit}) // it may run although its file is gone
				return nil                                   //nolint:nilerr // there is nothing to delete
			}
			if err := s.systemctl(ctx, []string{"disable", "--now", unit}); err != nil {
				return err
			}
			return errors.Join(removeFile(file), s.systemctl(ctx, []string{"daemon-reload"}))
		},
	}
	if s.env.Variable("WSL_DISTRO_NAME") != "" {
		v.note = "Windows stops WSL, and the relay with it, when no terminal is open."
	}
	return v
}
