package bench

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	peer "blindpost/shared/client/aelos"
)

// benchBoat is an Aelos boat with viewers, each of which has a session with it. Payloads are really
// encrypted and decrypted, which costs the load generator time, but not the relay.
type benchBoat struct {
	// set once
	clock   time.Time // origin of all durations
	conn    *conn
	viewers []*benchViewer
	// arrived is signalled whenever a viewer receives a snapshot.
	arrived chan struct{}

	// owned by the publishing goroutine
	boat  *peer.Boat
	tags  []peer.Tag
	plain []byte
	out   []byte

	sent atomic.Uint64 // snapshots, each to all viewers
}

// benchViewer is a viewer of a benchBoat.
type benchViewer struct {
	boat       *benchBoat
	conn       *conn
	end        *peer.Viewer // owned by the read goroutine
	plain      []byte       // its reusable decryption buffer
	recordFrom *atomic.Int64
	received   atomic.Uint64

	latencyMu sync.Mutex
	latency   histogram
}

// aelosMachine is the protocol state machine of a boat or a viewer.
type aelosMachine interface {
	Receive(peer.Message) ([]peer.Message, peer.Event, error)
}

// sendAelos sends messages of a peer.
func (c *conn) sendAelos(all ...peer.Message) error {
	var out []byte
	for _, m := range all {
		op := ws.OpBinary
		if m.Text {
			op = ws.OpText
		}
		out = appendFrame(out, op, m.Data)
	}
	return c.write(out)
}

// awaitEvent feeds received messages to end, and sends its replies, until it reports an event of type E.
func awaitEvent[E peer.Event](c *conn, end aelosMachine) (E, error) {
	for {
		var none E
		text, data, err := c.message()
		if err != nil {
			return none, fmt.Errorf("failed to wait for %T: %w", none, err)
		}
		replies, e, err := end.Receive(peer.Message{Text: text, Data: data})
		if err == nil {
			err = c.sendAelos(replies...)
		}
		if err != nil {
			return none, err
		}
		switch e := e.(type) {
		case E:
			return e, nil
		case peer.Refused:
			return none, fmt.Errorf("relay refused: %s", e.Code)
		case peer.Rejected:
			return none, e.Err
		}
	}
}

// tokenLife is longer than any measurement.
const tokenLife = 24 * time.Hour

// connectAelos opens a connection of a peer and waits for its welcome.
func (pool *connPool) connectAelos(end aelosMachine, hello func(token string) peer.Message, claims peer.Claims) (*conn, error) {
	token, err := peer.Mint(pool.target.AelosSecret, claims)
	if err != nil {
		return nil, err
	}
	c, err := pool.dial(aelosPath)
	if err != nil {
		return nil, err
	}
	if err := c.sendAelos(hello(token)); err != nil {
		return nil, err
	}
	_, err = awaitEvent[peer.Welcomed](c, end)
	return c, err
}

// newBoat connects a boat with n viewers. Its snapshots have size bytes. Latency is recorded only for
// snapshots that are scheduled at or after recordFrom, in nanoseconds since clock.
func (pool *connPool) newBoat(clock time.Time, name string, n, size int, recordFrom *atomic.Int64) (*benchBoat, error) {
	keys, err := peer.GenerateKeyPair(rand.Reader)
	if err != nil {
		return nil, err
	}
	v := &benchBoat{clock: clock, plain: make([]byte, size), arrived: make(chan struct{}, 1)}
	if _, err := rand.Read(v.plain); err != nil {
		return nil, fmt.Errorf("failed to generate a snapshot: %w", err)
	}
	cfg := peer.BoatConfig{Keys: keys, Random: rand.Reader}
	apps := make([]peer.KeyPair, n)
	for i := range apps {
		if apps[i], err = peer.GenerateKeyPair(rand.Reader); err != nil {
			return nil, err
		}
		cfg.Apps = append(cfg.Apps, apps[i].Public)
	}
	v.boat = peer.NewBoat(cfg)
	end := time.Now().Add(tokenLife)
	if v.conn, err = pool.connectAelos(v.boat, v.boat.Hello, peer.BoatClaims("bench", name, end)); err != nil {
		return nil, pool.rootCause(fmt.Errorf("boat: %w", err))
	}
	for i := range apps {
		w := &benchViewer{boat: v, recordFrom: recordFrom}
		w.end = peer.NewViewer(peer.ViewerConfig{Keys: apps[i], Boat: keys.Public, Random: rand.Reader})
		if w.conn, err = pool.connectAelos(w.end, w.end.Hello, peer.ViewerClaims("bench", fmt.Sprint("user-", i), name, end)); err != nil {
			return nil, pool.rootCause(fmt.Errorf("viewer: %w", err))
		}
		if _, err = awaitEvent[peer.BoatIs](w.conn, w.end); err == nil {
			if _, err = awaitEvent[peer.Secured](v.conn, v.boat); err == nil {
				_, err = awaitEvent[peer.Secured](w.conn, w.end)
			}
		}
		if err != nil {
			return nil, pool.rootCause(fmt.Errorf("handshake: %w", err))
		}
		w.conn.setTimeout(0)
		v.viewers = append(v.viewers, w)
	}
	v.tags = v.boat.Secured()
	v.conn.setTimeout(0)
	return v, nil
}

// startReaders starts the read goroutines of a boat and its viewers.
func (pool *connPool) startReaders(v *benchBoat) {
	pool.background(func() error {
		_, data, err := v.conn.message()
		if err == nil {
			err = unexpectedControl(data)
		}
		return fmt.Errorf("boat: %w", err)
	})
	for _, w := range v.viewers {
		pool.background(w.receive)
	}
}

// unexpectedControl returns the error for a frame to a publishing boat, which expects none.
func unexpectedControl(data []byte) error {
	c, err := peer.ParseControl(data)
	if e, ok := c.(peer.Error); ok {
		return fmt.Errorf("relay refused: %s", e.Code)
	}
	return errors.Join(fmt.Errorf("received an unexpected frame (%T)", c), err)
}

// publish sends n snapshots at once, each to every viewer (identified by its tag). A snapshot begins
// with its sequence number and due, the scheduled send time from which latency is measured.
func (v *benchBoat) publish(n int, due time.Duration) error {
	v.out = v.out[:0]
	for range n {
		binary.BigEndian.PutUint64(v.plain, v.sent.Add(1))
		binary.BigEndian.PutUint64(v.plain[8:], uint64(due))
		for _, tag := range v.tags {
			var mask [4]byte
			v.out, mask = appendHeader(v.out, ws.OpBinary, peer.TaggedHeader+peer.SealedSize(len(v.plain)))
			at := len(v.out)
			var err error
			if v.out, err = v.boat.Append(v.out, peer.Snapshot, tag, v.plain); err != nil {
				return err
			}
			ws.Cipher(v.out[at:], mask, 0)
		}
	}
	return v.conn.write(v.out)
}

// receive reads a viewer's snapshots. A lost snapshot is an error, because only viewers that keep
// up are measured.
func (w *benchViewer) receive() error {
	n := uint64(0)
	for {
		text, b, err := w.conn.message()
		if err != nil {
			return fmt.Errorf("viewer: %w", err)
		}
		if text {
			c, err := peer.ParseControl(b)
			if status, ok := c.(peer.BoatStatus); ok && !status.Online {
				continue // the boat's reader reports the cause
			}
			return errors.Join(fmt.Errorf("viewer: received an unexpected frame (%T)", c), err)
		}
		t, plain, err := w.end.Open(w.plain[:0], b)
		if err != nil {
			return fmt.Errorf("viewer: %w", err)
		}
		w.plain = plain
		if t != peer.Snapshot || len(plain) != len(w.boat.plain) {
			return errors.New("viewer: received a payload that is not one of our snapshots")
		}
		if seq := binary.BigEndian.Uint64(plain); seq != n+1 {
			return fmt.Errorf("viewer: snapshot %d arrived after %d", seq, n)
		}
		n++
		due := time.Duration(binary.BigEndian.Uint64(plain[8:]))
		now := time.Since(w.boat.clock)
		if due >= time.Duration(w.recordFrom.Load()) {
			w.latencyMu.Lock()
			w.latency.add(now - due)
			w.latencyMu.Unlock()
		}
		w.received.Store(n)
		select {
		case w.boat.arrived <- struct{}{}:
		default:
		}
	}
}

// slowest is how many snapshots all viewers have.
func (v *benchBoat) slowest() uint64 {
	n := v.sent.Load()
	for _, w := range v.viewers {
		n = min(n, w.received.Load())
	}
	return n
}
