package server

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
)

// A connection parks between two frames, when the socket and crypto/tls have nothing more to
// read: its read loop returns, and the poller starts it again when bytes come. All state of the
// loop is in conn.input. Within a frame the loop blocks, as it always does where nothing parks.

// errSilent is the result of a read that would have to wait. It is temporary, so crypto/tls keeps
// a partial record and goes on with it later.
var errSilent net.Error = silentError{}

type silentError struct{}

func (silentError) Error() string   { return "nothing to read" }
func (silentError) Timeout() bool   { return true }
func (silentError) Temporary() bool { return true }

// The states of a read loop.
const (
	loopRuns   = iota
	loopWoken  // it runs, and has to read again before it may park
	loopParked // whoever changes this starts the loop
)

// parking is the part of a socket that the poller sets up.
type parking struct {
	raw        syscall.RawConn
	workerPool *workerPool
	fd         int32 // only a key in the poller: after Close it may name another socket
	loop       atomic.Int32
	// noWait makes Read return errSilent instead of waiting. Owned by the read loop.
	noWait bool
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	if s.noWait {
		return readNow(s.raw, p)
	}
	return s.Conn.Read(p)
}

// spawn runs the read loop or the write loop of the connection on another goroutine.
func (c *conn) spawn(loop func(*conn)) {
	if c.parks == nil {
		go loop(c)
		return
	}
	c.parks.workerPool.do(loop, c)
}

// fillOrPark reads the first bytes of a frame. After errSilent the connection is parked, and the
// caller must not touch it: another goroutine may run the loop already.
func (c *conn) fillOrPark() error {
	s := c.parks
	for {
		s.loop.Store(loopRuns) // the read sees the cause of every wake before this
		c.setNoWait(true)
		err := c.fill(readBlock)
		c.setNoWait(false)
		if !errors.Is(err, errSilent) {
			c.in.shrink()
			return err
		}
		c.in.releaseBuffer()
		if s.loop.CompareAndSwap(loopRuns, loopParked) {
			return errSilent
		}
	}
}

// setNoWait also has TLS read ahead, which a read that waits would pay for with a buffer.
func (c *conn) setNoWait(on bool) {
	c.parks.noWait = on
	if k, ok := rawConn(c.nc).(*corkConn); ok {
		k.ahead.size = 0
		if on {
			k.ahead.size = readBlock
		}
	}
}

// wake makes the read loop read once more. A wake without a cause does no harm.
func (c *conn) wake() {
	if c.parks != nil && c.parks.loop.Swap(loopWoken) == loopParked {
		c.spawn((*conn).run)
	}
}
