package core

import (
	"strings"

	"blindpost/shared/gateway"
)

// Protocol is a Dialect with its optional interfaces. A field is nil if the dialect lacks it.
type Protocol struct {
	Dialect       Dialect
	Gatekeeper    Gatekeeper
	Disconnecter  Disconnecter
	Keeper        Keeper
	AckKeeper     AckKeeper
	PushReporter  PushReporter
	Confirmer     Confirmer
	Finder        Finder
	Lifetimer     Lifetimer
	Retainer      Retainer
	Warner        Warner
	Resumer       Resumer
	Announcer     Announcer
	Forgetter     Forgetter
	Addresser     Addresser
	Operated      Operated
	CloseNotifier CloseNotifier

	name         string
	replacedCode gateway.CloseCode
}

// noProtocol stands for a protocol that stored data names but this process does not run.
var noProtocol = &Protocol{replacedCode: gateway.CloseReplaced}

// Protocols are the protocols of a relay. The list does not change after the first event.
type Protocols struct{ all []*Protocol }

// Add registers a dialect, and finds out once which optional interfaces it implements.
func (ps *Protocols) Add(d Dialect) {
	p := &Protocol{Dialect: d, name: d.Name(), replacedCode: gateway.CloseReplaced}
	p.Gatekeeper, _ = d.(Gatekeeper)
	p.Disconnecter, _ = d.(Disconnecter)
	p.PushReporter, _ = d.(PushReporter)
	p.Confirmer, _ = d.(Confirmer)
	p.Lifetimer, _ = d.(Lifetimer)
	p.Retainer, _ = d.(Retainer)
	p.Warner, _ = d.(Warner)
	p.Resumer, _ = d.(Resumer)
	p.Announcer, _ = d.(Announcer)
	p.Forgetter, _ = d.(Forgetter)
	p.Addresser, _ = d.(Addresser)
	p.Operated, _ = d.(Operated)
	p.CloseNotifier, _ = d.(CloseNotifier)
	p.Keeper, _ = d.(Keeper)
	p.AckKeeper, _ = p.Keeper.(AckKeeper)
	p.Finder, _ = p.Keeper.(Finder)
	if r, ok := d.(Replacer); ok {
		p.replacedCode = r.ReplacedCode()
	}
	ps.all = append(ps.all, p)
}

// Of returns the protocol of a group, whose name begins with that of its protocol and a slash. It never returns
// nil: for an unknown protocol, all interfaces of the result are nil.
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
