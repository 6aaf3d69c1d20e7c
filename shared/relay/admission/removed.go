package admission

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// This file shuts out the ids that the operator has removed from the setting admitted, and keeps their groups.
//
// A group that the setting has named is marked (core.Member.WasListed), and needs an admission at each login. A group
// from a time of open admission has no mark, and stays in. A login marks its group, and the Roster marks those that
// have not logged in.

// IsOpen reports whether anybody may create a group of the protocol of id.
func (c *Control) IsOpen(id string) bool {
	dialect, _, _ := strings.Cut(id, "/")
	return c.env.Limits().Admission.ModeOf(dialect) == settings.AdmissionOpen
}

// AllowGroup reports whether the existing group of a root may be used, and logs a refusal. It reads the table only for
// a group that has left the setting admitted. Such a group is never listed as pending, where the operator could take a
// stolen computer for a new one.
func (c *Control) AllowGroup(ctx context.Context, root *core.Member) (bool, error) {
	if !root.WasListed() {
		return true, nil
	}
	id := root.Group
	if allowed, err := c.isAllowed(ctx, id); err != nil || allowed {
		return allowed, err
	}
	dialect, _, _ := strings.Cut(id, "/")
	c.env.Observer.Refused(dialect, "not_admitted")
	const isPending = false
	if c.recent.record(id, "", c.env.Now(), isPending) {
		c.env.Log.InfoContext(ctx, "a client was refused, because its id was removed from the setting admitted", "id", core.ShortGroup(id))
	}
	return false, nil
}

func (c *Control) isAllowed(ctx context.Context, id string) (bool, error) {
	if c.IsOpen(id) {
		return true, nil
	}
	return c.IsAdmitted(ctx, id)
}

// rosterPrefix begins the sort key of the item for a listed id. The items are in the heartbeat's partition, because they
// describe the settings of this installation, and must not move to another one with its data.
const rosterPrefix = "listed/"

func rosterKey(id string) table.Key {
	return table.Key{Partition: core.HeartbeatKey.Partition, Sort: rosterPrefix + id}
}

// recheckPeriod is how long a removed id stays on the roster, and has its connections closed again. A deployment updates
// the functions one by one, so one with the old setting may let the id in after the sweeper has closed its connection.
const recheckPeriod = 15 * time.Minute

// Roster keeps a copy of the setting admitted in the table, by which a process finds the ids that have left the setting.
type Roster struct {
	control *Control
	members *core.Members
	groups  *core.Groups

	// turn is a lock for the fields below. It is a channel, so that waiting for it ends with a context.
	turn chan struct{}
	// isSettled says that nothing is left to do for as long as the setting equals settled.
	isSettled bool
	settled   []string
}

// NewRoster makes a Roster.
func NewRoster(c *Control, members *core.Members, groups *core.Groups) *Roster {
	return &Roster{control: c, members: members, groups: groups, turn: make(chan struct{}, 1)}
}

// Sync brings the roster in line with the setting, and closes the connections of removed ids. Call it at the start,
// after a reload, and every minute. It reads the table once for each value of the setting, and during recheckPeriod.
func (r *Roster) Sync(ctx context.Context) error {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	env := r.control.env
	listed := env.Limits().Admission.Admitted
	if r.isSettled && slices.Equal(listed, r.settled) {
		return nil
	}
	r.isSettled = false
	items, err := table.QueryAll(ctx, env.Table, table.Query{Partition: rosterKey("").Partition, Prefix: rosterPrefix})
	if err != nil {
		return fmt.Errorf("read the roster of admitted ids: %w", err)
	}

	unrecorded := map[string]bool{}
	for _, id := range listed {
		unrecorded[id] = true
	}
	var errs []error
	hasRemovals := false
	for _, it := range items {
		id := strings.TrimPrefix(it.Key.Sort, rosterPrefix)
		wasRemovedBefore := !it.Expires.IsZero()
		switch isListed := unrecorded[id]; {
		case !isListed:
			hasRemovals = true
			errs = append(errs, r.remove(ctx, id, wasRemovedBefore))
		case !wasRemovedBefore:
			delete(unrecorded, id)
		}
	}
	const opsPerID = 2
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(unrecorded)), table.MaxTransaction/opsPerID) {
		errs = append(errs, r.add(ctx, ids))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("apply the setting admitted: %w", err)
	}
	r.isSettled = !hasRemovals
	r.settled = listed
	return nil
}

// add puts ids on the roster, and marks their groups, so that the mark goes with a copy of the data.
func (r *Roster) add(ctx context.Context, ids []string) error {
	var ops []table.Op
	for _, id := range ids {
		root, err := r.members.Root(ctx, id)
		if err != nil {
			return err
		}
		if root != nil && !root.WasListed() {
			ops = append(ops, root.MarkListedOp())
		}
		ops = append(ops, table.Op{Action: table.Put, Key: rosterKey(id)})
	}
	return r.control.env.Table.Transact(ctx, ops)
}

// remove shuts out an id that has left the setting, and then lets its item expire.
func (r *Roster) remove(ctx context.Context, id string, isRecheck bool) error {
	env := r.control.env
	root, err := r.members.Root(ctx, id)
	if err != nil {
		return err
	}
	if isRecheck && (root == nil || root.Conn == "") {
		return nil // the phones of a computer that is shut out may connect, and must not be closed every minute
	}
	allowed, err := r.control.isAllowed(ctx, id)
	if err != nil {
		return err
	}
	if root != nil && !root.WasListed() {
		if _, err := env.Table.Write(ctx, root.MarkListedOp()); err != nil {
			return err
		}
	}
	if root != nil && !allowed {
		if err := r.groups.CloseAll(ctx, id, "no longer admitted"); err != nil {
			return err
		}
	}
	if isRecheck {
		return nil
	}
	if allowed {
		env.Log.InfoContext(ctx, "an id was removed from the setting admitted, but can still connect, because admission is open or `blindpost admin admit` has admitted it", "id", core.ShortGroup(id))
	}
	_, err = env.Table.Write(ctx, table.Op{Action: table.Put, Key: rosterKey(id), Expires: env.Now().Add(recheckPeriod)})
	return err
}
