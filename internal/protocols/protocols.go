// Package protocols adds the wire protocols to a relay, for the binary and the functions alike.
package protocols

import (
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/pipe"
	"blindpost/shared/relay"
)

// Options are those of each protocol. Aelos is off without Secrets.
type Options struct {
	Skald      skald.Options
	Agentknock agentknock.Options
	Aelos      aelos.Options
}

// Set are the protocols of a relay.
type Set struct {
	Skald      *skald.Dialect
	Agentknock *agentknock.Dialect
	Aelos      *aelos.Dialect // nil if it is off
}

// Use makes the protocols and adds them to r.
func Use(r *relay.Relay, o Options) (s Set) {
	s.Skald = skald.New(r, o.Skald)
	r.Use(s.Skald)
	r.Use(pipe.New(r, s.Skald))
	s.Agentknock = agentknock.New(r, o.Agentknock)
	r.Use(s.Agentknock)
	if o.Aelos.Secrets != nil {
		s.Aelos = aelos.New(r, o.Aelos)
		r.Use(s.Aelos)
	}
	return s
}
