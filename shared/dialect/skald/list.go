package skald

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file handles a list of authorised clients whose changes do not fit into one transaction, and which a crash must
// not leave half applied.
//
// Such a list is first stored in the agent's item, like a write-ahead log, and is in force from that write on. It is
// then applied one transaction at a time, and the last transaction deletes it. If the handler dies, the work is
// finished by whichever finds the stored list first: a redelivered or later Authorize, an agent or client that
// connects, a job, or crash recovery.

const (
	// jobList finishes the stored list of the group that its body names.
	jobList = "list"
	// listJobDelay is the delay of the job that finishes a list whose handler died. It is longer than
	// a handler runs.
	listJobDelay = time.Minute
)

// hasUnfinishedList reports whether the agent's item holds a client list that is not fully applied.
func hasUnfinishedList(agent *core.Member) bool { return agent.Attr(attrListID).Kind() != 0 }

// storedListKeys returns the public keys, in hex, of the clients on the agent's stored list.
func storedListKeys(agent *core.Member) map[string]bool {
	raw := agent.Attr(attrList).Raw()
	keys := make(map[string]bool, len(raw)/keySize)
	for ; len(raw) >= keySize; raw = raw[keySize:] {
		keys[hex.EncodeToString(raw[:keySize])] = true
	}
	return keys
}

// isAuthorised reports whether m is an authorised client of the agent, and no stored list is about to revoke
// m. A member with another Generation is left over from a deleted namespace.
func isAuthorised(agent, m *core.Member) bool {
	return m != nil && m.Generation == agent.Generation && m.State == stateAuthorised &&
		(!hasUnfinishedList(agent) || storedListKeys(agent)[m.Key])
}

// storeList stores the plan's list in the agent's item. The list does not cover clients that pair later.
func (cl *clientLists) storeList(ctx context.Context, c *core.Conn, agent *core.Member, p authorizePlan) error {
	var list []byte
	for _, key := range p.authorisedKeys {
		raw, err := hex.DecodeString(key)
		if err != nil {
			return err
		}
		list = append(list, raw...)
	}
	// Schedule the job before the write, so that a crash cannot leave a stored list without a job.
	if err := cl.deps.Jobs.Schedule(ctx, cl, jobList, []byte(c.Group), cl.deps.Now().Add(listJobDelay)); err != nil {
		return err
	}
	ch := core.MemberChange{Attrs: map[string]table.Value{attrList: table.Bytes(list), attrListID: table.String(cl.deps.NewID())}}
	_, err := cl.deps.Table.Write(ctx, core.UpdateOp(c.Group, c.Member, ch, append(agentUnchangedOp(c, agent).Conds, core.IfNoAttr(attrListID))...))
	return err
}

// applyStoredList applies the rest of the agent's stored list to the clients' items. It does not disconnect
// the revoked clients; see completeList. Several handlers may run it concurrently.
func (cl *clientLists) applyStoredList(ctx context.Context, agent *core.Member) error {
	wanted := storedListKeys(agent)
	for {
		if done, err := cl.applyListStep(ctx, agent, wanted); done || err != nil {
			return err
		}
	}
}

// applyListStep applies as much of a list as one transaction holds.
func (cl *clientLists) applyListStep(ctx context.Context, agent *core.Member, wanted map[string]bool) (done bool, _ error) {
	for range cl.deps.attempts(ctx) {
		members, err := cl.deps.Members.List(ctx, agent.Group, agent.Generation)
		if err != nil {
			return false, err
		}
		plan := planAuthorize(members, wanted)
		// Another handler may finish this list, and the agent may then send a newer one. A late step must not undo that.
		guard := agent.CheckOp(core.IfAttr(attrListID, agent.Attr(attrListID)))
		last := plan.truncate(cl.maxOps)
		if last {
			deleteList := core.MemberChange{Attrs: map[string]table.Value{attrList: {}, attrListID: {}}}
			guard = core.UpdateOp(agent.Group, agent.Key, deleteList, guard.Conds...)
		}
		switch err := cl.apply(ctx, guard, plan); {
		case err == nil:
			return last, nil
		case !sometimes.True(errors.Is(err, table.ErrCondition), "skald: a member changed during a long list"):
			return false, fmt.Errorf("failed to apply a list: %w", err)
		}
		// The transaction conflicted with another handler of the list, or with a client that has just connected. Retry
		// only if the same list is still stored.
		reloaded, err := cl.deps.Members.Get(ctx, agent.Group, agent.Key)
		if err != nil || reloaded == nil || reloaded.Attr(attrListID).Str() != agent.Attr(attrListID).Str() {
			return true, err
		}
	}
	return false, fmt.Errorf("failed to apply a list: %w", table.ErrBusy)
}

// completeList applies the rest of the agent's stored list. It then disconnects the revoked clients, purges
// their mailboxes, and tells the other members that those clients are offline.
func (cl *clientLists) completeList(ctx context.Context, agent *core.Member) error {
	if err := cl.applyStoredList(ctx, agent); err != nil {
		return err
	}
	return cl.completeRemovals(ctx, agent.Group)
}

// completeListIfPending calls completeList if the connecting client with the given key is on the stored list
// but still pending. The list is already in force, so the client must not be refused.
func (cl *clientLists) completeListIfPending(ctx context.Context, agent *core.Member, key string) error {
	if !hasUnfinishedList(agent) || !storedListKeys(agent)[key] {
		return nil
	}
	m, err := cl.deps.Members.Get(ctx, agent.Group, key)
	if err != nil || m == nil || m.State != statePending {
		return err
	}
	return cl.completeList(ctx, agent)
}

// NeedsResume implements core.Resumer. It reports whether m has an unfinished list.
func (d *Dialect) NeedsResume(m *core.Member) bool { return hasUnfinishedList(m) }

// Resume finishes the list of a namespace, if one is being applied.
func (d *Dialect) Resume(ctx context.Context, group string) error {
	return d.lists.resume(ctx, group)
}

func (cl *clientLists) resume(ctx context.Context, group string) error {
	agent, err := cl.deps.Members.Root(ctx, group)
	if err != nil || agent == nil || !hasUnfinishedList(agent) {
		return err
	}
	return cl.completeList(ctx, agent)
}
