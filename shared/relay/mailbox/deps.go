package mailbox

import (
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
	Jobs     *core.Jobs
	Members  *core.Members
	Conns    *core.Conns
	Sessions *core.Sessions
	Waker    *wake.Waker
	Quotas   *quota.Quotas
	Storage  *limit.Storage
	Trail    *trail.Log
}

func depsOf(r *relay.Relay) deps {
	p := parts.Of(r)
	return deps{p.Env, p.Jobs, p.Members, p.Conns, p.Sessions, p.Waker, p.Quotas, p.Storage, p.Trail}
}
