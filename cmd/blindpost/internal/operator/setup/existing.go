package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// useExisting checks a relay that somebody has set up.
func (s *setup) useExisting(ctx context.Context) (relay, error) {
	for s.relay == "" {
		answer, err := s.ask(ctx, "What is the relay's address?", "--relay")
		if err != nil {
			return relay{}, err
		}
		if u, err := dial.RelayURL(answer); err != nil {
			s.screen.Warn("%v.", err)
		} else {
			s.relay = u.String()
		}
	}
	if err := s.checkMove(ctx, s.relay); err != nil {
		return relay{}, err
	}
	known := s.relay == s.stored.Relay
	if known {
		s.appURL = cmp.Or(s.appURL, s.stored.AppURL)
	}
	for s.appURL == "" && isAPIGateway(s.relay) {
		var err error
		if s.appURL, err = s.ask(ctx, "On AWS the app has its own address, the stack's output AppUrl. What is it?", "--app-url"); err != nil {
			return relay{}, err
		}
	}
	r := relay{url: s.relay, appURL: s.appURL}
	s.warnIfUnstable(r.url)
	if known && s.trustFlags() == nil && (s.stored.CA != "" || s.stored.Insecure) {
		return r, nil // doctor cannot use the stored CA or --insecure, but the next steps do
	}
	return r, s.check(ctx, r)
}

func isAPIGateway(relay string) bool { return strings.Contains(relay, ".execute-api.") }

func (s *setup) warnIfUnstable(relay string) {
	if u, err := url.Parse(relay); err == nil {
		if warning := dial.UnstableAddress(u.Hostname()); warning != "" {
			s.screen.Warn("%s", warning)
		}
	}
}

// check runs the doctor, and shows what has not passed. The doctor does not authenticate, because a closed relay
// would refuse its new identity. So its verdict is left out, and checkAdmission follows.
func (s *setup) check(ctx context.Context, r relay) error {
	s.say("Checking %s", r.url)
	args := append([]string{"doctor", "--relay", r.url, "--quick", "--no-auth", "--json"}, s.trustFlags()...)
	out, failure := localrelay.Output(ctx, s.env, s.self, args...)
	var report struct {
		Checks []struct{ Name, Status, Detail, Advice string }
	}
	if err := json.Unmarshal(out, &report); err != nil {
		return cmp.Or(failure, err)
	}
	for _, c := range report.Checks {
		if c.Status == "failed" || c.Status == "warning" {
			s.screen.Warn("%s: %s. %s", terminal.Capital(c.Name), strings.TrimSuffix(c.Detail, "."), c.Advice)
		}
	}
	if failure != nil {
		return errors.New("the relay has failed a check above. Fix that, and run this command again")
	}
	if err := s.checkAdmission(ctx, r); err != nil {
		return err
	}
	if !s.moving { // a move has yet to find out whether the relay admits this computer
		s.say("The relay answers.")
	}
	return nil
}

// checkAdmission checks that the relay admits this computer, before the user is asked to fetch the
// first phone.
func (s *setup) checkAdmission(ctx context.Context, r relay) error {
	if len(s.phones) > 0 {
		return nil
	}
	if status, err := s.runInteractive(ctx, append(s.pairArguments(r), "--connect-only")...); err != nil || status != 0 {
		return errors.Join(err, errors.New("this computer cannot use the relay yet; run this command again to continue"))
	}
	return nil
}

// readiness returns a function that asks a relay of ours whether it is ready. It connects to address, or for ""
// to the host of the relay's URL.
func (s *setup) readiness(relay, address string) (func(context.Context) error, error) {
	roots, err := dial.CertPool(s.ca)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(relay)
	if err != nil {
		return nil, err
	}
	trust := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: u.Hostname(), RootCAs: roots, InsecureSkipVerify: s.insecure} //nolint:gosec // the user has given --insecure
	return func(ctx context.Context) error {
		return probe(ctx, "https://"+cmp.Or(address, u.Host)+"/readyz", trust)
	}, nil
}

func probe(ctx context.Context, url string, trust *tls.Config) error {
	switch err := dial.WantOK(ctx, url, trust); {
	case err == nil:
		return nil
	case dial.IsNotReady(err):
		return errors.New("it runs, but is not ready, as on a full disk")
	case dial.Is(err, syscall.ECONNREFUSED):
		return errors.New("nothing is listening at that address")
	case strings.Contains(err.Error(), "tls: internal error"):
		return errors.New("it has no certificate yet")
	default:
		return errors.New(dial.Explain(err))
	}
}
