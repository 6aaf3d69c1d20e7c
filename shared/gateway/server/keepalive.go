package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

const (
	tick  = time.Second
	slots = 256
	// An idle server with at most fewConns connections ticks only every slowTicks, which spares the battery of a laptop.
	fewConns  = 64
	slowTicks = 5
)

// wheel is a timing wheel: it visits every connection when a ping or the idle check
// is due, to the second. One goroutine serves all connections, and exists only while
// there are any. A connection that is due later than the wheel reaches is visited
// once in between.
type wheel struct {
	srv *Server

	slow  atomic.Bool   // the goroutine may be skipping ticks
	woken chan struct{} // makes it tick at once

	mu      sync.Mutex
	stop    chan struct{} // ends the goroutine that runs; nil if none does
	n       int
	current int64 // the tick that was visited last
	heads   [slots]*conn
}

func newWheel(s *Server) *wheel {
	return &wheel{srv: s, woken: make(chan struct{}, 1)}
}

// keepAliveTimes holds the ping interval and the idle timeout. Connections share one value, unless
// their handler sets other times.
type keepAliveTimes struct {
	pingEvery, idleAfter time.Duration
}

func (p *keepAliveTimes) with(r gateway.ConnectResult) *keepAliveTimes {
	if r.PingEvery == 0 && r.IdleAfter == 0 {
		return p
	}
	orDefault(&r.PingEvery, p.pingEvery)
	orDefault(&r.IdleAfter, p.idleAfter)
	return &keepAliveTimes{r.PingEvery, r.IdleAfter}
}

// add starts the pings and idle checks of a connection.
func (w *wheel) add(c *conn) {
	now := w.srv.now()
	c.nextPing = now + c.keepAliveTimes.pingEvery
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stop == nil {
		w.stop = make(chan struct{})
		w.current = int64(now / tick)
		w.srv.suspendDetector.beat(now, tick)
		go w.run(w.stop)
	}
	c.inWheel = true
	w.n++
	due := min(c.nextPing, now+c.keepAliveTimes.idleAfter)
	if c.side != nil {
		due = min(due, now+w.srv.o.Pipes.HalfOpen)
	}
	w.insertLocked(c, due)
	w.wake()
}

// wake ends a pause of several ticks. It takes no lock.
func (w *wheel) wake() {
	if w.slow.Load() {
		select {
		case w.woken <- struct{}{}:
		default:
		}
	}
}

// remove stops the pings and idle checks of a connection. It ignores a connection that was never added.
func (w *wheel) remove(c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !c.inWheel {
		return
	}
	c.inWheel = false
	w.n--
	w.unlinkLocked(c)
	if w.n == 0 {
		close(w.stop)
		w.stop = nil
		w.srv.suspendDetector.stop()
	}
}

// insertLocked puts c into the slot of the first tick that is not before due.
func (w *wheel) insertLocked(c *conn, due time.Duration) {
	at := int64((due + tick - 1) / tick)
	at = min(max(at, w.current+1), w.current+slots-1)
	c.slot = int32(at % slots)
	head := &w.heads[c.slot]
	c.prev = nil
	c.next = *head
	if c.next != nil {
		c.next.prev = c
	}
	*head = c
}

// unlinkLocked takes c out of its slot; slot -1 is none.
func (w *wheel) unlinkLocked(c *conn) {
	if c.slot < 0 {
		return
	}
	if c.prev != nil {
		c.prev.next = c.next
	} else {
		w.heads[c.slot] = c.next
	}
	if c.next != nil {
		c.next.prev = c.prev
	}
	c.next = nil
	c.prev = nil
	c.slot = -1
}

func (w *wheel) run(stop chan struct{}) {
	t := time.NewTicker(tick)
	defer t.Stop()
	for pause := tick; ; {
		next := tick
		select {
		case <-t.C:
			w.srv.poller.tidy()
			w.advance(stop)
			next = w.nextPause(stop)
		case <-w.woken:
			w.slow.Store(false)
			w.advance(stop)
		case <-stop:
			return
		}
		if next != pause {
			pause = next
			t.Reset(pause)
		}
	}
}

// nextPause returns the time until the next tick. The ticks also serve to detect that the machine was
// suspended, and a long pause can hide a short suspension. So the pause exceeds one tick only while
// nothing is due and no connection is near a deadline.
func (w *wheel) nextPause(stop chan struct{}) time.Duration {
	w.slow.Store(true) // before the connections are looked at, so that no call of wake is missed
	conns, ticks := w.idleTicks()
	now := w.srv.now()
	for _, c := range conns {
		if c.hasDeadline(now) {
			ticks = 1
		}
	}
	pause := time.Duration(ticks) * tick
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stop == stop {
		w.slow.Store(ticks > 1)
		w.srv.suspendDetector.beat(now, pause)
	}
	return pause
}

// idleTicks returns all connections and the number of ticks until the first is due, or 1 if there
// are more than fewConns.
func (w *wheel) idleTicks() (conns []*conn, ticks int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.n > fewConns {
		return nil, 1
	}
	for _, c := range &w.heads {
		for ; c != nil; c = c.next {
			conns = append(conns, c)
		}
	}
	for ticks = 1; ticks < slowTicks && w.heads[(w.current+ticks)%slots] == nil; {
		ticks++
	}
	return conns, ticks
}

// hasDeadline reports whether the connection is a pipe, owes a confirmation, or is close to its idle timeout.
func (c *conn) hasDeadline(now time.Duration) bool {
	since := time.Duration(c.waiting.Load())
	if c.side != nil || (since != 0 && since+c.keepAliveTimes.idleAfter-now < 3*slowTicks*tick) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.marks.unanswered) > 0
}

// advance visits the slots of all ticks that have passed; after a pause of the
// machine there are many. It does nothing for a goroutine that was stopped, as
// another one may already run.
func (w *wheel) advance(stop chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.srv.now()
	if w.stop == stop {
		w.srv.suspendDetector.beat(now, tick)
	}
	target := int64(now / tick)
	w.current = max(w.current, target-slots)
	// Empty each slot in turn, and reinsert its connections for their next due time. The lock is
	// released during each visit, so the connection may be removed meanwhile.
	for w.stop == stop && w.current < target {
		w.current++
		for head := &w.heads[w.current%slots]; w.stop == stop && *head != nil; {
			c := *head
			w.unlinkLocked(c)
			w.mu.Unlock()
			due := c.keepAlive(now)
			w.mu.Lock()
			if c.inWheel {
				w.insertLocked(c, due)
			}
		}
	}
}

// keepAlive pings the peer or closes the idle connection if that is due, and returns
// when it is next due.
func (c *conn) keepAlive(now time.Duration) time.Duration {
	silentSince := now // the peer is not silent while the read goroutine handles its input
	if since := time.Duration(c.waiting.Load()); since != 0 {
		silentSince = since
	}
	if c.side != nil { // it is one end of a pipe, a pair of joined connections
		// The ping may be queued behind a lot of data that the peer has yet to read.
		silentSince = max(silentSince, time.Duration(c.side.taken.Load()))
	}
	silentSince = c.srv.sinceResume(silentSince)
	if now-silentSince >= c.keepAliveTimes.idleAfter {
		c.closeSilent()
	}
	switch {
	case now < c.nextPing:
	case c.side != nil && c.side.hasPipe():
		c.nextPing = c.pingSide(now)
	default:
		c.control(ws.OpPing, nil)
		c.nextPing = now + c.keepAliveTimes.pingEvery
	}
	due := min(c.nextPing, silentSince+c.keepAliveTimes.idleAfter)
	if c.side != nil {
		if at, waits := c.side.joinDeadline(c); waits && now >= at {
			_ = c.close(gateway.ClosePolicy, "not admitted in time")
		} else if waits {
			due = min(due, at)
		}
	}
	return due
}
