// Package setup is `blindpost setup`, which guides a new user through everything up to the first
// question on a phone. It provides a relay, and then runs the commands that a user would: doctor,
// pair, ask and hook install.
package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/util/shellquote"
)

// The values of --on.
const (
	onAWS      = "aws"
	onComputer = "this-computer"
	onServer   = "server"
	onRelay    = "relay"
)

const (
	testQuestion      = "Does this reach you?"
	statusInterrupted = 130
)

var errDeclined = errors.New("stopped, as you asked")

// setup is one run of the command.
type setup struct {
	options
	env    cli.Env
	screen *terminal.Screen
	self   string // the path of this program
	onPath bool   // a shell finds it as `blindpost`
	home   string // the user's home folder, set by serviceFor

	place      statefile.Place // this computer's state file
	id         string          // the id by which a relay admits this computer
	stored     statefile.Settings
	phones     []string          // the phones that were paired before this run
	lastRecord localrelay.Record // saved by the last run that reached the relay on this computer
	moving     bool              // whether to remove the phones once the new relay works

	isUnconfirmed bool // the phone that this run has let in had not confirmed when pair ended
}

// relay is what a phone pairs with.
type relay struct {
	url, appURL string
	// admitAt says where to run the command that admits another computer; "" for a relay that setup has not made.
	admitAt string
}

// Run is `blindpost setup`.
func Run(ctx context.Context, e cli.Env, args []string) int {
	s := &setup{env: e, screen: terminal.NewScreen(e, "")}
	if err := s.parse(e, args); err != nil {
		return cli.UsageStatus(e, "setup", err)
	}
	err := s.run(ctx)
	switch {
	case err == nil:
		return 0
	case ctx.Err() != nil:
		s.screen.Note("\nInterrupted. Run this command again to continue.")
		return statusInterrupted
	}
	fmt.Fprintln(e.Stderr, s.screen.Fit("blindpost setup: "+escape.Lines(terminal.WithState(e, s.state, err.Error()))))
	if errors.As(err, new(missingFlag)) {
		return 2
	}
	return 1
}

func (s *setup) run(ctx context.Context) error {
	if err := s.inspect(ctx); err != nil {
		return err
	}
	if s.remove {
		return s.removeLocalRelay(ctx)
	}
	var err error
	if s.id, err = daemon.ID(ctx, s.place); err != nil {
		return err
	}
	s.step(1, "The relay")
	r, err := s.provideRelay(ctx)
	if err != nil {
		return err
	}
	s.step(2, "The phone")
	if err := s.move(ctx, r); err != nil {
		return err
	}
	if err := s.pair(ctx, r); err != nil {
		return err
	}
	s.step(3, "A test")
	if err := s.test(ctx); err != nil {
		return err
	}
	s.step(4, "Coding agents")
	if err := s.offerHook(ctx); err != nil {
		return err
	}
	s.conclude(r)
	return nil
}

func (s *setup) step(n int, title string) {
	s.screen.Print("\n%s", s.screen.Styled(terminal.StyleBold, fmt.Sprintf("Step %d of 4: %s", n, title)))
}

// inspect reads what earlier runs have left.
func (s *setup) inspect(ctx context.Context) error {
	var err error
	if s.place, err = statefile.Find(s.state); err != nil {
		return err
	}
	if s.self, s.onPath, err = terminal.Program(); err != nil {
		return err
	}
	if s.stored, err = s.place.Settings(); err != nil {
		return err
	}
	phones, err := daemon.NewClient(s.state, s.env).Phones(ctx)
	if err != nil && !errors.Is(err, ipc.ErrNotPaired) {
		return err
	}
	for _, p := range phones {
		s.phones = append(s.phones, p.Name)
	}
	return nil
}

func (s *setup) provideRelay(ctx context.Context) (relay, error) {
	if s.on == "" {
		if err := s.choosePlace(ctx); err != nil {
			return relay{}, err
		}
	}
	switch s.on {
	case onAWS:
		return s.deployToAWS(ctx)
	case onComputer:
		return s.runHere(ctx)
	case onServer:
		return s.guideToServer(ctx)
	}
	return s.useExisting(ctx)
}

func (s *setup) pair(ctx context.Context, r relay) error {
	if len(s.phones) > 0 && !s.addPhone {
		s.say("Already paired: %s.", strings.Join(s.phones, ", "))
		if another, err := s.offer(ctx, "Pair another phone?"); err != nil || !another {
			return err
		}
	}
	args := s.pairArguments(r)
	if s.yes {
		args = append(args, "--yes")
	} else {
		// The code fills a small window, so this is the last chance to read what is above.
		s.say("Next comes a QR code. Scan it with the phone's camera, and follow the app. An iPhone needs iOS 18.4 or later.")
		if _, err := s.ask(ctx, "Press Enter when you have the phone at hand.", "--yes"); err != nil {
			return err
		}
	}
	if status, err := s.runInteractive(ctx, args...); err != nil || status != 0 {
		return errors.Join(err, errors.New("no phone was paired. The relay stays as it is; run this command again to continue"))
	}
	report, err := daemon.NewClient(s.state, s.env).List(ctx)
	s.isUnconfirmed = report.Unconfirmed
	return err
}

func (s *setup) pairArguments(r relay) []string {
	args := append([]string{"pair", "--state", s.state, "--relay", r.url}, s.trustFlags()...)
	for _, flag := range [][2]string{{"--app-url", r.appURL}, {"--name", s.name}, {"--computer", s.computer}} {
		if flag[1] != "" {
			args = append(args, flag[0]+"="+flag[1])
		}
	}
	return args
}

func (s *setup) test(ctx context.Context) error {
	if s.noTest {
		s.say("Skipped.")
		return nil
	}
	if !s.yes {
		s.say("In the app, tap \"Allow notifications\" if it asks. Then lock the phone.")
		if _, err := s.ask(ctx, "Press Enter to send it a question.", "--yes"); err != nil {
			return err
		}
	}
	s.say("Asking %q and waiting up to five minutes for the answer...", testQuestion)
	status, err := s.runCommand(ctx, "ask", "--state", s.state, "--timeout", "5m", testQuestion)
	switch {
	case err != nil:
		return err
	case status == 0:
		s.say("The phone has approved.")
	case status == 1:
		s.say("The phone has rejected it, so the question has arrived.")
	default:
		return fmt.Errorf("the test question got no answer; run this command again to repeat the test. To see whether the phone can ring:%s",
			terminal.OnOwnLine(s.commandForState("status")))
	}
	return nil
}

func (s *setup) offerHook(ctx context.Context) error {
	var state string
	if s.env.StateFlags(s.state) != nil {
		state = s.state
	}
	plan := hook.PlanFor(s.env, state)
	if len(plan.Kept) > 0 {
		s.say("The hook is installed for %s, and stays as it is.", terminal.Enumerate(plan.Kept, "and"))
	}
	install := s.hook == "yes"
	switch {
	case len(plan.Commands) == 0:
		return nil
	case s.hook == "" && len(plan.Missing) == 0:
		s.say("Skipped: no coding agent is installed.")
		return nil
	case s.hook == "":
		s.say("A hook can send the permission prompts of %s to the phone. Installing it adds to the settings of each.", terminal.Enumerate(plan.Missing, "and"))
		var err error
		if install, err = s.offer(ctx, "Install it now?"); err != nil {
			return err
		}
	}
	var errs []error
	for _, args := range plan.Commands {
		if install {
			errs = append(errs, s.installHook(ctx, args))
		} else {
			s.screen.Print("To install the hook at any time:%s", terminal.OnOwnLine(terminal.Command(args...)))
		}
	}
	return errors.Join(errs...)
}

// installHook runs `hook install`. Its failure is an error only after --hook yes.
func (s *setup) installHook(ctx context.Context, args []string) error {
	status, err := s.runCommand(ctx, args...)
	if err != nil || status == 0 {
		return err
	}
	failure := "the phone is set up, but the hook is not installed. To try again:" + terminal.OnOwnLine(terminal.Command(args...))
	if s.hook == "yes" {
		return errors.New(failure)
	}
	s.screen.Warn("%s", terminal.Capital(failure))
	return nil
}

func (s *setup) conclude(r relay) {
	result := "Blindpost is ready."
	if s.isUnconfirmed && s.noTest {
		result = "Blindpost is not ready until the phone has confirmed. Open its app."
	}
	s.screen.Print("\n%s", s.screen.Styled(terminal.StyleBold, result))
	example := s.commandForState("ask", "Deploy to production?")
	if runtime.GOOS != "windows" { // Windows PowerShell has no &&
		example += " && echo approved"
	}
	s.command(example)
	if !s.onPath {
		s.say("To run it as `blindpost`, add %s to your PATH.", filepath.Dir(s.self))
	}
	if r.admitAt == "" {
		return
	}
	s.say("The relay admits only the computers that you name. To add one, run this on it:")
	line := "blindpost setup --relay " + shellquote.Word(r.url)
	if r.appURL != "" {
		line += " --app-url " + shellquote.Word(r.appURL)
	}
	s.command(line)
	s.say("It prints the command that admits it. Run that %s.", r.admitAt)
}
