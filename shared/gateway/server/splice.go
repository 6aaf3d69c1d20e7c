package server

import (
	"fmt"
	"runtime"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// A pipe joins two connections, its sides, and has no queue. The read goroutine of one side writes
// each part of a message (the bytes read so far) to the other side, as a fragment, and continues
// reading once the write has returned. So a side that reads slowly slows the other down, and a pipe
// holds at most one part in each direction, in the buffer that it was read into. A part that is
// waiting counts against the sendBudget.

const (
	// pipeBlock is the size of that buffer, and of a pipe's read-ahead buffer under TLS.
	pipeBlock = 64 << 10
	// fewPipes is how many pipes may pass on more than one TLS record at a time, which makes
	// them a third faster. More of them would keep the messages of others waiting for longer.
	fewPipes = 16
	// pipeHeader is the room before a part for its header, so that both go out together.
	pipeHeader = 4
)

// errUnsupported ends the connection of a peer that sends text.
var errUnsupported = &protocolError{code: gateway.CloseUnsupported, reason: "pipe messages must be binary"}

// forwardFrame forwards one of the peer's data frames to the other side.
func (c *conn) forwardFrame(h ws.Header) error {
	in := &c.in
	side := c.side
	in.fragmented = !h.Fin
	if h.Length == 0 {
		if err := c.idleFrame(); err != nil {
			return err
		}
	}
	op := h.OpCode
	if op != ws.OpContinuation {
		side.size = 0
	}
	switch {
	case c.state() != stateOpen:
		return c.skip(h.Length)
	case op == ws.OpText:
		return errUnsupported
	case h.Length > c.srv.o.Pipes.MaxFrame-side.size:
		_ = c.close(gateway.CloseTooLarge, "message is too large")
		return c.skip(h.Length)
	}
	side.size += h.Length
	to := c.awaitOther()
	// Unmask and forward the payload in parts as it arrives. An empty frame still makes one pass.
	for left, done := h.Length, 0; ; {
		if left > 0 && in.r == in.w {
			in.forPipe()
			if err := c.fill(1); err != nil {
				return err
			}
			c.fillMore(left)
		}
		n := int(min(left, int64(in.w-in.r)))
		ws.Cipher(in.buf[in.r:in.r+n], h.Mask, done%4)
		done += n
		left -= int64(n)
		part := in.buf[in.r-pipeHeader : in.r+n]
		in.r += n
		if to == nil || !c.forwardPart(to, op, h.Fin && left == 0, part) {
			return c.skip(left) // this side is being closed
		}
		if left == 0 {
			return nil
		}
		op = ws.OpContinuation
	}
}

// fillMore reads as much more of the current frame as is available without blocking.
func (c *conn) fillMore(left int64) {
	k, ok := rawConn(c.nc).(*corkConn)
	if !ok || c.srv.pipes.open.Load() > fewPipes {
		return
	}
	k.ahead.size = pipeBlock
	k.ahead.noWait = true
	for in := &c.in; int64(in.w-in.r) < left && in.w < len(in.buf); {
		n, err := c.nc.Read(in.buf[in.w:])
		in.w += n
		if n == 0 || err != nil {
			break // the next read returns the error again, or waits
		}
	}
	k.ahead.noWait = false
}

// awaitOther waits for the other side; it returns nil if this one closes before.
func (c *conn) awaitOther() *conn {
	side := c.side
	select {
	case <-side.ready:
	case <-side.ctx.Done():
		return nil
	}
	select {
	case <-side.pipe.joined:
		return side.pipe.other(c)
	case <-side.ctx.Done():
		return nil
	}
}

// forwardPart writes a part, which has room for a header before it, to the other side. It reports
// false if the pipe has ended.
func (c *conn) forwardPart(to *conn, op ws.OpCode, fin bool, part []byte) bool {
	side := c.side
	n := len(part) - pipeHeader
	if side.rate != nil && side.rate.WaitN(side.ctx, n) != nil {
		return false
	}
	part = withHeader(part, op, fin)
	to.addQueued(len(part)) // counts against the sendBudget
	err := to.writePart(part, fin)
	to.addQueued(-len(part))
	if err != nil {
		return false
	}
	c.srv.o.Observer.PipeBytes(n)
	c.pipeActive()
	// A side with much to pass on never blocks, and would keep its processor for the 10 ms of
	// a time slice. With 200 such pipes the messages of all others took seconds.
	runtime.Gosched()
	return c.state() == stateOpen
}

func (c *conn) addQueued(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addQueuedLocked(n)
}

// withHeader writes the header of a frame into the room before its payload, and returns
// the frame. The payload is shorter than pipeBlock.
func withHeader(b []byte, op ws.OpCode, fin bool) []byte {
	n := len(b) - pipeHeader
	if n < 126 {
		b = b[2:]
		b[1] = byte(n)
	} else {
		b[1] = 126
		b[2] = byte(n >> 8)
		b[3] = byte(n)
	}
	b[0] = byte(op)
	if fin {
		b[0] |= 0x80
	}
	return b
}

// pipeActive notes that the pipe of a connection is in use.
func (c *conn) pipeActive() {
	if c.side != nil && c.side.hasPipe() {
		c.side.pipe.active.Store(int64(c.srv.now()))
	}
}

// writePart writes one frame; fin says that it is the last of its message. If the peer does not
// read it in time, the connection ends.
func (c *conn) writePart(frame []byte, fin bool) error {
	c.side.writeLock <- struct{}{}
	defer func() { <-c.side.writeLock }()
	if c.state() != stateOpen {
		return gateway.ErrGone
	}
	if fin {
		c.side.forwarded.Add(1) // before the write, which the peer's receipt may overtake
	}
	err := c.writeOnce(frame)
	if err == nil {
		c.side.taken.Store(int64(c.srv.now()))
		return c.nc.SetWriteDeadline(time.Time{}) // crypto/tls may write by itself
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeFailedLocked(err)
	return fmt.Errorf("failed to forward: %w", err)
}
