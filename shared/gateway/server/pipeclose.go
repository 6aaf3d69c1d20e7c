package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

// A pipe is a pair of joined connections, its sides. A receipt is the number of messages that a peer
// has read, which it reports in a pong or a close frame. To linger is to stay open beyond the usual
// close timeout.

// When a side of a pipe closes, megabytes of its data may still be in the socket buffers on the way
// to the other side. Closing that socket would lose them: the next byte from the peer, a pong for
// instance, resets the connection. So the other side lingers until it has read them, and a side
// that has asked for receipts gets the answer to its close frame only then (see pipereceipt).

// delivery tracks the messages that are written to one side of a pipe.
type delivery struct {
	receipts bool // the peer has asked for them; set before the connection starts

	forwarded atomic.Uint64 // messages whose last part has gone to the transport
	received  atomic.Uint64 // those that the peer has confirmed; written under conn.mu

	// settled is closed, by settle, when received is final.
	settled chan struct{}
	settle  func()

	// guarded by conn.mu
	lingering bool // our close frame is queued behind unconfirmed messages
	probed    bool // a ping was queued after those messages, so that its pong confirms them
	deferred  bool // the peer's close frame has come, and our answer waits for the other side
}

func (d *delivery) init() {
	d.settled = make(chan struct{})
	d.settle = sync.OnceFunc(func() { close(d.settled) })
}

func (d *delivery) unconfirmed() bool { return d.received.Load() < d.forwarded.Load() }

func (d *delivery) receipt() string { return pipereceipt.Format(d.received.Load()) }

// confirm records a receipt from the peer, and reports whether it confirms anything new.
func (d *delivery) confirm(n uint64) bool {
	n = min(n, d.forwarded.Load())
	if n <= d.received.Load() {
		return false
	}
	d.received.Store(n)
	return true
}

// orderly reports whether a peer that closes with this code has finished. The published clients
// close without a code.
func orderly(code gateway.CloseCode) bool {
	return code == gateway.CloseNormal || code == gateway.CloseNoStatus
}

// pipePong handles a pong that may be a receipt, and reports whether it shows progress. Progress
// restarts the time limits: a slow reader frees room in the socket buffer too rarely to show it.
func (c *conn) pipePong(payload []byte) bool {
	if c.side == nil {
		return false
	}
	n, ok := pipereceipt.Parse(string(payload))
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ok || !c.side.confirm(n) {
		return false
	}
	c.pipeActive()
	if len(c.side.writeLock) > 0 {
		_ = c.nc.SetWriteDeadline(time.Now().Add(c.writeTimeout())) // fails only for a closed transport
	}
	switch {
	case !c.side.lingering:
	case c.side.unconfirmed():
		c.restartCutLocked()
	default:
		c.side.settle()
		c.stopLingeringLocked()
	}
	return true
}

// endedByPeer reports whether the peer or its network has ended c, and not the relay.
func (c *conn) endedByPeer() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause.byPeer || c.cause.code == gateway.CloseAbnormal
}

// closeAfter closes c because the other side has ended by itself. If c has not confirmed all messages,
// it lingers. If only the other side uses receipts, c gets a ping that carries the message count, so
// that its ordinary pong serves as a receipt.
func (c *conn) closeAfter(other *conn, code gateway.CloseCode, reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state() != stateOpen {
		return
	}
	side := c.side
	cleanClose := code == gateway.CloseNormal
	if cleanClose && side.receipts {
		reason = other.side.receipt()
	}
	if side.unconfirmed() {
		side.lingering = true
		c.closeWait = max(c.closeWait, c.srv.o.Pipes.Idle)
		side.probed = cleanClose && other.side.receipts && !side.receipts
		if side.probed {
			c.appendLocked(ws.OpPing, []byte(pipereceipt.Format(side.forwarded.Load())))
		}
	}
	c.closeLocked(code, reason)
}

// stopLingeringLocked leaves a lingering side only the usual time to answer the close.
func (c *conn) stopLingeringLocked() {
	if c.side != nil && c.side.lingering {
		c.side.lingering = false
		c.closeWait = c.srv.o.CloseWait
		c.restartCutLocked()
	}
}

func (c *conn) restartCutLocked() {
	if c.cutTimer != nil {
		c.cutTimer.Reset(c.closeWait)
	}
}

// finalReceiptLocked takes the peer's close frame as its last receipt. A peer that has no receipts
// and was not probed does not say what it has read, so it counts as having read everything.
func (c *conn) finalReceiptLocked(code gateway.CloseCode, reason string) {
	side := c.side
	if n, ok := pipereceipt.Parse(reason); ok && side.receipts {
		side.confirm(n)
	} else if orderly(code) && !side.probed {
		side.confirm(side.forwarded.Load())
	}
	side.settle()
}

// answerCloseLocked answers the close frame of a side, or leaves that to answerDeferred.
func (c *conn) answerCloseLocked(code gateway.CloseCode) {
	other := c.otherSide()
	switch {
	case !c.side.receipts || other == nil || !orderly(code) || c.cause.midMessage:
		c.sendCloseLocked(code, "")
	case other.side.unconfirmed():
		c.side.deferred = true
		c.setStateLocked(stateClosing)
	default:
		c.sendCloseLocked(gateway.CloseNormal, other.side.receipt())
	}
}

// answerDeferred waits until the other side has received all that it will, and sends the answer
// that answerCloseLocked has deferred, if any. The other side's cut timer bounds the wait.
func (c *conn) answerDeferred() {
	if c.side == nil || !c.side.deferred { // only this goroutine writes it
		return
	}
	other := c.otherSide()
	<-other.side.settled
	c.mu.Lock()
	defer c.mu.Unlock()
	c.side.deferred = false
	if c.state() != stateDead {
		c.sendCloseLocked(gateway.CloseNormal, other.side.receipt())
	}
}

// otherSide is the other side of c, or nil if there is none yet.
func (c *conn) otherSide() *conn {
	if !c.side.hasPipe() {
		return nil
	}
	select {
	case <-c.side.pipe.joined:
		return c.side.pipe.other(c)
	default:
		return nil
	}
}

// pingSide is the keep-alive of a side of a pipe, and returns when it is next due.
//
// A side with receipts is always pinged, also while it waits for the answer to its close frame: that
// tells it that the relay is still there. Any other is pinged only when it is silent. It may have
// closed its socket with data still unsent, which the reset that answers a ping would discard.
func (c *conn) pingSide(now time.Duration) time.Duration {
	every := c.keepAliveTimes.pingEvery
	if !c.side.receipts {
		since := time.Duration(c.waiting.Load())
		if since == 0 { // the read goroutine is passing data on
			since = now
		}
		if now < since+every {
			return since + every
		}
	}
	c.control(ws.OpPing, nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.side.deferred && c.state() != stateDead && c.out == nil {
		c.appendLocked(ws.OpPing, nil)
		c.startWriteLocked()
	}
	return now + every
}
