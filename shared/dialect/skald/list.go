package skald

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// An Authorize whose changes do not fit into one transaction first stores its list in the agent's
// item, in a single write. From then on the list is in force, and any handler that finds it applies
// the rest, one transaction at a time. That may be the handler of the Authorize or of its
// redelivery, the next Authorize, an agent or client that connects, a job, or the recovery after a
// crash. No other decision about a client is made before that.

const (
	jobList = "list"
	// listAfter is the delay of the job that finishes a list whose handler died. It is longer than
	// a handler runs.
	listAfter = time.Minute
)

// hasUnfinishedList reports whether a list is being applied.
func hasUnfinishedList(agent *core.Member) bool { return agent.Attr(attrListID).Kind() != 0 }

// listed are the clients on the list that is being applied.
func listed(agent *core.Member) map[string]bool {
	raw := agent.Attr(attrList).Raw()
	keys := make(map[string]bool, len(raw)/keySize)
	for ; len(raw) >= keySize; raw = raw[keySize:] {
		keys[hex.EncodeToString(raw[:keySize])] = true
	}
	return keys
}

// isAuthorised reports whether m is a client of the agent that is authorised, and stays so if
// a list is being applied.
func isAuthorised(agent, m *core.Member) bool {
	return m != nil && m.Generation == agent.Generation && m.State == stateAuthorised &&
		(!hasUnfinishedList(agent) || listed(agent)[m.Key])
}

// storeList stores the plan's list in the agent's item. The list does not cover clients that pair later.
func (cl *clientLists) storeList(ctx context.Context, c *core.Conn, agent *core.Member, p authorizePlan) error {
	var list []byte
	for _, key := range p.stay {
		raw, err := hex.DecodeString(key)
		if err != nil {
			return err
		}
		list = append(list, raw...)
	}
	// The job is sent first: it runs even if we die in between.
	if err := cl.deps.Jobs.Schedule(ctx, cl, jobList, []byte(c.Group), cl.deps.Now().Add(listAfter)); err != nil {
		return err
	}
	ch := core.MemberChange{Attrs: map[string]table.Value{attrList: table.Bytes(list), attrListID: table.String(cl.deps.NewID())}}
	_, err := cl.deps.Table.Write(ctx, core.UpdateOp(c.Group, c.Member, ch, append(listGuard(c, agent).Conds, core.IfNoAttr(attrListID))...))
	return err
}

// finishList applies the rest of the list that is stored in agent. When it returns nil, the member
// items are up to date, but removals may still need finishing. Other handlers may run it
// concurrently.
func (cl *clientLists) finishList(ctx context.Context, agent *core.Member) error {
	wanted := listed(agent)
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
		guard := agent.CheckOp(core.IfAttr(attrListID, agent.Attr(attrListID)))
		last := plan.cut(cl.step)
		if last {
			done := core.MemberChange{Attrs: map[string]table.Value{attrList: {}, attrListID: {}}}
			guard = core.UpdateOp(agent.Group, agent.Key, done, guard.Conds...)
		}
		switch err := cl.apply(ctx, guard, plan); {
		case err == nil:
			return last, nil
		case !sometimes.True(errors.Is(err, table.ErrCondition), "skald: a member changed during a long list"):
			return false, fmt.Errorf("failed to apply a list: %w", err)
		}
		// Another handler has applied a part of it, or all, or a client has just connected.
		now, err := cl.deps.Members.Get(ctx, agent.Group, agent.Key)
		if err != nil || now == nil || now.Attr(attrListID).Str() != agent.Attr(attrListID).Str() {
			return true, err
		}
	}
	return false, fmt.Errorf("failed to apply a list: %w", table.ErrBusy)
}

// settle applies the rest of the agent's stored list, and then finishes and announces the removals.
func (cl *clientLists) settle(ctx context.Context, agent *core.Member) error {
	if err := cl.finishList(ctx, agent); err != nil {
		return err
	}
	finished, err := cl.deps.Groups.FinishRemovals(ctx, agent.Group)
	return errors.Join(err, cl.deps.Groups.AnnounceRemovals(ctx, finished))
}

// settleFor finishes a list that names a client and has not promoted it yet. That list already
// shuts others out, so this client must not be refused.
func (cl *clientLists) settleFor(ctx context.Context, agent *core.Member, key string) error {
	if !hasUnfinishedList(agent) || !listed(agent)[key] {
		return nil
	}
	m, err := cl.deps.Members.Get(ctx, agent.Group, key)
	if err != nil || m == nil || m.State != statePending {
		return err
	}
	return cl.settle(ctx, agent)
}

// Undone implements core.Resumer, with Resume.
func (d *Dialect) Undone(m *core.Member) bool { return hasUnfinishedList(m) }

// Resume finishes the list of a namespace, if one is being applied.
func (d *Dialect) Resume(ctx context.Context, group string) error {
	return d.lists.resume(ctx, group)
}

func (cl *clientLists) resume(ctx context.Context, group string) error {
	root, err := cl.deps.Members.Root(ctx, group)
	if err != nil || root == nil || !hasUnfinishedList(root) {
		return err
	}
	return cl.settle(ctx, root)
}
