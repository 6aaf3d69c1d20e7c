package skald

import (
	"context"
	"fmt"
	"time"
)

// While somebody waits for this member, it is in a hurry: a dead connection is noticed after seven seconds at most, and
// the next attempt follows in about one.
const (
	hurriedKeepAlive   = 3 * time.Second
	hurriedPongTimeout = 4 * time.Second
	// hurriedRetry keeps the attempts within a relay's 30 connections a minute.
	hurriedRetry = 3 * time.Second
	// hurriedAttempt bounds the dial and the handshake, which may have begun on a network that is gone.
	hurriedAttempt = 10 * time.Second
	// slowUplink is the rate, in bytes a second, at which frames that are ahead of a ping are assumed to leave.
	slowUplink = 16 << 10
)

func (m *member) setHurry(on bool) {
	if m.hurry.Swap(on) || !on {
		return
	}
	select {
	case m.hurried <- struct{}{}:
	default:
	}
}

// patience returns the time that applies now.
func (m *member) patience(usual, hurried time.Duration) time.Duration {
	if m.hurry.Load() {
		return min(usual, hurried)
	}
	return usual
}

// keepAlive ends a connection whose relay has vanished. A relay pings every 30 s; API
// Gateway never does, but answers pings.
func (l *link) keepAlive() {
	for {
		silence, limit := l.m.patience(l.m.cfg.KeepAlive, hurriedKeepAlive), l.m.patience(l.m.cfg.PongTimeout, hurriedPongTimeout)
		rest := silence - l.w.idle()
		stalls, stalled := l.q.stalled()
		if rest <= 0 && stalled {
			// The reader waits for OnEvent, so silence does not mean that the relay is gone.
			rest = silence
		}
		if rest > 0 {
			select {
			case <-time.After(rest):
			case <-l.w.pinged: // the process is awake anyway, and the timer would wake it once more
			case <-l.m.hurried:
			case <-l.ctx.Done():
				return
			}
			continue
		}
		began := time.Now()
		err := l.ping(limit)
		if l.ctx.Err() != nil {
			return
		}
		if again, _ := l.q.stalled(); err != nil && again == stalls && l.w.idle() >= time.Since(began) {
			l.fail(fmt.Errorf("%w: no pong within %v", ErrSilent, limit))
			return
		}
	}
}

// wasStopped says that a wait that was to end after limit has taken much longer: this process
// was stopped, and there may be an answer that nobody has read.
func wasStopped(began time.Time, limit time.Duration) bool {
	return time.Since(began) >= limit+limit/10
}

// ping waits for a pong, again if this process was stopped meanwhile.
func (l *link) ping(limit time.Duration) error {
	limit = min(limit+time.Duration(l.unconfirmed.Swap(0)/slowUplink)*time.Second, l.m.cfg.PongTimeout)
	for {
		began := time.Now()
		err := l.pingOnce(limit)
		if err == nil || l.ctx.Err() != nil || !wasStopped(began, limit) {
			return err
		}
	}
}

// pingOnce gives up sooner than limit if a hurry begins meanwhile.
func (l *link) pingOnce(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(l.ctx, limit)
	defer cancel()
	pong := make(chan error, 1)
	go func() { pong <- l.w.ping(ctx) }()
	select {
	case err := <-pong:
		return err
	case <-l.m.hurried:
		defer time.AfterFunc(hurriedPongTimeout, cancel).Stop()
		return <-pong
	}
}
