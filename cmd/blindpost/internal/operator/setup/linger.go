package setup

import (
	"context"
	"os"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/util/shellquote"
)

// offerLinger offers to enable systemd's lingering, which starts the user's services at boot and keeps them running
// after logout. The relay works without it, so a failure is only a warning.
func (s *setup) offerLinger(ctx context.Context) {
	if !localrelay.NeedsLinger(ctx, s.env) {
		return
	}
	const consequence = "The relay runs only while you are logged in."
	wanted := s.yes
	// Ask only in a terminal. A script that pipes its answers cannot know whether this system needs the question.
	if _, _, attended := terminal.Size(s.env.Stdin); attended && !s.yes {
		s.say("%s `loginctl enable-linger` starts your services at boot, and keeps them running when you log out.", consequence)
		wanted, _ = s.decide(ctx, "Run it now?", true)
	}
	if !wanted {
		s.screen.Warn("%s To change that:%s", consequence, terminal.OnOwnLine("loginctl enable-linger"))
		return
	}
	if _, err := localrelay.Output(ctx, s.env, "loginctl", "--no-ask-password", "enable-linger"); err != nil {
		s.screen.Warn("%s %v. An administrator can change that with:%s", consequence, err, terminal.OnOwnLine(lingerAsRoot()))
		return
	}
	s.say("The relay now starts at boot, and keeps running when you log out.")
}

func lingerAsRoot() string {
	return "sudo loginctl enable-linger " + shellquote.Word(cli.UserName(os.Getuid()))
}
