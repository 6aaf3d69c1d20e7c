package relay

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Joining says which member joins with a connection, and on which conditions.
type Joining struct {
	// Member is the member as the dialect has read and admitted it; its epoch
	// and incarnation are conditions of the join.
	Member *Member
	// Conds are further conditions on the member item.
	Conds []table.Cond
	// Change is written by the same operation.
	Change MemberChange
	// Acknowledges says that the peer acknowledges what it receives, so that neither pongs nor
	// signs of life confirm anything.
	Acknowledges bool
}

// Joined is the outcome of a join.
type Joined struct {
	// First says that the member had no connection before: its presence changes.
	First bool
	// Replaced is the connection that the member had until now.
	Replaced gateway.Conn
}

// ErrReplaced is the answer of Join to a connection that has joined before and was
// replaced since: its admission was delivered again after a crash.
var ErrReplaced = errors.New("connection has been replaced")

// Join makes c the connection of a member, in the state draining, and closes
// the connection that the member had. table.ErrCondition means that the member
// has changed since it was read: the dialect decides again. The caller holds the member.
func (r *Relay) Join(ctx context.Context, c *Conn, j Joining) (Joined, error) {
	m := j.Member
	if sometimes.True(c.Epoch != 0 && m.Conn != c.ID && m.Epoch >= c.Epoch, "relay: an earlier run joined and was replaced") {
		return Joined{}, ErrReplaced
	}
	if err := r.scheduleLook(ctx, m.Group); err != nil {
		return Joined{}, err
	}
	before := *c
	c.joins(m)
	c.acks = j.Acknowledges
	// The record comes first: if we die in between, the end of the connection finds
	// which member leaves, and lets it leave only if the member item names c.
	if err := r.SaveConn(ctx, c); err != nil {
		return Joined{}, err
	}
	op := m.WriteOp(table.Attrs{
		attrConn:      table.String(string(c.ID)),
		attrConnState: table.Number(connDraining),
		attrEpoch:     table.Number(c.Epoch),
	}, append(m.IfUnchanged(), j.Conds...)...)
	switch m.Conn {
	case "":
		if r.distributed {
			op.Set[attrCame] = table.Number(c.Epoch)
		}
	case c.ID: // in an earlier run
	default:
		// A removal must close it too, until the Close below has worked.
		op.Set[attrPrevious] = table.String(string(m.Conn))
	}
	if c.acks {
		op.Set[attrAcks] = table.Number(c.Epoch)
		op.Remove = append(op.Remove, attrAckOverdue)
	}
	j.Change.apply(&op)
	old, err := r.table.Write(ctx, op)
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed during its join") {
		*c = before // c may have joined in an earlier run
		if saveErr := r.SaveConn(ctx, c); saveErr != nil {
			return Joined{}, errors.Join(err, saveErr)
		}
	}
	if err != nil {
		// If the write was done though it looked failed, the record tells which member leaves.
		return Joined{}, fmt.Errorf("failed to join: %w", err)
	}
	r.observe.Joined(c.Dialect, c.Role)
	r.reserveIfHistory(ctx, c, c.Group)
	replaced := gateway.Conn(old.Attrs[attrConn].Str())
	r.LogCame(ctx, c.Group, c.Member, c.Role, replaced != "" && replaced != c.ID)
	out := Joined{Replaced: replaced, First: replaced == "" || r.front.Gone(replaced)}
	if sometimes.True(replaced == c.ID, "relay: an earlier run joined") {
		replaced = c.after // the earlier run may not have closed it
	}
	// Before anything that may fail: in one process nobody comes again to close it.
	if replaced != "" {
		err = r.closeReplaced(ctx, c.Dialect, replaced)
	}
	if err == nil && !out.First {
		out.First, err = r.mayBeUntold(ctx, c, old)
	}
	return out, err
}

// mayBeUntold reports whether the others may not know yet that a member is online, though
// it had a connection when c joined; before is the item of the member before that. Then
// they are told again.
func (r *Relay) mayBeUntold(ctx context.Context, c *Conn, before table.Item) (bool, error) {
	switch id := gateway.Conn(before.Attrs[attrConn].Str()); {
	case id == c.ID:
		return true, nil // an earlier run of this admission has died
	case r.distributed:
		// The connection before may have died in its admission, or be in the middle of it.
		return before.Attrs[attrConnState].Num() == connDraining, nil
	default:
		// We hold the member, so the admission before is over, and may have failed.
		last, err := r.LoadConn(ctx, id)
		return last == nil || !last.Admitted, err
	}
}

// joins makes of c the next connection of m.
func (c *Conn) joins(m *Member) {
	switch left := gateway.Conn(m.attrs[attrLeft].Str()); {
	case m.Conn != "" && m.Conn != c.ID:
		c.after = m.Conn
	case m.Conn == "" && left != c.ID:
		// That connection was lost, perhaps before its last frames were handled.
		c.after = left
	}
	c.Group, c.Member, c.Role, c.lane = m.Group, m.Key, m.Role, m.Lane
	c.Epoch = m.Epoch + 1
	c.Drain = Drain{}
	c.memberLeft = false
}
