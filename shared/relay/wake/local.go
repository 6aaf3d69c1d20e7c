package wake

import (
	"context"
	"errors"
	"sync"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// pongLiveness implements liveness in one process, where the front knows how long a ping has gone unanswered.
// Posting a stored frame starts a job for the connection. If no pong has come after Limits.Silence, that job
// requests one push, and goes on checking until the connection answers or ends.
type pongLiveness struct {
	env  *core.Env
	jobs *core.Jobs

	mu      sync.Mutex
	watched map[gateway.Conn]silence // each of these has a JobSilent scheduled
}

// silence is a period without pongs for which a connection's member was sent a push. It is the zero
// value until the first such push.
type silence struct {
	since time.Time
	seq   int64 // the frame that the push was for, or 0 if more frames have been posted since
}

func (p *pongLiveness) isResponsive(ctx context.Context, m *core.Member) (bool, error) {
	limit := p.env.Limits().Silence
	if limit == 0 {
		return true, nil
	}
	since, err := p.silentSince(ctx, m.Conn)
	return since.IsZero() || p.env.Now().Sub(since) < limit, err
}

// silentSince returns the time since which the front has been waiting for a pong. It returns the
// zero time if no pong is outstanding, or if the connection is gone.
func (p *pongLiveness) silentSince(ctx context.Context, id gateway.Conn) (time.Time, error) {
	s, err := p.env.Front.Stat(ctx, id)
	if errors.Is(err, gateway.ErrGone) {
		return time.Time{}, nil
	}
	return s.WaitingSince, err
}

// watch schedules a job that checks for a pong after frame seq was posted, unless the connection already has
// such a job.
func (p *pongLiveness) watch(ctx context.Context, m *core.Member, seq int64) {
	limit := p.env.Limits().Silence
	if limit == 0 || m.Token == "" {
		return
	}
	p.mu.Lock()
	old, watched := p.watched[m.Conn]
	p.watched[m.Conn] = silence{since: old.since} // an earlier push of this silence was not for the new frame
	p.mu.Unlock()
	if watched {
		return
	}
	b := silentBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn}
	if err := p.jobs.Send(ctx, b, p.env.Now().Add(limit)); err != nil {
		p.unwatch(m.Conn)
		p.env.Log.WarnContext(ctx, "failed to schedule a liveness check", "error", err)
	}
}

func (p *pongLiveness) unwatch(id gateway.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watched, id)
}

// seqPushedWhileSilent returns the seq of the frame for which the connection's silence has caused a push. It returns 0
// if there was no push, or if another frame has been posted since.
func (p *pongLiveness) seqPushedWhileSilent(id gateway.Conn) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.watched[id].seq
}

// recordSilence records s and reports whether it is new. Starts less than a second apart count as
// the same silence, because fronts report them only approximately.
func (p *pongLiveness) recordSilence(id gateway.Conn, s silence) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := p.watched[id].since; !last.IsZero() && s.since.Sub(last).Abs() < time.Second {
		return false
	}
	p.watched[id] = s
	return true
}

// silentJob requests one push for each silence that exceeds the limit. It reschedules itself until
// the connection answers or ends.
func (p *pongLiveness) silentJob(ctx context.Context, b silentBody, _ int) error {
	since, err := p.silentSince(ctx, b.Conn)
	if err != nil {
		return err
	}
	if since.IsZero() {
		return p.stopWatching(ctx, b)
	}
	limit := p.env.Limits().Silence
	now := p.env.Now()
	if overdueAt := since.Add(limit); overdueAt.After(now) {
		return p.jobs.Send(ctx, b, overdueAt)
	}
	isNew := p.recordSilence(b.Conn, silence{since, b.Seq})
	if isNew {
		b.ExtraChecks = 0 // so that stopWatching keeps this silence for a minute too
		push := PushBody{Group: b.Group, Member: b.Member, Seq: b.Seq, Conn: b.Conn}
		if err := p.jobs.Send(ctx, push, immediately); err != nil {
			return err
		}
	}
	return p.jobs.Send(ctx, b, now.Add(limit))
}

// stopWatching is silentJob for a connection that has answered or is gone. If the front has just given up on a silent
// connection, its member is about to leave. The message store then calls Waker.PushedWhileSilent, and would push a
// second time for the same frame if the silence were forgotten. So a silence that has caused a push is kept for another
// minute.
func (p *pongLiveness) stopWatching(ctx context.Context, b silentBody) error {
	if b.ExtraChecks > 0 || p.seqPushedWhileSilent(b.Conn) == 0 {
		p.unwatch(b.Conn)
		return nil
	}
	b.ExtraChecks++
	return p.jobs.Send(ctx, b, p.env.Now().Add(time.Minute))
}

// These two have nothing to do, because recordSilence already prevents duplicates.

func (*pongLiveness) pushed(context.Context, *core.Member, PushBody) {}
func (*pongLiveness) isDuplicate(*core.Member, PushBody) bool        { return false }
