package attest

import "errors"

// Demand says how strictly a relay checks the attestations of devices.
type Demand uint8

// The demands.
const (
	Off     Demand = iota // attestations are ignored
	Check                 // an attestation is optional, but must be valid if present
	Require               // a valid attestation is required
)

var demands = [...]string{Off: "off", Check: "check", Require: "require"}

// ParseDemand reads the name of a demand.
func ParseDemand(s string) (Demand, error) {
	for d, name := range demands {
		if name == s {
			return Demand(d), nil
		}
	}
	return Off, errors.New("it must be off, check or require")
}

// String is the name of the demand.
func (d Demand) String() string {
	if int(d) < len(demands) {
		return demands[d]
	}
	return "unknown"
}

// Policy is a Demand together with the roots that attestations are verified against.
type Policy struct {
	Demand Demand
	Roots  *Roots
}

// ReadPolicy reads the roots of a policy, if it needs any.
func ReadPolicy(d Demand, rootsFile string) (Policy, error) {
	if d == Off {
		return Policy{}, nil
	}
	roots, err := ReadRoots(rootsFile)
	return Policy{Demand: d, Roots: roots}, err
}

// CheckPolicy reports settings that contradict each other. That includes roots with Off, because an
// operator who sets roots expects something to be checked.
func CheckPolicy(d Demand, rootsFile string) error {
	switch {
	case d != Off && rootsFile == "":
		return errors.New("it needs a file with the roots to trust")
	case d == Off && rootsFile != "":
		return errors.New("roots are named, so it must be check or require")
	}
	return nil
}
