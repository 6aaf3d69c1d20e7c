package aelos

import (
	"context"
	"errors"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file takes peers out of their roster: when the front reports the end of a connection, when a post finds one
// gone, and when the sweep finds one whose end was never reported.

// Disconnected removes the peer from its roster.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	d.limiter.forgetRates(c.ID)
	sess, authenticated := sessionOf(c)
	if !authenticated {
		return nil
	}
	if sess.counted {
		d.deps.Observer.Left(name, sess.role)
		d.deps.LogDisconnected(ctx, c, sess.group, sess.sub, sess.role)
	}
	return d.settler.leave(ctx, sess.group, c.ID)
}

// leave takes a connection out of the roster, if it is there, and tells the others.
func (st *settler) leave(ctx context.Context, group string, c gateway.Conn) error {
	r, err := st.rosters.loadShared(ctx, group)
	if err != nil {
		return err
	}
	if slices.Contains(r.conns(), c) {
		// If this handler dies after the write, the boat would go on sending to a viewer that has left, or viewers
		// would take a departed boat for online. The job tells them, so it is sent first.
		if err := st.settleLater(ctx, group, st.deps.Now().Add(settleAfter)); err != nil {
			return err
		}
		if _, _, err := st.rosters.change(ctx, group, func(r *roster) bool { return r.remove(c) }); err != nil {
			return err
		}
	}
	// Settle even if c was not there: an earlier run may have removed it, and died before it told the others.
	return st.settleOthers(ctx, group)
}

// sweepEvery is how often the sweeper looks for lost connections.
const sweepEvery = 10 * time.Minute

// SweepGroup removes the peers whose connections have ended without being reported.
func (d *Dialect) SweepGroup(ctx context.Context, group string) (time.Time, error) {
	if err := d.settler.prune(ctx, group); err != nil {
		return time.Time{}, err
	}
	if err := d.settler.settle(ctx, group); err != nil {
		return time.Time{}, err
	}
	// Write the roster again, so that it does not expire before its connections end.
	r, _, err := d.rosters.change(ctx, group, func(r *roster) bool { return !r.empty() })
	if err != nil || r.empty() {
		return time.Time{}, err
	}
	return d.deps.Now().Add(sweepEvery), nil
}

// prune removes all peers whose connections the front reports as gone.
func (st *settler) prune(ctx context.Context, group string) error {
	r, err := st.rosters.loadShared(ctx, group)
	if err != nil {
		return err
	}
	for _, c := range r.conns() {
		if _, err := st.deps.Front.Stat(ctx, c); !errors.Is(err, gateway.ErrGone) {
			continue // alive, or we cannot tell
		}
		if err := st.removeLost(ctx, group, c); err != nil {
			return err
		}
	}
	return nil
}

// removeLost removes a peer whose connection the front reports as gone. API Gateway may be wrong about that, and the
// peer would then wait on an open socket for frames that never come. So the connection is also closed.
func (st *settler) removeLost(ctx context.Context, group string, c gateway.Conn) error {
	st.deps.Runtime.EndLost(ctx, name, c)
	return st.leave(ctx, group, c)
}
