package relay

import (
	"sync"
	"time"

	"blindpost/shared/base/rate"
	"blindpost/shared/gateway"
)

// In a relay of many processes each write of a connection's record costs money. A
// write for every counted frame would be the most expensive part of handling the frame.
// So a process counts in memory while the limit is far, and writes with every eighth
// frame. The count of one process is exact; if another process takes over within a
// minute, it may let up to seven frames more pass.
const (
	saveEvery  = 8
	batchFrom  = 4 * saveEvery // smaller limits are counted exactly
	maxUnsaved = 1 << 16       // connections; bounds the memory
)

// mayStayUnsaved reports whether the n-th event of a window needs no write, if so many are
// not written with it.
func mayStayUnsaved(limit, n, unwritten int64) bool {
	return limit >= batchFrom && unwritten < saveEvery && n <= limit/2
}

// windowName names a window of a connection: that of its messages, or of other frames.
type windowName struct {
	conn    gateway.Conn
	control bool
}

// unsaved is what this process knows of connections since it last wrote their records.
type unsaved struct {
	mu sync.Mutex
	of map[gateway.Conn]*unsavedConn
}

type unsavedConn struct {
	messages, control rate.Window // what was counted
	// inTurn says that the frames of the connection before are handled.
	inTurn bool
	// envelope is the number of the last envelope that was handled.
	envelope int64
}

func (u *unsavedConn) window(control bool) *rate.Window {
	if control {
		return &u.control
	}
	return &u.messages
}

// get returns what is known of a connection, to be changed. u.mu is held.
func (u *unsaved) get(id gateway.Conn) *unsavedConn {
	if u.of == nil || len(u.of) >= maxUnsaved {
		u.of = make(map[gateway.Conn]*unsavedConn)
	}
	c := u.of[id]
	if c == nil {
		c = new(unsavedConn)
		u.of[id] = c
	}
	return c
}

// count counts one event of the window that begins at start, and returns how many
// events of it are not written. continues says that it is the window of the event before.
func (u *unsaved) count(name windowName, start time.Time, continues bool) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	w := u.get(name.conn).window(name.control)
	if !continues {
		w.N = 0
	}
	w.Start = start
	w.N++
	return w.N
}

// messages is how many messages of a connection are not written.
func (u *unsaved) messages(id gateway.Conn) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.get(id).messages.N
}

// turnCame notes that the frames of the connection before are handled.
func (u *unsaved) turnCame(id gateway.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.get(id).inTurn = true
}

func (u *unsaved) envelopeHandled(id gateway.Conn, number int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.get(id).envelope = number
}

// complete adds what is not written to a connection that was read.
func (u *unsaved) complete(c *Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	known := u.of[c.ID]
	if known == nil {
		return
	}
	c.messages.Add(known.messages)
	c.control.Add(known.control)
	c.envelope = max(c.envelope, known.envelope)
	if known.inTurn {
		c.after = ""
	}
}

// forget is called when the record of a connection has been written or deleted.
func (u *unsaved) forget(id gateway.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.of, id)
}
