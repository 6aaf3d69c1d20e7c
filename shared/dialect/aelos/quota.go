package aelos

import (
	"context"
	"errors"

	"blindpost/shared/internal/core"
	"blindpost/shared/internal/quota"
	"blindpost/shared/settings"
)

// The members of a boat are the users that watch it now, and its connections are their viewers. The
// roster decides about both, so both are exact. Nothing is stored.

// Use implements core.Operated.
func (d *Dialect) Use(ctx context.Context, group string) (limit, used core.Quota, _ error) {
	r, err := d.rosters.look(ctx, group)
	if err != nil {
		return limit, used, err
	}
	limit, err = d.core.Quotas.Of(ctx, group, r.Door)
	return limit, core.Quota{Members: r.users(), Connections: int64(len(r.Viewers))}, err
}

// doorOf is what a roster keeps of an organisation, so that the quota finds its label. Functions
// without quotas keep nothing.
func (ah *attacher) doorOf(org string) string {
	if ah.core.Distributed && ah.core.Limits().Quota == "" {
		return ""
	}
	return orgID(org)
}

func (r *roster) users() int64 {
	subs := map[string]bool{}
	for i := range r.Viewers {
		subs[r.Viewers[i].Sub] = true
	}
	return int64(len(subs))
}

// allTaken says that the limits of the protocol leave no seat.
const allTaken = "seats"

// noSeat says why there is no seat for another viewer of a user: allTaken, or the name of a quota.
// It is "" if there is a seat.
func (ah *attacher) noSeat(r *roster, q core.Quota, sub string) string {
	switch {
	case ah.full(r, sub):
		return allTaken
	case q.Connections > 0 && int64(len(r.Viewers)) >= q.Connections:
		return settings.QuotaConnections
	case q.Members > 0 && r.viewersOf(sub) == 0 && r.users() >= q.Members:
		return settings.QuotaMembers
	}
	return ""
}

// spend counts a payload frame for the day. It reports false if the day has no room for the frame.
// A result always passes, because its command was carried out.
func (ro *router) spend(ctx context.Context, r *roster, kind string, size int) (bool, error) {
	q, err := ro.core.Quotas.Of(ctx, r.group, r.Door)
	if err == nil && kind != kindResult {
		err = ro.core.Quotas.AllowMessage(ctx, q, size)
	}
	if err == nil {
		ro.core.Quotas.CountMessage(ctx, q, size)
		return true, nil
	}
	if _, over := errors.AsType[*quota.Error](err); over {
		return false, nil
	}
	return false, err
}
