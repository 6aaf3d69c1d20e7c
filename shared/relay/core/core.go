package core

import (
	"context"
	"net/netip"

	"blindpost/shared/queue"
	"blindpost/shared/table"
)

// Options are what the core needs besides its Env.
type Options struct {
	Queue    queue.Queue
	Counters ConnectCounters
	// MailboxIDSuffix, if set, returns the end of the ids of a group's mailboxes.
	MailboxIDSuffix func(group string) string
	// Reserve, if set, is told the addresses of the members of established groups; see [Conns.Reserve].
	Reserve func(netip.Addr)
	// SweepAtOnce is the number of groups that a sweep handles concurrently.
	SweepAtOnce int
}

// ConnectCounters rate-limit new connections. Both methods count one connection, against its IP address or against
// the counter under key, and report whether it is within the limit.
type ConnectCounters interface {
	TakeAddress(ctx context.Context, ip netip.Addr) (bool, error)
	Take(ctx context.Context, key table.Key, limit int64) (bool, error)
}

// Core holds the parts that New builds. No part refers back to it.
type Core struct {
	*Env
	Protocols *Protocols
	Jobs      *Jobs
	Members   *Members
	Conns     *Conns
	Runtime   Runtime
	Memory    *Memory // nil on Lambda
	Sessions  *Sessions
	Uptime    *Uptime
	Groups    *Groups
}

// New builds the parts of the core on env, chooses the runtime, and registers the handlers of the core's jobs.
// Package wake registers those of JobPush, JobSilent and JobForget.
func New(env *Env, o Options) Core {
	env.refusals = newRefusalLog(env)
	env.Observer = env.refusals
	protocols := &Protocols{}
	jobs := &Jobs{env: env, protocols: protocols, queue: o.Queue, handlers: map[string]jobHandler{}}
	members := &Members{env: env, locks: env.NewLocks(), mailboxIDSuffix: o.MailboxIDSuffix}
	members.roots.Max = maxCachedRoots
	conns := &Conns{env: env, protocols: protocols, jobs: jobs, members: members, reserve: o.Reserve}

	var rt Runtime
	var memory *Memory
	if env.Distributed {
		env.Retry.Jitter = env.Jitter
		state := newLambdaConns(env)
		conns.state = state
		rt = newLambda(conns, state, jobs)
	} else {
		state := newLocalConns(env)
		conns.state = state
		rt = local{conns, &state.senders}
		memory = &Memory{}
	}

	presence := &presence{env: env, protocols: protocols, jobs: jobs, members: members}
	uptime := &Uptime{env: env}
	sessions := &Sessions{
		env: env, protocols: protocols, jobs: jobs, members: members, conns: conns, runtime: rt, presence: presence,
		counters: o.Counters,
	}
	groups := &Groups{
		env: env, protocols: protocols, jobs: jobs, members: members, conns: conns, runtime: rt, presence: presence,
		uptime: uptime, sweepAtOnce: o.SweepAtOnce,
	}
	HandleJob(jobs, sessions.lostJob)
	HandleJob(jobs, conns.closedJob)
	HandleJob(jobs, sessions.endJob)
	HandleJob(jobs, sessions.drainJob)
	HandleJob(jobs, groups.suspendedJob)
	HandleJob(jobs, presence.repairJob)
	return Core{env, protocols, jobs, members, conns, rt, memory, sessions, uptime, groups}
}
