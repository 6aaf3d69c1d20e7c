package wake

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/keylock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// Options are what a Waker needs besides the core.
type Options struct {
	Sender  push.Sender    // for the tokens of native apps
	WebPush push.WebSender // may be nil
	Trail   *trail.Log     // the delivery log
	// Locks serialise the pacing of a member's wakes. A handler that holds one takes no other lock.
	Locks *keylock.Set
}

// Waker schedules and sends pushes. The methods in this file request a push by queuing a job. That job decides
// whether the push is still needed; see send.go.
type Waker struct {
	// Set once.
	env       *core.Env
	protocols *core.Protocols
	jobs      *core.Jobs
	members   *core.Members
	sessions  *core.Sessions
	liveness  liveness
	sender    push.Sender
	web       push.WebSender
	trail     *trail.Log
	locks     *keylock.Set
	// process tells this run of the binary from earlier ones, whose jobs are lost. It is 0 on Lambda, where jobs last.
	process int64

	logged push.Told // when each kind of failure was last logged; it has a lock of its own
}

// New makes a Waker and registers its jobs.
func New(c core.Core, o Options) *Waker {
	w := &Waker{
		env: c.Env, protocols: c.Protocols, jobs: c.Jobs, members: c.Members, sessions: c.Sessions,
		sender: o.Sender, web: o.WebPush, trail: o.Trail, locks: o.Locks,
	}
	if c.Distributed {
		w.liveness = activityLiveness{c.Env, c.Protocols, c.Conns}
	} else {
		w.liveness = &pongLiveness{env: c.Env, jobs: c.Jobs, watched: map[gateway.Conn]silence{}}
		w.process = c.Env.Now().UnixNano()
	}
	core.HandleJob(c.Jobs, w.pushJob)
	core.HandleJob(c.Jobs, w.liveness.silentJob)
	core.HandleJob(c.Jobs, w.forgetJob)
	return w
}

// WebPush is the sender of Web Push, nil if that is off.
func (w *Waker) WebPush() push.WebSender { return w.web }

// Push requests a push to a member, for the stored frame with sequence number seq.
func (w *Waker) Push(ctx context.Context, group, key string, seq int64) error {
	return w.jobs.Send(ctx, PushBody{Group: group, Member: key, Seq: seq}, immediately)
}

// PushMessage is Push for a message whose sender may have given hints; p is nil if it has not.
func (w *Waker) PushMessage(ctx context.Context, m *core.Member, seq int64, p *core.MessagePush) error {
	return w.PushMessageAt(ctx, m, seq, p, immediately)
}

// PushMessageAt is PushMessage for a push that must not go out before a time.
func (w *Waker) PushMessageAt(ctx context.Context, m *core.Member, seq int64, p *core.MessagePush, at time.Time) error {
	// A phone without a token still gets its job, which tells the sender that the phone cannot be woken.
	if takesPushes := w.protocols.Of(m.Group).TakesPushes; takesPushes != nil && !takesPushes(m) {
		return nil
	}
	return w.jobs.Send(ctx, PushBody{Group: m.Group, Member: m.Key, Seq: seq, Message: p}, at)
}

// PushForUnacked is PushMessage for a connected member that has not acknowledged a stored frame in
// time. Until it does, it gets pushes as if it were offline. A Limits.Silence of 0 turns these pushes off.
func (w *Waker) PushForUnacked(ctx context.Context, m *core.Member, seq int64, p *core.MessagePush) error {
	if w.env.Limits().Silence == 0 {
		return nil
	}
	// The push job reads core.AttrAckOverdue to see that the member does not answer. The jobs of several frames may
	// write it at once, and a lower number must not overwrite a higher one: an acknowledgement of the lower would then
	// cancel the push for the higher. This takes two writes at most, because the second fails only for a higher number
	// or another connection.
	for m.AckOverdue() < seq {
		lower := table.IfLess(core.AttrAckOverdue, seq)
		if m.AckOverdue() == 0 {
			lower = table.IfNone(core.AttrAckOverdue)
		}
		_, err := w.env.Table.Write(ctx, m.WriteOp(table.Attrs{core.AttrAckOverdue: table.Number(seq)}, m.IfMailboxID(), m.IfConn(), lower))
		if err == nil {
			break
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a connection ended while its acknowledgement was overdue") {
			return fmt.Errorf("record an overdue acknowledgement of %s: %w", m.Name(), err)
		}
		latest, err := w.members.Get(ctx, m.Group, m.Key)
		if err != nil || latest == nil || latest.MailboxID != m.MailboxID {
			return err
		}
		if latest.Conn == "" && latest.AckOverdue() < seq {
			// The member has left meanwhile. The handler of that end pushes for all frames after AckOverdue, including
			// this one, so a push from here would ring twice. But that handler may have died, and a job then repeats it.
			return w.sessions.EnsureEnd(ctx, m.Conn)
		}
		if latest.Conn != m.Conn {
			break // the attribute is about the member's latest connection, which is another one now
		}
		m = latest
	}
	return w.PushMessage(ctx, m, seq, p)
}

// PushForUnconfirmed requests a push to a member whose current or last connection has shown no
// activity since frame seq was posted.
func (w *Waker) PushForUnconfirmed(ctx context.Context, m *core.Member, seq int64) error {
	if m.Token == "" {
		return nil
	}
	return w.jobs.Send(ctx, PushBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn}, immediately)
}
