package doctor

import (
	"errors"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

var errNoRelay = errors.New("there is no relay to check: name one with --relay URL, a stack with --aws STACK, or settings with --config FILE")

// usePairedRelay selects the relay that `blindpost ask` would use. Its certificate is trusted as `pair` has stored it,
// unless --ca is given.
func (s *doctorSettings) usePairedRelay(e cli.Env) error {
	place, err := daemon.Choose(e.StateFile("ask"), e)
	if err != nil {
		return err
	}
	stored, err := place.Settings()
	if err != nil {
		return err
	}
	if stored.Relay == "" {
		return errNoRelay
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
