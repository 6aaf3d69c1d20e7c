package server

import (
	"net"
	"sync"
)

// corkConn is the transport below TLS. crypto/tls writes each record separately, and
// the first records of a connection are small. corkConn collects the records of one
// batch and writes them together.
type corkConn struct {
	net.Conn
	turn turn // the permit to compute a TLS handshake, held until the first write; see handshakes

	// mu keeps the records in the order in which they were encrypted: TLS also
	// writes from the read side (a key update), while a batch is being flushed.
	mu     sync.Mutex
	corked bool
	held   *block

	ahead readAhead // owned by the read goroutine
}

// corkListener puts a corkConn under each TLS connection.
type corkListener struct {
	net.Listener
}

func (l corkListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &corkConn{Conn: nc}, nil
}

// Write implements net.Conn.
func (k *corkConn) Write(p []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.corked {
		k.turn.end()
		return k.Conn.Write(p)
	}
	k.held = k.held.withRoom(len(p))
	k.held.b = append(k.held.b, p...)
	return len(p), nil
}

// Close implements net.Conn.
func (k *corkConn) Close() error {
	k.turn.end()
	return k.Conn.Close()
}

// cork makes Write buffer its data until flush.
func (k *corkConn) cork() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.corked = true
}

// flush has send write what was collected, and ends the collecting.
func (k *corkConn) flush(send func(net.Conn, []byte) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.corked = false
	if k.held == nil {
		return nil
	}
	err := send(k.Conn, k.held.b)
	k.held.release()
	k.held = nil
	return err
}

// drop discards what was collected. The connection cannot be used afterwards.
func (k *corkConn) drop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.corked = false
	k.held.release()
	k.held = nil
}

// readAhead buffers bytes that TLS has not asked for yet. crypto/tls reads little more than its
// largest record so far. With this buffer one system call reads many records, and a pipe can tell
// without blocking whether more data is there.
type readAhead struct {
	buf    *block // nil if TLS has taken all
	taken  int    // bytes of buf
	size   int32  // of one read; 0: do not read ahead
	noWait bool   // return errWouldBlock instead of reading when buf is empty
}

// Read implements net.Conn.
func (k *corkConn) Read(p []byte) (int, error) {
	a := &k.ahead
	if a.buf == nil {
		if a.noWait {
			return 0, errWouldBlock
		}
		if len(p) >= int(a.size) {
			return k.Conn.Read(p)
		}
		a.buf = takeBlock(int(a.size))
		n, err := k.Conn.Read(a.buf.b[:a.size])
		if n == 0 {
			k.release()
			return 0, err
		}
		a.buf.b = a.buf.b[:n] // a read that comes later returns the error again
	}
	n := copy(p, a.buf.b[a.taken:])
	a.taken += n
	if a.taken == len(a.buf.b) {
		k.release()
	}
	return n, nil
}

// release gives back what was read ahead.
func (k *corkConn) release() {
	k.ahead.buf.release()
	k.ahead.buf = nil
	k.ahead.taken = 0
}
