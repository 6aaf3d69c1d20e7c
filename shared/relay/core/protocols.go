package core

import (
	"cmp"
	"strings"

	"blindpost/shared/gateway"
)

// Protocol is a registered Dialect with its features.
type Protocol struct {
	Dialect Dialect
	Features

	name string
}

// noProtocol stands for a protocol that stored data names but this process does not run.
var noProtocol = &Protocol{ReplacedCode: gateway.CloseReplaced}

// Protocols are the protocols of a relay. The list does not change after the first event.
type Protocols struct{ all []*Protocol }

// Add registers a dialect.
func (ps *Protocols) Add(d Dialect) {
	p := &Protocol{Dialect: d, Features: d.Features(), name: d.Name()}
	p.ReplacedCode = cmp.Or(p.ReplacedCode, gateway.CloseReplaced)
	ps.all = append(ps.all, p)
}

// Of returns the protocol of a group, whose name begins with that of its protocol and a slash. It never returns
// nil: for an unknown protocol, the result has neither a Dialect nor features.
func (ps *Protocols) Of(group string) *Protocol {
	name, _, _ := strings.Cut(group, "/")
	return ps.named(name)
}

func (ps *Protocols) named(name string) *Protocol {
	for _, p := range ps.all {
		if p.name == name {
			return p
		}
	}
	return noProtocol
}

func (ps *Protocols) atPath(path string) *Protocol {
	for _, p := range ps.all {
		if p.Dialect.Serves(path) {
			return p
		}
	}
	return noProtocol
}

// Serves reports whether some protocol answers at a path.
func (ps *Protocols) Serves(path string) bool { return ps.atPath(path) != noProtocol }

// Operated returns the protocol of a group, if it supports operator commands.
func (ps *Protocols) Operated(group string) (Operated, bool) {
	d := ps.Of(group).Operated
	return d, d != nil
}

// AllOperated returns the protocols that support operator commands.
func (ps *Protocols) AllOperated() (all []Operated) {
	for _, p := range ps.all {
		if p.Operated != nil {
			all = append(all, p.Operated)
		}
	}
	return all
}

// NewCheckers begins a check for each protocol that can check its own items.
func (ps *Protocols) NewCheckers() (all []Checker) {
	for _, p := range ps.all {
		if p.NewChecker != nil {
			all = append(all, p.NewChecker())
		}
	}
	return all
}
