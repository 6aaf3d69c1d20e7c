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

// A list that changes more than one transaction holds is first noted in the item of the agent,
// in one write: from then on it is in force, and whoever meets it applies what is left of it,
// step by step. That is the handler of its Authorize, also when the frame is delivered again;
// the next Authorize; an agent or a client that comes meanwhile; a job; and the process that
// starts after a crash, before it takes connections. Nothing else is decided about a client
// before that.

const (
	jobList = "list"
	// listAfter is when the job looks for a list whose handler has died; it is longer than one runs.
	listAfter = time.Minute
)

// unfinished reports whether a list is being applied.
func unfinished(agent *core.Member) bool { return agent.Attr(attrListID).Kind() != 0 }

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
		(!unfinished(agent) || listed(agent)[m.Key])
}

// keepList notes the list of a plan. Of its clients, those that pair later are not meant.
func (cl *clientLists) keepList(ctx context.Context, c *core.Conn, agent *core.Member, p authorizePlan) error {
	var list []byte
	for _, key := range p.stay {
		raw, err := hex.DecodeString(key)
		if err != nil {
			return err
		}
		list = append(list, raw...)
	}
	// The job is sent first: it runs even if we die in between.
	if err := cl.core.Jobs.Schedule(ctx, cl, jobList, []byte(c.Group), cl.core.Now().Add(listAfter)); err != nil {
		return err
	}
	ch := core.MemberChange{Attrs: map[string]table.Value{attrList: table.Bytes(list), attrListID: table.String(cl.core.NewID())}}
	_, err := cl.core.Table.Write(ctx, core.UpdateOp(c.Group, c.Member, ch, append(listGuard(c, agent).Conds, core.IfNoAttr(attrListID))...))
	return err
}

// finishList applies what is left of the list that agent was read with. When it returns nil,
// that is in the table; the removals may be left to do. Other handlers may do the same.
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
	for range cl.core.attempts(ctx) {
		members, err := cl.core.Members.List(ctx, agent.Group, agent.Generation)
		if err != nil {
			return false, err
		}
		plan, guard := planAuthorize(members, wanted), agent.CheckOp(core.IfAttr(attrListID, agent.Attr(attrListID)))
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
		now, err := cl.core.Members.Get(ctx, agent.Group, agent.Key)
		if err != nil || now == nil || now.Attr(attrListID).Str() != agent.Attr(attrListID).Str() {
			return true, err
		}
	}
	return false, fmt.Errorf("failed to apply a list: %w", table.ErrBusy)
}

// settle finishes the list that agent was read with, and what follows from it.
func (cl *clientLists) settle(ctx context.Context, agent *core.Member) error {
	if err := cl.finishList(ctx, agent); err != nil {
		return err
	}
	finished, err := cl.core.Groups.FinishRemovals(ctx, agent.Group)
	return errors.Join(err, cl.core.Groups.AnnounceRemovals(ctx, finished))
}

// settleFor finishes a list that names a client and has not promoted it yet. That list already
// shuts others out, so this client must not be refused.
func (cl *clientLists) settleFor(ctx context.Context, agent *core.Member, key string) error {
	if !unfinished(agent) || !listed(agent)[key] {
		return nil
	}
	m, err := cl.core.Members.Get(ctx, agent.Group, key)
	if err != nil || m == nil || m.State != statePending {
		return err
	}
	return cl.settle(ctx, agent)
}

// Undone implements core.Resumer, with Resume.
func (d *Dialect) Undone(m *core.Member) bool { return unfinished(m) }

// Resume finishes the list of a namespace, if one is being applied.
func (d *Dialect) Resume(ctx context.Context, group string) error {
	return d.lists.resume(ctx, group)
}

func (cl *clientLists) resume(ctx context.Context, group string) error {
	root, err := cl.core.Members.Root(ctx, group)
	if err != nil || root == nil || !unfinished(root) {
		return err
	}
	return cl.settle(ctx, root)
}
