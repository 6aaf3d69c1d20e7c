package setup

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// surveyTimeout bounds the wait for systemd and Tailscale before the menu.
const surveyTimeout = 20 * time.Second

// choice is a row of the menu that asks where the relay should run. Its number is the same on every
// system, because a script may pipe it in.
type choice struct {
	number, on, title, needs string
	available                bool
}

// choices returns the rows of the menu, and the number of the one to recommend.
func choices(hasAWS, hasServices, hasTailscale bool) (all []choice, recommended string) {
	all = []choice{
		{"1", onAWS, "On AWS", "needs credentials; costs about 1 USD a month", hasAWS},
		{"2", onComputer, "On this computer", "needs Tailscale here and on the phone; is free", hasServices},
		{"3", onServer, "On a server", "needs a public IP address or a domain", true},
		{"4", onRelay, "An existing relay", "needs its address", true},
	}
	switch {
	case hasServices && hasTailscale:
		return all, "2"
	case hasAWS:
		return all, "1"
	}
	return all, "3"
}

func (s *setup) choosePlace(ctx context.Context) error {
	kept := s.currentPlace(ctx)
	if s.hasTrial() {
		s.say("This computer has only a trial, at %s, which no phone can reach. It needs a real relay.", s.stored.Relay)
	}
	if s.yes && s.hasTrial() {
		kept = cmp.Or(kept, onRelay) // a script relies on --yes to keep whichever relay it finds
	}
	if s.yes && kept == "" {
		return missingFlag{"--on"}
	}
	if s.yes {
		s.say("%s.", s.describeCurrent(kept))
		s.keep(kept)
		return nil
	}
	all, recommended := s.showChoices(ctx)
	s.advise(kept, recommended)
	all = slices.DeleteFunc(all, func(c choice) bool { return !c.available })
	var numbers []string
	for _, c := range all {
		numbers = append(numbers, c.number)
	}
	for s.on == "" {
		answer, err := s.ask(ctx, fmt.Sprintf("Where should it run? [%s]", strings.Join(numbers, "/")), "--on")
		if err != nil {
			return err
		}
		if answer == "" && kept != "" {
			s.keep(kept)
			return nil
		}
		if i := slices.Index(numbers, cmp.Or(answer, recommended)); i >= 0 {
			s.on = all[i].on
		}
	}
	return nil
}

// showChoices prints the menu, and returns what [choices] does.
func (s *setup) showChoices(ctx context.Context) (all []choice, recommended string) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	noServices := checkServiceManager(runtime.GOOS)
	if noServices == nil && runtime.GOOS == "linux" {
		noServices = s.findUserBus(ctx)
	}
	_, noTailscale := s.findTailscale(ctx)
	all, recommended = choices(cli.HasAWS, noServices == nil, noTailscale == nil)
	s.say("The relay carries encrypted messages between this computer and your phone.")
	s.screen.Print("")
	for _, c := range all {
		if !c.available {
			c.needs = "is not available"
		}
		s.screen.Print("  %s  %-18s %s", c.number, c.title, c.needs)
	}
	s.screen.Print("")
	if !cli.HasAWS {
		s.say("1 is not available: this program was built without AWS.")
	}
	if noServices != nil {
		s.screen.Print("%s", s.screen.Fit("2 is not available: "+escape.Lines(noServices.Error())+"."))
	}
	return all, recommended
}

// hasTrial reports whether the stored relay is a trial. It is none if phones reach it, or its app, at a public address.
func (s *setup) hasTrial() bool {
	isPublic := func(address string) bool { return address != "" && !dial.IsTrial(address) }
	return dial.IsTrial(s.stored.Relay) && !isPublic(s.stored.PublicURL) && !isPublic(s.stored.AppURL)
}

// currentPlace returns the place of the real relay that this computer already uses, or "".
func (s *setup) currentPlace(ctx context.Context) string {
	if _, own := localrelay.Find(ctx, s.env, s.stored.Relay); own {
		return onComputer
	}
	if s.stored.Relay != "" && !s.hasTrial() {
		return onRelay
	}
	return ""
}

func (s *setup) describeCurrent(place string) string {
	if place == onComputer {
		return "This computer runs its own relay at " + s.stored.Relay
	}
	return "This computer uses " + s.stored.Relay
}

// keep chooses the relay that this computer already uses.
func (s *setup) keep(place string) {
	s.on = place
	if place == onRelay {
		s.relay = s.stored.Relay
	}
}

// advise says what Enter chooses.
func (s *setup) advise(kept, recommended string) {
	switch kept {
	case onComputer:
		s.say("%s. Press Enter to check and repair that.", s.describeCurrent(kept))
	case onRelay:
		s.say("%s. Press Enter to keep that.", s.describeCurrent(kept))
	default:
		why := map[string]string{
			"1": "it is always on and needs no upkeep",
			"2": "Tailscale is running",
			"3": "it is always on",
		}
		s.say("The recommended choice is %s, because %s. Press Enter to accept it.", recommended, why[recommended])
	}
}
