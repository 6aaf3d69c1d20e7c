package wake

import (
	"context"
	"errors"
	"sync"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// pongs is the liveness of one process, whose front knows since when a ping is unanswered.
type pongs struct {
	env  *core.Env
	jobs *core.Jobs

	mu      sync.Mutex
	watched map[gateway.Conn]silence // each has a job
}

// silence is the one for which a watched connection's member got a push; zero before that.
type silence struct {
	since time.Time
	seq   int64 // the frame of the push; 0 once more has been posted
}

func (p *pongs) answers(ctx context.Context, m *core.Member) (bool, error) {
	limit := p.env.Limits().Silence
	if limit == 0 {
		return true, nil
	}
	since, err := p.silentSince(ctx, m.Conn)
	return since.IsZero() || p.env.Now().Sub(since) < limit, err
}

// silentSince is the zero time if the front waits for no pong, or if the connection is gone.
func (p *pongs) silentSince(ctx context.Context, id gateway.Conn) (time.Time, error) {
	s, err := p.env.Front.Stat(ctx, id)
	if errors.Is(err, gateway.ErrGone) {
		return time.Time{}, nil
	}
	return s.Unanswered, err
}

func (p *pongs) watch(ctx context.Context, m *core.Member, seq int64) {
	limit := p.env.Limits().Silence
	if limit == 0 || m.Token == "" {
		return
	}
	p.mu.Lock()
	old, watched := p.watched[m.Conn]
	p.watched[m.Conn] = silence{since: old.since}
	p.mu.Unlock()
	if watched {
		return
	}
	b := core.JobBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn}
	if err := p.jobs.Send(ctx, core.JobSilent, b, p.env.Now().Add(limit)); err != nil {
		p.unwatch(m.Conn)
		p.env.Log.WarnContext(ctx, "failed to watch for an answer", "error", err)
	}
}

func (p *pongs) unwatch(id gateway.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watched, id)
}

func (p *pongs) pushedWhileSilent(id gateway.Conn) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.watched[id].seq
}

// isNew records a silence, and reports false if it is the one recorded last. Fronts report its start
// only roughly.
func (p *pongs) isNew(id gateway.Conn, s silence) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := p.watched[id].since; !last.IsZero() && s.since.Sub(last).Abs() < time.Second {
		return false
	}
	p.watched[id] = s
	return true
}

// silentJob repeats until the connection has answered or ended.
func (p *pongs) silentJob(ctx context.Context, b core.JobBody, _ int) error {
	since, err := p.silentSince(ctx, b.Conn)
	if err != nil {
		return err
	}
	limit := p.env.Limits().Silence
	if since.IsZero() {
		if b.Tries > 0 || p.pushedWhileSilent(b.Conn) == 0 {
			p.unwatch(b.Conn)
			return nil
		}
		b.Tries++ // its member may be about to leave, and pushedWhileSilent is asked then
		return p.jobs.Send(ctx, core.JobSilent, b, p.env.Now().Add(time.Minute))
	}
	at := since.Add(limit)
	if now := p.env.Now(); !at.After(now) {
		at = now.Add(limit)
		if p.isNew(b.Conn, silence{since, b.Seq}) {
			b.Tries = 0
			if err := p.jobs.Send(ctx, core.JobPush, b, time.Time{}); err != nil {
				return err
			}
		}
	}
	return p.jobs.Send(ctx, core.JobSilent, b, at)
}

// isNew has prevented duplicates already.

func (*pongs) pushed(context.Context, *core.Member, core.JobBody) {}
func (*pongs) isDuplicate(*core.Member, core.JobBody) bool        { return false }
