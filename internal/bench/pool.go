package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

const (
	// setupConcurrency is how many connections are opened at a time outside of a measurement.
	setupConcurrency = 64
	// measuredConcurrency is how many connections are opened at a time during a measurement. The
	// relay batches concurrent writes, so it needs many to reach its throughput.
	measuredConcurrency = 256
	// settleTime is how long what is on its way may take to arrive when nothing is
	// sent any more.
	settleTime = 20 * time.Second
)

// connPool is the connections of one part of a measurement. The first failure ends
// them all.
type connPool struct {
	target Target
	ctx    context.Context // ends with the pool; its cause is the first failure
	fail   context.CancelCauseFunc
	ending atomic.Bool
	wg     sync.WaitGroup // background readers

	mu    sync.Mutex
	conns map[*conn]struct{}
}

func newConnPool(ctx context.Context, t Target) *connPool {
	pool := &connPool{target: t, conns: map[*conn]struct{}{}}
	pool.ctx, pool.fail = context.WithCancelCause(ctx)
	// Not only the waits end with ctx, but also reads and writes.
	context.AfterFunc(pool.ctx, pool.abort)
	return pool
}

func (pool *connPool) abort() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for c := range pool.conns {
		c.abort()
	}
}

// end cuts all connections and waits for their readers.
func (pool *connPool) end() {
	pool.ending.Store(true)
	pool.fail(errors.New("the measurement has ended"))
	pool.wg.Wait()
}

// connect opens a connection and authenticates.
func (pool *connPool) connect(auth skald.AuthFunc) (*conn, error) {
	return pool.connectAt(&pool.target, auth)
}

func (pool *connPool) connectAt(t *Target, auth skald.AuthFunc) (*conn, error) {
	c, err := pool.dialAt(t, skaldPath)
	if err != nil {
		return nil, err
	}
	if err := c.authenticate(auth); err != nil {
		pool.drop(c)
		return nil, pool.rootCause(err)
	}
	c.setTimeout(0)
	return c, nil
}

// dial opens a connection of the pool.
func (pool *connPool) dial(path string) (*conn, error) { return pool.dialAt(&pool.target, path) }

func (pool *connPool) dialAt(t *Target, path string) (*conn, error) {
	c, err := t.dial(pool.ctx, path)
	if err != nil {
		return nil, pool.rootCause(err)
	}
	return c, pool.keep(c)
}

func (pool *connPool) keep(c *conn) error {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.ctx.Err() != nil {
		c.abort()
		return context.Cause(pool.ctx)
	}
	pool.conns[c] = struct{}{}
	return nil
}

func (pool *connPool) drop(c *conn) {
	c.abort()
	pool.mu.Lock()
	defer pool.mu.Unlock()
	delete(pool.conns, c)
}

// leave closes a connection with a close handshake.
func (pool *connPool) leave(c *conn) {
	c.close()
	pool.drop(c)
}

// rootCause replaces a non-nil err with the pool's first failure, which probably caused it.
func (pool *connPool) rootCause(err error) error {
	if cause := context.Cause(pool.ctx); cause != nil && err != nil {
		return cause
	}
	return err
}

// background runs a reader. Its error ends the pool.
func (pool *connPool) background(read func() error) {
	pool.wg.Go(func() {
		if err := read(); err != nil && !pool.ending.Load() {
			pool.fail(err)
		}
	})
}

// watch reads a connection that should receive only pings and presence events.
func (pool *connPool) watch(who string, c *conn) {
	pool.background(func() error {
		for {
			b, err := c.next()
			if err != nil {
				return fmt.Errorf("%s: %w", who, err)
			}
			frame, err := decode(b)
			if err != nil {
				return fmt.Errorf("%s: %w", who, err)
			}
			if frame.GetPresenceEvent() == nil {
				return fmt.Errorf("%s got an unexpected frame (%T)", who, frame.GetFrame())
			}
		}
	})
}

// each calls do for 0 to n-1, some at a time.
func (pool *connPool) each(n, atATime int, do func(i int) error) error {
	var g errgroup.Group
	g.SetLimit(atATime)
	for i := range n {
		if pool.ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			if err := do(i); err != nil {
				pool.fail(err)
				return err
			}
			return nil
		})
	}
	return pool.rootCause(errors.Join(g.Wait(), pool.ctx.Err()))
}

// pause sleeps for d, or until the pool fails.
func (pool *connPool) pause(d time.Duration) error {
	if backoff.Sleep(pool.ctx, d) != nil {
		return context.Cause(pool.ctx)
	}
	return nil
}

// settle polls missing until it returns nil, which means that everything sent has arrived. It gives up
// after settleTime.
func (pool *connPool) settle(missing func() error) error {
	for end := time.Now().Add(settleTime); ; {
		err := missing()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w within %v", err, settleTime)
		}
		if err := pool.pause(2 * time.Millisecond); err != nil {
			return err
		}
	}
}

// count returns how much number grows in d. If it does not grow, count keeps waiting for up to
// callTime, because a busy machine can stall everything for a while.
func (pool *connPool) count(d time.Duration, number func() uint64) (n uint64, err error) {
	before := number()
	end := time.Now().Add(d + callTime)
	for n == 0 && time.Now().Before(end) {
		if err := pool.pause(d); err != nil {
			return 0, err
		}
		n = number() - before
	}
	return n, nil
}
