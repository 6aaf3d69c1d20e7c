package setup

import (
	"context"
	"errors"
	"html"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// bootoutWait is how long a service may take to end.
const bootoutWait = 45 * time.Second

func (s *setup) launchctl(ctx context.Context, args ...string) error {
	_, err := localrelay.Output(ctx, s.env, "launchctl", args...)
	return err
}

// launchdDomains returns the domain of the graphical login, and the one that any login has.
func launchdDomains() (graphical, background string) {
	uid := strconv.Itoa(os.Getuid())
	return "gui/" + uid, "user/" + uid
}

// bootout stops the relay in both domains, and waits until launchd has forgotten it.
func (s *setup) bootout(ctx context.Context) error {
	graphical, background := launchdDomains()
	for _, domain := range []string{graphical, background} {
		name := domain + "/" + localrelay.LaunchdLabel
		err := s.await(ctx, bootoutWait, func(ctx context.Context) error {
			if s.launchctl(ctx, "print", name) != nil {
				return ctx.Err()
			}
			_ = s.launchctl(ctx, "bootout", name) // it may report an error while that is still in progress
			return errors.New("the running relay has not stopped")
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *setup) launchdService(ctx context.Context, command []string) service {
	file := filepath.Join(s.home, "Library", "LaunchAgents", localrelay.LaunchdLabel+".plist")
	log := localrelay.LaunchdLog(s.home)
	// The plist is limited to one session type. Otherwise a graphical login would start a second relay.
	domain, background := launchdDomains()
	session := "Aqua"
	note := "The relay runs while you are logged in."
	if s.launchctl(ctx, "print", domain) != nil {
		domain = background
		session = "Background"
		note = "Nobody is logged in at this Mac's screen. After a reboot, the relay starts at your first login, including one by ssh."
	}
	var words strings.Builder
	for _, word := range command {
		words.WriteString("<string>" + html.EscapeString(word) + "</string>")
	}
	return service{
		file: file,
		content: `<?xml version="1.0" encoding="UTF-8"?>
<!-- ` + serviceHeader() + ` -->
<plist version="1.0">
<dict>
  <key>Label</key><string>` + localrelay.LaunchdLabel + `</string>
  <key>ProgramArguments</key><array>` + words.String() + `</array>
  <key>LimitLoadToSessionType</key><string>` + session + `</string>
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><true/>
  <key>StandardErrorPath</key><string>` + html.EscapeString(log) + `</string>
</dict>
</plist>
`,
		note: note,
		start: func(ctx context.Context, restart bool) error {
			if !restart && s.launchctl(ctx, "print", domain+"/"+localrelay.LaunchdLabel) == nil {
				return nil // KeepAlive keeps it running
			}
			// launchd reads the file only at bootstrap, which fails until the old process has ended.
			if err := s.bootout(ctx); err != nil {
				return err
			}
			return s.await(ctx, bootoutWait, func(ctx context.Context) error { return s.launchctl(ctx, "bootstrap", domain, file) })
		},
		uninstall: func(ctx context.Context) error {
			if err := s.bootout(ctx); err != nil {
				return err
			}
			return errors.Join(removeFile(file), removeFile(log), removeFile(log+".1"))
		},
	}
}
