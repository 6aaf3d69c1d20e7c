package setup

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// checkMove asks about the paired phones if they use another relay than url, before anything is changed or paid
// for. url is "" for a relay that has no address yet. The phones stay until the new relay works.
func (s *setup) checkMove(ctx context.Context, url string) error {
	if len(s.phones) == 0 || s.moving || dial.SameRelay(s.stored.Relay, url) {
		return nil
	}
	conflict := fmt.Sprintf("this computer's phones (%s) use %s, and a computer has one relay", strings.Join(s.phones, ", "), s.stored.Relay)
	s.moving = s.removePhones
	switch {
	case s.moving || s.yes:
	case s.hasTrial():
		s.say("A computer has one relay, and this one is still paired with %s from a trial.", strings.Join(s.phones, ", "))
		s.moving, _ = s.decide(ctx, "Remove that pairing once the new relay works?", true) // without an answer it stays
	default:
		s.say("The relay's address will change, but %s. They have to be removed and paired again.", conflict)
		s.moving, _ = s.confirm(ctx, "Remove them once the new address works?") // without an answer they stay
	}
	if !s.moving {
		return fmt.Errorf("%s: --remove-phones removes all of them. To remove one:%s",
			conflict, terminal.OnOwnLine(s.commandForState("phones", "remove", s.phones[0])))
	}
	return nil
}

// move takes the state to the new relay, and removes the phones that checkMove has asked about.
func (s *setup) move(ctx context.Context, r relay) error {
	if !s.moving {
		return nil
	}
	args := append([]string{"move", "--state", s.state, "--relay", r.url, "--app-url=" + r.appURL, "--remove-phones"}, s.trustFlags()...)
	if status, err := s.runInteractive(ctx, args...); err != nil || status != 0 {
		return errors.Join(err, errors.New("the move is not complete; run this command again to continue"))
	}
	s.phones = nil
	return nil
}
