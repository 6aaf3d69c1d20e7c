package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// socketBuffer is how many bytes a socket takes before its peer has read any.
const socketBuffer = 64 << 10

// socket is one end of an in-memory connection that buffers as TCP does. net.Pipe does not, so
// two ends that write at the same time, as both do when they close TLS, block each other.
type socket struct {
	local, remote net.Addr
	peer          *socket
	changed       *sync.Cond // shared by both ends; its lock guards the rest of both

	received    bytes.Buffer
	closed      bool
	read, write deadline
}

var _ net.Conn = (*socket)(nil)

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// socketPair returns the ends of a connection that was dialled from an address.
func socketPair(from net.IP) (client, server *socket) {
	changed := sync.NewCond(new(sync.Mutex))
	client = &socket{local: &net.TCPAddr{IP: from, Port: 40000}, remote: listenAddr, changed: changed}
	server = &socket{local: client.remote, remote: client.local, changed: changed, peer: client}
	client.peer = server
	return client, server
}

func (s *socket) Read(b []byte) (int, error) {
	s.changed.L.Lock()
	defer s.changed.L.Unlock()
	for {
		switch {
		case s.closed:
			return 0, net.ErrClosed
		case s.read.passed():
			return 0, os.ErrDeadlineExceeded
		case s.received.Len() > 0:
			s.changed.Broadcast()
			return s.received.Read(b)
		case s.peer.closed:
			return 0, io.EOF
		}
		s.changed.Wait()
	}
}

// Write takes all of b once there is any room, so concurrent writes do not interleave.
func (s *socket) Write(b []byte) (int, error) {
	s.changed.L.Lock()
	defer s.changed.L.Unlock()
	for {
		switch {
		case s.closed:
			return 0, net.ErrClosed
		case s.write.passed():
			return 0, os.ErrDeadlineExceeded
		case s.peer.closed:
			return 0, io.ErrClosedPipe
		case s.peer.received.Len() < socketBuffer:
			s.changed.Broadcast()
			return s.peer.received.Write(b)
		}
		s.changed.Wait()
	}
}

func (s *socket) Close() error {
	s.change(func() { s.closed = true })
	return s.SetDeadline(time.Time{}) // stops the timers
}

func (s *socket) LocalAddr() net.Addr  { return s.local }
func (s *socket) RemoteAddr() net.Addr { return s.remote }

func (s *socket) SetDeadline(t time.Time) error      { return s.set(t, &s.read, &s.write) }
func (s *socket) SetReadDeadline(t time.Time) error  { return s.set(t, &s.read) }
func (s *socket) SetWriteDeadline(t time.Time) error { return s.set(t, &s.write) }

func (s *socket) set(at time.Time, deadlines ...*deadline) error {
	s.change(func() {
		for _, d := range deadlines {
			if d.timer != nil {
				d.timer.Stop()
			}
			*d = deadline{at: at}
			if wait := time.Until(at); wait > 0 {
				d.timer = time.AfterFunc(wait, func() { s.change(func() {}) })
			}
		}
	})
	return nil
}

// change runs f under the lock, and has every waiting Read and Write look again.
func (s *socket) change(f func()) {
	s.changed.L.Lock()
	defer s.changed.L.Unlock()
	f()
	s.changed.Broadcast()
}
