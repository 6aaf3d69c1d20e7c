package agentknock

import (
	"context"
	"iter"

	"blindpost/shared/internal/admission"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/parts"
	"blindpost/shared/internal/quota"
	"blindpost/shared/internal/trail"
	"blindpost/shared/internal/wake"
	"blindpost/shared/relay"
)

// deps are the parts of the relay that this package uses.
type deps struct {
	*core.Env
	Jobs      *core.Jobs
	Members   *core.Members
	Conns     *core.Conns
	Runtime   core.Runtime
	Sessions  *core.Sessions
	Uptime    *core.Uptime
	Groups    *core.Groups
	Waker     *wake.Waker
	Quotas    *quota.Quotas
	Admission *admission.Control
	Counters  *limit.Counters
	Throttle  *limit.Throttle
	Storage   *limit.Storage
	Trail     *trail.Log
}

func depsOf(r *relay.Relay) *deps {
	p := parts.Of(r)
	return &deps{p.Env, p.Jobs, p.Members, p.Conns, p.Runtime, p.Sessions, p.Uptime, p.Groups, p.Waker, p.Quotas, p.Admission, p.Counters, p.Throttle, p.Storage, p.Trail}
}

// attempts paces the retries of a conditional write.
func (d *deps) attempts(ctx context.Context) iter.Seq[int] { return d.Retry.UpTo(32).Attempts(ctx) }
