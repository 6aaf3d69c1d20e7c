package doctor

import (
	"errors"
	"fmt"
	"path/filepath"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/certs"
)

const targetAdvice = "name one with --relay URL, a stack with --aws STACK, or settings with --config FILE"

var errNoRelay = errors.New("there is no relay to check: " + targetAdvice)

// usePairedRelay selects the relay that `blindpost ask` would use. Its certificate is trusted as `pair` has stored it,
// unless --ca is given.
func (s *doctorSettings) usePairedRelay(e cli.Env) error {
	place, err := statefile.Choose(e.StateFile("ask"), e)
	if err != nil {
		return err
	}
	stored, err := place.Settings()
	if err != nil {
		return err
	}
	if stored.Relay == "" {
		return explainNoRelay(place, e)
	}
	s.relay = stored.Relay
	s.paired = true
	if s.ca != "" {
		return nil
	}
	trust, err := stored.TLS()
	if err != nil {
		return err
	}
	s.storedRoots = trust.RootCAs
	s.insecure = s.insecure || stored.Insecure
	return nil
}

// explainNoRelay returns the error for a state without a relay, with the command that checks a trial if there is one.
func explainNoRelay(place statefile.Place, e cli.Env) error {
	trial, ok := place.FindTrial(e)
	if !ok {
		return errNoRelay
	}
	args := []string{"doctor", "--relay", trial.Relay}
	switch {
	case trial.Insecure:
		args = append(args, "--insecure")
	case trial.CA != "": // `serve` keeps the state in its data folder, as it does the certificate
		args = append(args, "--ca", filepath.Join(filepath.Dir(trial.State), certs.Folder, certs.SelfSignedPublic))
	}
	return fmt.Errorf("this computer has only a trial. To check its relay:%s\nTo check another, %s.\n%s",
		terminal.OnOwnLine(terminal.Command(args...)), targetAdvice, trial.Advice())
}
