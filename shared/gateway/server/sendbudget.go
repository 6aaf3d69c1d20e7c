package server

import (
	"net"
	"sync"
	"sync/atomic"

	"blindpost/shared/gateway"
)

// sendBudget bounds the bytes that are queued for all peers together and not yet sent. Each slow
// reader is bounded by itself, but enough of them would fill any memory. When the budget is used up,
// the connection with the most unsent bytes is closed, which frees its memory at once.
//
// The kernel's send buffers cannot be measured. They are bounded for each socket, and counted in full
// for each backlogged connection.
type sendBudget struct {
	s      *Server
	budget int64 // 0 is none

	total atomic.Int64

	mu         sync.Mutex
	backlogged map[*conn]struct{} // connections with more than writeChunk bytes unsent
}

const (
	// socketBuffer is the send buffer of a socket. Linux doubles it for its own use, and would
	// let it grow to 4 MB and more by itself: 14 slow readers held 57 MB there.
	socketBuffer = 128 << 10
	kernelShare  = 2 * socketBuffer
)

func newSendBudget(s *Server) *sendBudget {
	return &sendBudget{s: s, budget: s.o.MaxUnsent, backlogged: map[*conn]struct{}{}}
}

// limitSendBuffer bounds what the kernel holds for a socket.
func limitSendBuffer(nc net.Conn) {
	if t, ok := nc.(*net.TCPConn); ok {
		_ = t.SetWriteBuffer(socketBuffer)
	}
}

// changed records that c's unsent bytes have changed by n. The caller holds c.mu.
func (d *sendBudget) changed(c *conn, n int) {
	c.unsent.Add(int64(n))
	change := int64(n)
	if backlogged := c.queued > writeChunk; backlogged != c.backlogged {
		c.backlogged = backlogged
		d.mu.Lock()
		if backlogged {
			d.backlogged[c] = struct{}{}
			change += kernelShare
		} else {
			delete(d.backlogged, c)
			change -= kernelShare
		}
		d.mu.Unlock()
	}
	d.total.Add(change)
}

// enforce closes the slowest readers until the rest is within the budget. The caller holds no
// lock of a connection.
func (d *sendBudget) enforce() {
	over := d.total.Load() - d.budget
	if d.budget == 0 || over <= 0 {
		return
	}
	d.mu.Lock()
	over = d.total.Load() - d.budget
	if over <= 0 {
		d.mu.Unlock()
		return
	}
	var slowest *conn
	for c := range d.backlogged {
		if !c.shed.Load() && (slowest == nil || c.unsent.Load() > slowest.unsent.Load()) {
			slowest = c
		}
	}
	if slowest != nil {
		slowest.shed.Store(true)
	}
	d.mu.Unlock()
	if slowest == nil {
		return // the connections that hold the excess are being cut
	}
	d.s.o.Observer.Limited(LimitUnsent)
	slowest.dropSlowReader()
	d.enforce()
}

// dropSlowReader cuts the connection of a slow reader. It also discards the socket's send buffer.
func (c *conn) dropSlowReader() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state() == stateDead {
		return
	}
	c.srv.o.Observer.SlowReader()
	if c.nc != nil {
		if s, ok := underTLS(c.nc).(*socket); ok {
			if t, ok := s.Conn.(*net.TCPConn); ok {
				_ = t.SetLinger(0)
			}
		}
	}
	c.failLocked(gateway.CloseSlowReader, "slow reader")
	if c.held > 0 {
		c.addQueuedLocked(-c.held) // its write ends now
		c.held = 0
	}
}
