package skald

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// This file handles Authorize, by which an agent declares which clients may connect.

// clientLists applies an agent's list of authorised clients.
type clientLists struct {
	*base
	mail   *mailbox.Mailbox
	maxOps int // the most operations in one transaction; see Options.Step
}

// authorize replaces the list of authorised clients (section 5). Pending clients on the list become
// authorised. Authorised clients that are not on it are revoked: one transaction deletes them with
// their device tokens, then their connections are closed and their mailboxes purged. AuthorizeOk is
// sent after that. A list that needs more than one transaction is stored first; see list.go.
func (cl *clientLists) authorize(ctx context.Context, c *core.Conn, a *skaldpb.Authorize) (outcome, error) {
	wanted, ok := listedKeys(a)
	if !ok {
		return failure(codeBadRequest, "a public key must be 32 bytes"), nil
	}
	// listedEarly holds the keys that this connection's last list named before they had paired, as a Bloom filter in one
	// number. Each attempt adds those of this list, because such a client may pair before the next attempt.
	listedEarly := keyFilter(c.Kept(recListedEarly).Num())
	for range cl.deps.attempts(ctx) {
		self, err := cl.deps.Members.Self(ctx, c)
		if err != nil {
			return outcome{}, err
		}
		if self == nil || self.Conn != c.ID {
			// The agent has reconnected while this frame was waiting, and may have sent a newer list since. This older
			// one must not override it. A plain frame gets no answer, and in an envelope commandEntry makes the result a
			// retry.
			return outcome{}, nil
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
		if err := cl.finishRepeatedPairings(ctx, c.Group, members); err != nil {
			return outcome{}, err
		}
		// An agent that lists a new client has learned its key from ClientPaired. So the list confirms that notice, which
		// on Lambda could otherwise come again. A key in listedEarly proves nothing: the agent knew it before the notice.
		listedEarly, err = cl.confirmNewlyListed(ctx, c, members, wanted, listedEarly)
		if err != nil {
			return outcome{}, err
		}
		plan := planAuthorize(members, wanted)
		err = cl.applyOrStore(ctx, c, self, plan)
		switch {
		case sometimes.True(errors.Is(err, table.ErrCondition), "skald: a member changed during Authorize"):
			continue // a client has connected or paired, or the agent has reconnected, since the plan was made
		case err != nil:
			return outcome{}, fmt.Errorf("failed to authorise: %w", err)
		case !plan.fits(cl.maxOps):
			continue // the next attempt applies the rest, and then finds nothing left to change
		}
		return cl.finishAuthorize(ctx, c, members, wanted, len(plan.authorisedKeys))
	}
	return outcome{}, fmt.Errorf("failed to authorise: %w", table.ErrBusy)
}

// listedKeys returns the keys on a list, in hex, or false if one is malformed.
func listedKeys(a *skaldpb.Authorize) (map[string]bool, bool) {
	keys := make(map[string]bool, len(a.GetClients()))
	for _, pub := range a.GetClients() {
		if len(pub) != keySize {
			return nil, false
		}
		keys[hex.EncodeToString(pub)] = true
	}
	return keys, true
}

// finishRepeatedPairings finishes the group's removals if a client has paired again. The handler of that pairing
// may not have announced yet that the client's former connection is offline. Once the list is applied the client
// may connect, and a late OFFLINE could overtake its ONLINE. So it is announced now, while it is still true.
func (cl *clientLists) finishRepeatedPairings(ctx context.Context, group string, members []*core.Member) error {
	if !slices.ContainsFunc(members, pairedAgain) {
		return nil
	}
	return cl.completeRemovals(ctx, group)
}

// completeRemovals disconnects a group's removed members, purges their mailboxes, and tells the other members that
// they are offline.
func (d *base) completeRemovals(ctx context.Context, group string) error {
	finished, err := d.deps.Groups.FinishRemovals(ctx, group)
	return errors.Join(err, d.deps.Groups.AnnounceRemovals(ctx, finished))
}

// applyOrStore applies a plan that fits into one transaction, and stores the list of any other.
func (cl *clientLists) applyOrStore(ctx context.Context, c *core.Conn, agent *core.Member, plan authorizePlan) (err error) {
	if plan.fits(cl.maxOps) {
		err = cl.apply(ctx, agentUnchangedOp(c, agent), plan)
	} else {
		err = cl.storeList(ctx, c, agent, plan)
	}
	if !limit.IsFull(err) {
		return err
	}
	// The table is full, but revoking clients frees space. So apply what fits without storing the list.
	plan.truncate(cl.maxOps)
	return cl.apply(ctx, agentUnchangedOp(c, agent), plan)
}

// finishAuthorize disconnects the clients that a list has revoked, and returns the AuthorizeOk. It also records which
// pending clients the agent has left out on purpose, so that they are not announced again (rejection.go). members are
// those from before the list, and authorised is the number of clients that it leaves.
func (cl *clientLists) finishAuthorize(ctx context.Context, c *core.Conn, members []*core.Member, wanted map[string]bool, authorised int) (outcome, error) {
	// This runs even if the list has changed nothing. An earlier Authorize may have revoked a client and died, and
	// that client must not stay connected after this AuthorizeOk.
	finished, err := cl.deps.Groups.FinishRemovals(ctx, c.Group)
	if err != nil {
		return outcome{}, err
	}
	if err := cl.rejectOmitted(ctx, c, members, wanted); err != nil {
		return outcome{}, err
	}
	// finishRepeatedPairings has announced the clients that had paired again when members was read, while they could not
	// connect. One that has paired again since (PurgeRepaired) may be connecting under a newer list, and our OFFLINE
	// could follow its ONLINE. So that is left to the handler of the pairing, which holds the client's lock. If that
	// handler is late, the list that authorises the client runs finishRepeatedPairings first.
	removals := finished.Without(core.PurgeRepaired)
	return outcome{removals: &removals, answer: &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthorizeOk{
		AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: uint32(authorised)},
	}}}, nil
}

// agentUnchangedOp returns an operation that fails if c is no longer the agent's connection, or if a
// client has paired since the agent was read. A list would miss that client.
func agentUnchangedOp(c *core.Conn, agent *core.Member) table.Op {
	op := core.StillCurrent(c)
	same := core.IfNoAttr(attrPaired)
	if last := agent.Attr(attrPaired); last.Kind() != 0 { // a client has paired at some time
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

// planAuthorize compares the members with the keys on a list.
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
// A revocation takes two: it deletes the member item, and writes a removal item.
func (p authorizePlan) operations() int { return 2*len(p.revoke) + len(p.promote) }

// fits reports whether the plan and the operation on the agent fit into one transaction.
func (p authorizePlan) fits(maxOps int) bool { return p.operations() < maxOps }

// truncate trims the plan to one transaction, revocations first. It reports whether the whole plan fitted.
func (p *authorizePlan) truncate(maxOps int) bool {
	if p.fits(maxOps) {
		return true
	}
	p.revoke = p.revoke[:min(len(p.revoke), (maxOps-1)/2)]
	p.promote = p.promote[:min(len(p.promote), maxOps-1-2*len(p.revoke))]
	return false
}

// apply writes a plan in one transaction, together with an operation on the agent.
func (cl *clientLists) apply(ctx context.Context, agent table.Op, p authorizePlan) error {
	if p.operations() == 0 && agent.Action == table.Check {
		return nil // there is nothing to write
	}
	// A handler may be about to append a revoked client's message for the agent. The closed fence makes that fail.
	ops := []table.Op{mailbox.CloseFences(agent, p.revoke...)}
	for _, m := range p.revoke {
		// The removal item names the connection to close. If the client has connected since it was read, its new
		// connection would stay open, so the transaction must fail then.
		ops = append(ops, core.RemoveOps(m,
			core.Removal{Code: gateway.ClosePolicy, Reason: "revoked", Rule: core.PurgeRemoved},
			append(m.IfUnchanged(), core.IfState(m.State))...)...)
	}
	state := stateAuthorised
	for _, m := range p.promote {
		ops = append(ops, core.UpdateOp(m.Group, m.Key, core.MemberChange{State: &state},
			append(m.IfUnchanged(), core.IfState(statePending))...))
	}
	// SNS stores push tokens, and must delete those of revoked clients. After the transaction nothing would name them.
	// This only sends delayed jobs. If the transaction fails, each finds that its client still has the token, and does
	// nothing.
	if err := cl.deps.Runtime.ForgetTokens(ctx, p.revoke...); err != nil {
		return err
	}
	if err := cl.deps.Table.Transact(ctx, ops); err != nil {
		return err
	}
	for _, m := range p.promote {
		cl.deps.LogPaired(ctx, m.Group, m.Key, stateAuthorised)
	}
	for _, m := range p.revoke {
		cl.deps.LogRevoked(ctx, m.Group, m.Key)
	}
	return nil
}
