package relay

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/gateway"
)

// A phone whose network has vanished seems connected until its front gives it up. Where
// the front can tell that it waits for an answer (gateway.Stat.Unanswered), a member that
// does not answer for Limits.Silence after a stored frame was posted gets a push, once,
// and stays connected. Elsewhere a look for a sign of life plays this part, see Confirmer.

// WatchAnswer is called after a frame, which is kept under a number other than 0, was posted
// to a member by a front that is to confirm it.
func (r *Relay) WatchAnswer(ctx context.Context, m *Member, seq int64) {
	limit := r.Limits().Silence
	if r.distributed || limit == 0 || m.Token == "" {
		return
	}
	if !r.silences.watch(m.Conn) {
		return
	}
	b := jobBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn}
	if err := r.sendJobAt(ctx, jobSilent, "", b, r.now().Add(limit)); err != nil {
		r.silences.unwatch(m.Conn)
		r.log.WarnContext(ctx, "failed to watch for an answer", "error", err)
	}
}

// WokenInSilence is the number of the frame for which a member was woken while its
// connection was silent; 0 if it was not.
func (r *Relay) WokenInSilence(id gateway.Conn) int64 {
	return r.silences.of(id).seq
}

// lookForAnswer wakes the member of a watched connection that is silent.
func (r *Relay) lookForAnswer(ctx context.Context, b jobBody) error {
	since, err := r.silentSince(ctx, b.Conn)
	if err != nil {
		return err
	}
	limit := r.Limits().Silence
	if since.IsZero() {
		if b.Tries > 0 || r.WokenInSilence(b.Conn) == 0 {
			r.silences.unwatch(b.Conn)
			return nil
		}
		b.Tries++ // its member may be about to leave, and asks WokenInSilence then
		return r.sendJobAt(ctx, jobSilent, "", b, r.now().Add(time.Minute))
	}
	at := since.Add(limit)
	if now := r.now(); !at.After(now) {
		at = now.Add(limit) // until it has answered or is given up
		if r.silences.begins(b.Conn, silence{since, b.Seq}) {
			b.Tries = 0
			if err := r.sendJob(ctx, JobPush, "", b); err != nil {
				return err
			}
		}
	}
	return r.sendJobAt(ctx, jobSilent, "", b, at)
}

// LookLater has the Confirmer of a connection look for a sign of life at a time, where handlers
// run in many processes.
func (r *Relay) LookLater(ctx context.Context, c *Conn, at time.Time, waited time.Duration) error {
	return r.sendJobAt(ctx, jobSilent, "", jobBody{Group: c.Group, Member: c.Member, Conn: c.ID, Wait: waited}, at)
}

func (r *Relay) lookForSign(ctx context.Context, b jobBody) error {
	c, release, err := r.HoldConn(ctx, b.Conn)
	if err != nil {
		return err
	}
	defer release()
	if c == nil || c.memberLeft || r.confirmer(c.Group) == nil {
		return nil
	}
	return r.confirmer(c.Group).LookForSign(ctx, c, b.Wait)
}

// silentSince is since when the front has waited for an answer of a connection; the zero
// time if it waits for none, or if the connection is gone.
func (r *Relay) silentSince(ctx context.Context, id gateway.Conn) (time.Time, error) {
	s, err := r.front.Stat(ctx, id)
	if errors.Is(err, gateway.ErrGone) {
		return time.Time{}, nil
	}
	return s.Unanswered, err
}

// connected reports whether a member is connected. It asks the front too: its end may be
// reported late, or never.
func (r *Relay) connected(ctx context.Context, m *Member) (bool, error) {
	if !r.Online(m) {
		return false, nil
	}
	_, err := r.front.Stat(ctx, m.Conn)
	if errors.Is(err, gateway.ErrGone) {
		return false, nil
	}
	return err == nil, err
}

// reachable reports whether a member is connected and answers.
func (r *Relay) reachable(ctx context.Context, m *Member) (bool, error) {
	connected, err := r.connected(ctx, m)
	if err != nil || !connected {
		return connected, err
	}
	if m.Acknowledges() {
		return r.acksInTime(ctx, m)
	}
	if r.distributed {
		c, err := r.LoadConn(ctx, m.Conn)
		return c == nil || !r.awaits(c) || !r.confirmer(c.Group).Silent(c), err
	}
	limit := r.Limits().Silence
	if limit == 0 {
		return true, nil
	}
	since, err := r.silentSince(ctx, m.Conn)
	return since.IsZero() || r.now().Sub(since) < limit, err
}
