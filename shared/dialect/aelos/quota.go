package aelos

import (
	"context"
	"errors"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/settings"
)

// This file applies the operator's quotas. For them, a boat's members are the users who are watching it now, and its
// connections are their viewers. Both are counted from the roster, so both are exact. No messages are stored.

// Use implements core.Operated.
func (d *Dialect) Use(ctx context.Context, group string) (limit, used core.Quota, _ error) {
	r, err := d.rosters.loadShared(ctx, group)
	if err != nil {
		return limit, used, err
	}
	limit, err = d.deps.Quotas.Of(ctx, group, r.Org)
	return limit, core.Quota{Members: r.users(), Connections: int64(len(r.Viewers))}, err
}

// orgForQuota returns the organisation id to keep in a roster, by which the quota finds its label.
// On Lambda no quota applies unless the setting has one, so it then returns "" and keeps the roster small. One
// process also applies quotas that are only stored, and may get one at any time.
func (ah *attacher) orgForQuota(org string) string {
	if ah.deps.Distributed && len(ah.deps.Limits().Quota) == 0 {
		return ""
	}
	return orgID(org)
}

// users counts the users that have a viewer.
func (r *roster) users() int64 {
	subs := map[string]bool{}
	for i := range r.Viewers {
		subs[r.Viewers[i].Sub] = true
	}
	return int64(len(subs))
}

// seating says whether a viewer gets a seat. Any value but these two is the name of the quota that refuses it.
type seating string

const (
	seated             seating = "seated"
	viewerLimitReached seating = "seats" // Limits.MaxViewers or Limits.MaxViewersPerSub
)

// seatingFor says whether the boat has a seat for another viewer of the user sub.
func (ah *attacher) seatingFor(r *roster, q core.Quota, sub string) seating {
	switch {
	case ah.atViewerLimit(r, sub):
		return viewerLimitReached
	case q.Connections > 0 && int64(len(r.Viewers)) >= q.Connections:
		return settings.QuotaConnections
	case q.Members > 0 && r.viewersOf(sub) == 0 && r.users() >= q.Members:
		return settings.QuotaMembers
	}
	return seated
}

// chargeQuota counts a payload frame against the daily quota, and reports false if it would exceed
// that. A result is always allowed, because its command has already been executed.
func (ro *router) chargeQuota(ctx context.Context, r *roster, kind string, size int) (bool, error) {
	q, err := ro.deps.Quotas.Of(ctx, r.group, r.Org)
	if err == nil && kind != kindResult {
		err = ro.deps.Quotas.AllowMessage(ctx, q, size)
	}
	if err == nil {
		ro.deps.Quotas.CountMessage(ctx, q, size)
		return true, nil
	}
	if _, over := errors.AsType[*quota.Error](err); over {
		return false, nil
	}
	return false, err
}
