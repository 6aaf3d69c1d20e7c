package skald

import (
	"context"

	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
)

// This file applies the operator's quotas to a namespace, and reports how much of them it uses.

// admittedAsItself tells Quotas.Of that a namespace was admitted under its own id.
const admittedAsItself = ""

// clientQuota enforces the quotas on members and connections. The mailbox enforces those on messages.
type clientQuota struct {
	*base
	pipes Pipes // may be nil
}

// Use implements core.Operated. It returns the quota of a namespace, and how much of it is used.
func (d *Dialect) Use(ctx context.Context, group string) (limit, used core.Quota, _ error) {
	peers, err := d.Peers(ctx, group)
	if err != nil {
		return limit, used, err
	}
	for _, p := range peers {
		used.Stored += p.Bytes
		if p.Role == roleClient {
			used.Members++
		}
	}
	allAlarms, err := d.alarms.list(ctx, group)
	if err != nil {
		return limit, used, err
	}
	used.Stored += sizeOf(allAlarms)
	if used.Connections, err = d.quota.connections(ctx, group); err != nil {
		return limit, used, err
	}
	limit, err = d.deps.Quotas.Of(ctx, group, admittedAsItself)
	return limit, used, err
}

// roomForClient returns a *quota.Error if a namespace may have no further client. Two clients that pair at once could
// both see room for one. But each pairing writes the agent's item on condition that no other has, so one of them
// counts again.
func (cq *clientQuota) roomForClient(ctx context.Context, agent *core.Member) error {
	q, err := cq.deps.Quotas.Of(ctx, agent.Group, admittedAsItself)
	if err != nil || q.Members == 0 { // 0 is no limit
		return err
	}
	members, err := cq.deps.Members.List(ctx, agent.Group, agent.Generation)
	if err == nil && int64(len(members)-1) >= q.Members { // the agent does not count
		return cq.deps.Quotas.Exceeded(agent.Group, settings.QuotaMembers)
	}
	return err
}

// joinClient calls Sessions.Join if the connection quota allows it. A client may always replace its
// own connection.
func (cq *clientQuota) joinClient(ctx context.Context, c *core.Conn, j core.Joining) (joined core.Joined, err error) {
	addsConnection := func() (bool, error) { return !cq.deps.Members.Online(j.Member), nil }
	err = cq.withinConnections(ctx, j.Member.Group, addsConnection, func() error {
		joined, err = cq.deps.Sessions.Join(ctx, c, j)
		return err
	})
	return joined, err
}

// AddPipe calls add within the quota on connections, or returns a *quota.Error. A client's
// side of a pipe is a connection.
func (d *Dialect) AddPipe(ctx context.Context, group, key string, add func() error) error {
	return d.quota.withinConnections(ctx, group, func() (bool, error) {
		m, err := d.deps.Members.Get(ctx, group, key)
		return m != nil && m.Role == roleClient, err
	}, add)
}

// withinConnections calls add, unless the namespace is at its connection quota and addsConnection reports
// that add would use one more connection.
func (cq *clientQuota) withinConnections(ctx context.Context, group string, addsConnection func() (bool, error), add func() error) error {
	q, err := cq.deps.Quotas.Of(ctx, group, admittedAsItself)
	if err != nil {
		return err
	}
	if q.Connections == 0 { // no limit
		return add()
	}
	release, err := cq.deps.Quotas.LockConnections(ctx, q) // or two handlers of this process could both take the last place
	if err != nil {
		return err
	}
	defer release()
	n, err := cq.connections(ctx, group)
	if err != nil {
		return err
	}
	if n >= q.Connections {
		switch adds, err := addsConnection(); {
		case err != nil:
			return err
		case adds:
			return cq.deps.Quotas.Exceeded(group, settings.QuotaConnections)
		}
	}
	return add()
}

// connections counts the connections of a namespace's clients, including their pipes.
func (cq *clientQuota) connections(ctx context.Context, group string) (n int64, _ error) {
	members, err := cq.deps.Members.ListAll(ctx, group)
	if err != nil {
		return 0, err
	}
	for _, m := range members {
		if m.Role != roleClient {
			continue
		}
		if cq.deps.Members.Online(m) {
			n++
		}
		if cq.pipes != nil {
			sides, err := cq.pipes.Open(ctx, group, m.Key)
			if err != nil {
				return 0, err
			}
			n += sides
		}
	}
	return n, nil
}
