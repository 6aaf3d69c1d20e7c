package skald

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// What an operator can see of a namespace, and do to it.

var _ relay.Operated = (*Dialect)(nil)

// GroupOf implements relay.Operated.
func (d *Dialect) GroupOf(it table.Item) (string, bool) { return relay.GroupOf(d, it) }

// Peers are the agent and its clients.
func (d *Dialect) Peers(ctx context.Context, group string) ([]relay.Peer, error) {
	root, err := d.core.Root(ctx, group)
	if err != nil || root == nil {
		return nil, err
	}
	members, err := d.core.Members(ctx, group, root.Generation)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(members, func(a, b *relay.Member) int {
		switch {
		case a.Key == root.Key:
			return -1
		case b.Key == root.Key:
			return 1
		}
		return 0
	})
	peers := make([]relay.Peer, 0, len(members))
	for _, m := range members {
		p := m.Peer()
		if p.Waiting, err = d.Waiting(ctx, m); err != nil {
			return nil, err
		}
		peers = append(peers, p)
	}
	return peers, nil
}

// Revoke revokes a client, as an Authorize without it does. The next Authorize of the agent
// does not bring it back: it would have to pair again.
func (d *Dialect) Revoke(ctx context.Context, group, peer string) error {
	for range maxTries {
		root, err := d.core.Root(ctx, group)
		if err != nil {
			return err
		}
		if root == nil {
			return relay.ErrUnknown
		}
		if unfinished(root) {
			if err := d.settle(ctx, root); err != nil {
				return err
			}
			continue
		}
		m, err := d.core.GetMember(ctx, group, peer)
		switch {
		case err != nil:
			return err
		case m == nil || m.Generation != root.Generation:
			return relay.ErrUnknown
		case m.Role != roleClient:
			return fmt.Errorf("an agent cannot be revoked, only suspended or forgotten: %w", relay.ErrCannot)
		}
		plan := authorizePlan{revoke: []*relay.Member{m}}
		err = d.apply(ctx, d.core.OutliveOp(root, m, relay.IfNoAttr(attrListID)), plan)
		if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a client changed while the operator revoked it") {
			continue
		}
		if err != nil {
			return fmt.Errorf("failed to revoke a client: %w", err)
		}
		finished, err := d.core.FinishRemovals(ctx, group)
		return errors.Join(err, d.core.AnnounceRemovals(ctx, finished))
	}
	return fmt.Errorf("failed to revoke a client: %w", table.ErrBusy)
}

// DropWaiting empties the mailbox of a member.
func (d *Dialect) DropWaiting(ctx context.Context, group, peer string) (int, error) {
	release, err := d.core.Hold(ctx, group, peer)
	if err != nil {
		return 0, err
	}
	defer release()
	m, err := d.core.GetMember(ctx, group, peer)
	if err != nil || m == nil {
		return 0, errors.Join(err, relay.ErrUnknown)
	}
	return d.Drop(ctx, m)
}

// ForgetGroup deletes a namespace. Its agent makes a new one when it comes again.
func (d *Dialect) ForgetGroup(ctx context.Context, group string) error {
	return d.core.RemoveGroup(ctx, group, relay.Removal{Code: gateway.ClosePolicy, Reason: "the namespace was deleted", Rule: relay.PurgeGroup})
}

// Suspension is the close that goes with an Error rate_limited.
func (d *Dialect) Suspension() (gateway.CloseCode, string) { return gateway.ClosePolicy, "suspended" }
