package skald

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// clientLists applies an agent's list of authorised clients.
type clientLists struct {
	*base
	mail   *mailbox.Mailbox
	maxOps int // the most operations in one transaction; see Options.Step
}

// authorize replaces the list of authorised clients (section 5). Pending clients on the list become
// authorised. Authorised clients that are not on it are revoked: one transaction deletes them with
// their device tokens, then their connections are closed and their mailboxes purged. AuthorizeOk is
// sent after that. A list that needs more than one transaction is stored first; see storeList.
func (cl *clientLists) authorize(ctx context.Context, c *core.Conn, a *skaldpb.Authorize) (outcome, error) {
	wanted := make(map[string]bool, len(a.GetClients()))
	for _, pub := range a.GetClients() {
		if len(pub) != keySize {
			return failure(codeBadRequest, "a public key must be 32 bytes"), nil
		}
		wanted[hex.EncodeToString(pub)] = true
	}
	listedEarly := keyFilter(c.Kept(recListedEarly).Num())
	for range cl.deps.attempts(ctx) {
		self, err := cl.deps.Members.Self(ctx, c)
		if err != nil || self == nil || self.Conn != c.ID {
			return outcome{}, err // replaced: an old list must not override a newer one
		}
		if hasUnfinishedList(self) { // left by an earlier Authorize, or by an earlier attempt of this one
			if err := cl.applyStoredList(ctx, self); err != nil {
				return outcome{}, err
			}
			continue
		}
		members, err := cl.deps.Members.List(ctx, c.Group, self.Generation)
		if err != nil {
			return outcome{}, err
		}
		if slices.ContainsFunc(members, pairedAgain) {
			// Announce that re-paired clients are offline now, while that is still true. Once the
			// list is applied they may connect.
			finished, err := cl.deps.Groups.FinishRemovals(ctx, c.Group)
			if err := errors.Join(err, cl.deps.Groups.AnnounceRemovals(ctx, finished)); err != nil {
				return outcome{}, err
			}
		}
		listedEarly, err = cl.confirmAdmitted(ctx, c, members, wanted, listedEarly)
		if err != nil {
			return outcome{}, err
		}
		plan := planAuthorize(members, wanted)
		fits := plan.operations() < cl.maxOps
		if fits {
			err = cl.apply(ctx, agentUnchangedOp(c, self), plan)
		} else {
			err = cl.storeList(ctx, c, self, plan)
		}
		if limit.IsFull(err) { // the table is full, but revoking clients frees space
			plan.truncate(cl.maxOps)
			err = cl.apply(ctx, agentUnchangedOp(c, self), plan)
		}
		if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a member changed during Authorize") || (err == nil && !fits) {
			continue
		}
		if err != nil {
			return outcome{}, fmt.Errorf("failed to authorise: %w", err)
		}
		// This also finishes the removals of an earlier Authorize that was interrupted.
		finished, err := cl.deps.Groups.FinishRemovals(ctx, c.Group)
		if err != nil {
			return outcome{}, err
		}
		if err := cl.rejectOmitted(ctx, c, members, wanted); err != nil {
			return outcome{}, err
		}
		removals := finished.Without(core.PurgeRepaired)
		return outcome{removals: &removals, answer: &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthorizeOk{
			AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: uint32(len(plan.authorisedKeys))},
		}}}, nil
	}
	return outcome{}, fmt.Errorf("failed to authorise: %w", table.ErrBusy)
}

// agentUnchangedOp returns an operation that fails if c is no longer the agent's connection, or if a
// client has paired since the agent was read. A list would miss that client.
func agentUnchangedOp(c *core.Conn, agent *core.Member) table.Op {
	op := core.StillCurrent(c)
	same := core.IfNoAttr(attrPaired)
	if last := agent.Attr(attrPaired); last.Kind() != 0 {
		same = core.IfAttr(attrPaired, last)
	}
	op.Conds = append(op.Conds, same)
	return op
}

// authorizePlan is what one Authorize changes.
type authorizePlan struct {
	revoke, promote []*core.Member
	authorisedKeys  []string // the keys of all that are authorised afterwards
}

func planAuthorize(members []*core.Member, wanted map[string]bool) authorizePlan {
	var p authorizePlan
	for _, m := range members {
		if m.Role != roleClient {
			continue
		}
		switch {
		case wanted[m.Key]:
			p.authorisedKeys = append(p.authorisedKeys, m.Key)
			if m.State == statePending {
				p.promote = append(p.promote, m)
			}
		case m.State == stateAuthorised:
			p.revoke = append(p.revoke, m)
		}
	}
	return p
}

// operations returns the number of table operations that the plan needs, not counting the one on the agent.
func (p authorizePlan) operations() int { return 2*len(p.revoke) + len(p.promote) }

// truncate trims the plan to one transaction, revocations first. It reports whether the whole plan fitted.
func (p *authorizePlan) truncate(maxOps int) bool {
	if p.operations() < maxOps {
		return true
	}
	p.revoke = p.revoke[:min(len(p.revoke), (maxOps-1)/2)]
	p.promote = p.promote[:min(len(p.promote), maxOps-1-2*len(p.revoke))]
	return false
}

// apply writes a plan in one transaction, together with an operation on the agent.
func (cl *clientLists) apply(ctx context.Context, agent table.Op, p authorizePlan) error {
	if p.operations() == 0 && agent.Action == table.Check {
		return nil
	}
	ops := []table.Op{mailbox.CloseFences(agent, p.revoke...)}
	for _, m := range p.revoke {
		// The client must not have joined since it was read. Otherwise the connection to close
		// would be unknown.
		ops = append(ops, core.RemoveOps(m,
			core.Removal{Code: gateway.ClosePolicy, Reason: "revoked", Rule: core.PurgeRemoved},
			append(m.IfUnchanged(), core.IfState(m.State))...)...)
	}
	state := stateAuthorised
	for _, m := range p.promote {
		ops = append(ops, core.UpdateOp(m.Group, m.Key, core.MemberChange{State: &state},
			append(m.IfUnchanged(), core.IfState(statePending))...))
	}
	if err := cl.deps.Runtime.ForgetTokens(ctx, p.revoke...); err != nil {
		return err
	}
	if err := cl.deps.Table.Transact(ctx, ops); err != nil {
		return err
	}
	for _, m := range p.promote {
		cl.deps.LogState(ctx, m.Group, m.Key, stateAuthorised)
	}
	for _, m := range p.revoke {
		cl.deps.LogState(ctx, m.Group, m.Key, "revoked")
	}
	return nil
}
