package rig

import (
	"context"
	"sync"
	"time"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
)

// Each type here is a deliberate bug (a mutation) in the gateway or queue, which the history checkers must find.

// eagerFront wrongly treats a pong as confirming every frame posted so far, even those sent after the ping.
type eagerFront struct {
	gateway.Front
	gateway.Handler
	mu     sync.Mutex
	posted map[gateway.Conn][]uint64
}

func (f *eagerFront) intercept(h gateway.Handler) gateway.Handler { f.Handler = h; return f }

func (f *eagerFront) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	out, err := f.Front.Post(ctx, c, m)
	if err == nil && m.Mark != 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.posted[c] = append(f.posted[c], m.Mark)
	}
	return out, err
}

func (f *eagerFront) Confirmed(ctx context.Context, e gateway.ConfirmedEvent) error {
	f.mu.Lock()
	e.Marks = f.posted[e.Conn]
	f.posted[e.Conn] = nil
	f.mu.Unlock()
	return f.Handler.Confirmed(ctx, e)
}

// unlockedFront gives each frame to a core of its own, which shares no lock.
type unlockedFront struct {
	gateway.Front
	gateway.Handler
	options relay.Options
}

func (f *unlockedFront) intercept(h gateway.Handler) gateway.Handler { f.Handler = h; return f }

func (f *unlockedFront) Frame(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	o := f.options
	o.Locks = 1
	r := relay.New(o)
	r.Use(skald.New(r, skald.Options{Limits: skald.LimitsFrom(settings.Defaults())}))
	return r.Frame(ctx, e)
}

// lateQueue holds a job back until the clock shows its time.
type lateQueue struct {
	queue.Queue
	now func() time.Time
}

func (q lateQueue) Send(ctx context.Context, j queue.Job) error {
	if wait := j.At.Sub(q.now()); wait > 0 {
		time.AfterFunc(wait, func() { _ = q.Send(context.Background(), j) })
		return nil
	}
	return q.Queue.Send(ctx, j)
}

// errorHidingQueue hides that the report of a lost connection was not sent.
type errorHidingQueue struct{ queue.Queue }

func (q errorHidingQueue) Send(ctx context.Context, j queue.Job) error {
	err := q.Queue.Send(ctx, j)
	if err != nil && (calledBy("shared/relay/core", "ReportLost") || calledBy("shared/relay/core", "EndLost")) {
		return nil
	}
	return err
}
