package server

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// poller restarts the read loop of a parked connection (an idle one without a goroutine) when data
// arrives. A socket is added to the epoll once, edge-triggered, and the kernel removes it when it is
// closed, so parking and waking need no epoll_ctl call. The epoll, its goroutine and the worker pool
// exist only while there are connections.
type poller struct {
	mu         sync.Mutex
	epoll      *os.File // nil while n is 0
	fd         int      // of epoll
	workerPool *workerPool
	n          int
	conns      []*conn // by descriptor
}

// add sets c.parkable if the socket can be watched. Otherwise the connection keeps its goroutine.
func (p *poller) add(c *conn, s *socket) {
	tcp, ok := s.Conn.(*net.TCPConn) // a wrapper may hold bytes of which the kernel knows nothing
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	// Within Control the descriptor stays that of this socket. It fails for a closed one.
	_ = raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.n == 0 && p.openLocked() != nil {
			return
		}
		p.n++
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(fd)}
		if unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, int(fd), &event) != nil {
			p.leaveLocked()
			return
		}
		for len(p.conns) <= int(fd) {
			p.conns = append(p.conns, nil)
		}
		s.raw = raw
		s.workerPool = p.workerPool
		s.fd = int32(fd)
		c.parkable = s
		p.conns[fd] = c
	})
}

// remove forgets a connection whose socket is closed.
func (p *poller) remove(c *conn) {
	if c.parkable == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if fd := c.parkable.fd; p.conns[fd] == c { // a newer connection may have the descriptor
		p.conns[fd] = nil
	}
	p.leaveLocked()
}

func (p *poller) leaveLocked() {
	p.n--
	if p.n > 0 {
		return
	}
	_ = p.epoll.SetReadDeadline(time.Unix(1, 0)) // ends run; Close would wait for it
	p.workerPool.end()
	p.epoll = nil
	p.workerPool = nil
	p.conns = nil
}

// tidy ends the workers that have nothing to do.
func (p *poller) tidy() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workerPool != nil {
		p.workerPool.trimIdle()
	}
}

// openLocked makes an epoll for which Go's own poller waits, so that it blocks no thread.
func (p *poller) openLocked() error {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return errors.Join(err, unix.Close(fd))
	}
	epoll := os.NewFile(uintptr(fd), "epoll")
	raw, err := epoll.SyscallConn()
	if err == nil {
		err = epoll.SetReadDeadline(time.Time{}) // fails unless Go's poller has taken the file
	}
	if err != nil {
		return errors.Join(err, epoll.Close())
	}
	p.epoll = epoll
	p.fd = fd
	p.workerPool = &workerPool{}
	go func() {
		defer epoll.Close()
		p.run(raw)
	}()
	return nil
}

// pollBatch is how many events one system call takes.
const pollBatch = 128

// run passes events on until the deadline of the epoll.
func (p *poller) run(epoll syscall.RawConn) {
	events := make([]unix.EpollEvent, pollBatch)
	_ = epoll.Read(func(fd uintptr) (done bool) {
		for {
			n, err := unix.EpollWait(int(fd), events, 0)
			if errors.Is(err, unix.EINTR) {
				continue
			}
			if err != nil { // only for invalid arguments; no parked connection would ever wake again
				panic(os.NewSyscallError("epoll_wait", err))
			}
			p.wake(events[:n])
			if n < len(events) {
				return false
			}
		}
	})
}

// wake wakes the connections that have events. A stale event of a closed socket wakes no connection
// or the wrong one, which is harmless.
func (p *poller) wake(events []unix.EpollEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range events {
		if int(e.Fd) < len(p.conns) && p.conns[e.Fd] != nil {
			p.conns[e.Fd].wake()
		}
	}
}

// rawRead is one read(2). It is pooled because a closure would allocate for each read.
type rawRead struct {
	call func(fd uintptr)
	buf  []byte
	n    int
	err  error
}

var rawReads = sync.Pool{New: func() any {
	r := &rawRead{}
	r.call = func(fd uintptr) {
		for r.err = unix.EINTR; errors.Is(r.err, unix.EINTR); {
			r.n, r.err = unix.Read(int(fd), r.buf)
		}
	}
	return r
}}

// readNow reads what the kernel has for a socket, or returns errWouldBlock. p is not empty.
func readNow(raw syscall.RawConn, p []byte) (int, error) {
	r, _ := rawReads.Get().(*rawRead)
	defer rawReads.Put(r)
	r.buf = p
	err := raw.Control(r.call)
	r.buf = nil
	switch {
	case err != nil:
		return 0, err
	case r.n > 0:
		return r.n, nil
	case r.err == nil:
		return 0, io.EOF
	case errors.Is(r.err, unix.EAGAIN):
		return 0, errWouldBlock
	}
	return 0, os.NewSyscallError("read", r.err)
}
