// Package parts gives the packages of this module the parts of a relay.Relay, without making them
// public API. A protocol picks those that it needs once, in its constructor.
package parts

import (
	"blindpost/shared/relay/admission"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/quota"
	"blindpost/shared/relay/trail"
	"blindpost/shared/relay/wake"
)

// Parts are the parts of one relay.
type Parts struct {
	core.Core
	Admission *admission.Control
	Quotas    *quota.Quotas
	Counters  *limit.Counters
	Throttle  *limit.Throttle
	Storage   *limit.Storage
	Trail     *trail.Log
	Waker     *wake.Waker
}

// Holder is embedded in relay.Relay. It has no exported field or method.
type Holder struct{ p *Parts }

// Hold makes a Holder.
func Hold(p *Parts) Holder { return Holder{p} }

func (h Holder) parts() *Parts { return h.p }

// Of returns the parts of a *relay.Relay.
func Of(r interface{ parts() *Parts }) *Parts { return r.parts() }
