package daemon

import (
	"errors"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// Export returns the state and its settings as one value, and the names of its phones.
func Export(p statefile.Place, environ []string) (value string, phones []string, _ error) {
	if p.IsDefault(environ) {
		return "", nil, errors.New("the default state is this computer's own identity and is not exported; pair one for the job: " +
			"`blindpost pair --state ci.json --computer CI --relay URL`, then `blindpost export --state ci.json`")
	}
	if _, err := loadPaired(p, environ); err != nil {
		return "", nil, err
	}
	value, phones, err := p.Pack(environ)
	if err == nil && len(phones) == 0 {
		return "", nil, notPaired(p, environ)
	}
	return value, phones, err
}
