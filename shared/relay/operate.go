package relay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/table"
)

// Operated is a Dialect whose operator can look at a group and act on it, see package admin.
// What is asked twice is done twice, without harm. A peer is named as in Peer.ID.
type Operated interface {
	Dialect
	// GroupOf is the group that an item stands for: each group has one such item.
	GroupOf(it table.Item) (string, bool)
	// Peers are those of a group, the one that it stands with first; none if there is no
	// such group.
	Peers(ctx context.Context, group string) ([]Peer, error)
	// Use returns the quota of a group, and its members, connections and stored bytes.
	Use(ctx context.Context, group string) (limit, used Quota, _ error)
	// Revoke shuts a peer out, as if its own side had done so.
	Revoke(ctx context.Context, group, peer string) error
	// DropWaiting drops the stored messages that wait for a peer, and returns how many.
	DropWaiting(ctx context.Context, group, peer string) (int, error)
	// ForgetGroup deletes a group with all that is kept for it.
	ForgetGroup(ctx context.Context, group string) error
	// Suspension is how connections of a suspended group are closed; 0 if none can be suspended.
	Suspension() (gateway.CloseCode, string)
}

// Peer is one of a group as its operator sees it.
type Peer struct {
	ID    string
	Role  string
	State string
	// Conns are its connections.
	Conns []gateway.Conn
	// Seen is when it has left; the zero time if it is connected, or that is not known.
	Seen time.Time
	// Suspended says that its group is, of the one that the group stands with.
	Suspended bool
	// Push is the platform of its push token, "" without one.
	Push string
	Waiting
}

// Waiting is what waits for a peer.
type Waiting struct {
	Stored int       // messages
	Bytes  int64     // that they have
	Oldest time.Time // when the oldest has come; the zero time if none waits
}

// ErrUnknown says that there is no such group or peer.
var ErrUnknown = errors.New("there is no such peer")

// ErrCannot says that a dialect has no such act.
var ErrCannot = errors.New("this protocol has no such act")

// PurgeOperator is why messages go that the operator drops.
const PurgeOperator Purge = "purged"

// Peer is the member as its operator sees it, without what waits for it.
func (m *Member) Peer() Peer {
	p := Peer{ID: m.Key, Role: m.Role, State: m.State, Suspended: m.Suspended}
	if m.Conn != "" {
		p.Conns = []gateway.Conn{m.Conn}
	} else {
		p.Seen = m.Seen
	}
	if m.Token != "" {
		p.Push = push.PlatformOf(m.Token, push.Platform(m.Platform)).String()
	}
	return p
}

// Operated finds the dialect of a group, if it has an operator.
func (r *Relay) Operated(group string) (Operated, bool) {
	d, ok := r.dialectOfGroup(group).(Operated)
	return d, ok
}

// OperatedDialects are the dialects that have an operator.
func (r *Relay) OperatedDialects() (all []Operated) {
	for _, d := range r.dialects {
		if o, ok := d.(Operated); ok {
			all = append(all, o)
		}
	}
	return all
}

// GroupOf is Operated.GroupOf for a dialect whose groups stand with a member.
func GroupOf(d Dialect, it table.Item) (string, bool) {
	group, ok := strings.CutPrefix(it.Key.Partition, GroupPrefix)
	return group, ok && it.Key == rootItem(group) && strings.HasPrefix(group, d.Name()+"/")
}

// ClosePeers closes the connections of a peer, or of all if peer is "", and returns how many
// there were.
func (r *Relay) ClosePeers(ctx context.Context, group, peer string, code gateway.CloseCode, reason string) (int, error) {
	d, ok := r.Operated(group)
	if !ok {
		return 0, ErrUnknown
	}
	peers, err := d.Peers(ctx, group)
	if err != nil {
		return 0, err
	}
	n, found := 0, false
	var errs []error
	for _, p := range peers {
		if peer != "" && p.ID != peer {
			continue
		}
		found = true
		for _, c := range p.Conns {
			switch err := r.closeConn(ctx, c, code, reason, false); {
			case err == nil:
				n++
			case !errors.Is(err, gateway.ErrGone):
				errs = append(errs, fmt.Errorf("failed to close a connection: %w", err))
			}
		}
	}
	if !found && peer != "" {
		return 0, ErrUnknown
	}
	return n, errors.Join(errs...)
}

// suspendAgain is longer than it takes to admit a connection.
const suspendAgain = 30 * time.Second

// Suspend refuses a group from now on, or no longer. The dialect looks at Member.Suspended of
// the member that the group stands with when it admits somebody.
func (r *Relay) Suspend(ctx context.Context, group string, on bool) error {
	if d, ok := r.Operated(group); !ok {
		return ErrUnknown
	} else if code, _ := d.Suspension(); code == 0 {
		return ErrCannot
	}
	for range maxTries {
		root, err := r.Root(ctx, group)
		if err != nil {
			return err
		}
		if root == nil {
			return ErrUnknown
		}
		op := root.WriteOp(nil, root.IfLane())
		if on {
			op.Set = table.Attrs{attrSuspended: table.Number(1)}
		} else {
			op.Remove = []string{attrSuspended}
		}
		_, err = r.table.Write(ctx, op)
		if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a root changed during a suspension") {
			continue
		}
		if err != nil {
			return fmt.Errorf("failed to suspend a group: %w", err)
		}
		if !on {
			return nil
		}
		// Whoever was admitted before the write may join after the closes below.
		if err := r.sendJobAt(ctx, jobSuspended, "", jobBody{Group: group}, r.now().Add(suspendAgain)); err != nil {
			return err
		}
		return r.closeSuspended(ctx, group)
	}
	return fmt.Errorf("failed to suspend a group: %w", table.ErrBusy)
}

func (r *Relay) closeSuspended(ctx context.Context, group string) error {
	d, ok := r.Operated(group)
	root, err := r.Root(ctx, group)
	if err != nil || !ok || root == nil || !root.Suspended {
		return err
	}
	code, reason := d.Suspension()
	_, err = r.ClosePeers(ctx, group, "", code, reason)
	return err
}

// RemoveGroup deletes a group as DeleteGroup does, whoever is connected. Its members go before
// the one that it stands with, so that their connections are closed. When it returns nil, nothing
// of this life of the group is left.
func (r *Relay) RemoveGroup(ctx context.Context, group string, why Removal) error {
	root, err := r.Root(ctx, group)
	if err != nil {
		return err
	}
	if root == nil { // an earlier call may have died
		return r.CleanGroup(ctx, group)
	}
	for tries := 0; tries < maxTries; {
		members, err := r.Members(ctx, group, root.Generation)
		if err != nil {
			return err
		}
		if len(members) == 0 {
			return r.CleanGroup(ctx, group)
		}
		next := members[0]
		if next.Key == root.Key && len(members) > 1 {
			next = members[1]
		}
		r.ForgetTokens(ctx, next)
		err = r.table.Transact(ctx, RemoveOps(next, why, next.IfUnchanged()...))
		if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed while its group was removed") {
			tries++
		} else if err != nil {
			return fmt.Errorf("failed to remove a group: %w", err)
		}
	}
	return fmt.Errorf("failed to remove a group: %w", table.ErrBusy)
}
