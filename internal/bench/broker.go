package bench

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/client/skald"
)

// Broker is the WebSocket protocol of another server, as far as [Live] and [Durable] need it.
// Clients have numbers. Each request and each message is sent as one binary frame.
type Broker struct {
	// Path is that of the upgrade request.
	Path string
	// Enter returns the requests after which messages reach client n. Each gets one [Answer].
	Enter func(n int) [][]byte
	// Publish returns a message between two clients, which contains the payload unchanged. If the
	// broker stores it, it gets one [Answer] when it is durable.
	Publish func(from, to int, payload []byte) []byte
	// Split parses the first event in the received bytes, regardless of WebSocket frame boundaries.
	// size is the number of bytes consumed, or 0 if the event is incomplete. A refusal by the server
	// is an error.
	Split func(stream []byte) (e Event, size int, err error)
	// CreateStore and Fetch are requests of client n to a broker with durable storage. CreateStore
	// sets up the storage for all clients, and Fetch asks for n's stored messages. Each gets one
	// [Answer].
	CreateStore, Fetch func(n int) []byte
}

// Event is something that a broker has sent.
type Event struct {
	Kind EventKind
	// Payload is that of a [Delivery].
	Payload []byte
}

// EventKind says what an [Event] is.
type EventKind int

// The kinds of events.
const (
	Ignored EventKind = iota // such as a greeting or a keepalive
	Answer
	Delivery
)

// brokerConn is a client of a broker. One goroutine reads.
type brokerConn struct {
	*conn
	broker *Broker
	size   int    // of each payload
	seq    uint64 // of the last delivery
	rest   []byte // not split yet
	joined []byte // holds rest when an event spans frames
}

// connectBroker connects client n.
func (pool *connPool) connectBroker(b *Broker, n, size int) (*brokerConn, error) {
	raw, err := pool.dial(b.Path)
	if err != nil {
		return nil, err
	}
	c := &brokerConn{conn: raw, broker: b, size: size}
	for _, request := range b.Enter(n) {
		if err := c.call(appendFrame(nil, ws.OpBinary, request)); err != nil {
			return nil, fmt.Errorf("failed to subscribe: %w", err)
		}
	}
	c.setTimeout(0)
	return c, nil
}

// event returns the next event. A delivery that is not the next in order is an error.
func (c *brokerConn) event() (EventKind, error) {
	for {
		e, size, err := c.broker.Split(c.rest)
		if err != nil {
			return Ignored, err
		}
		if size > 0 {
			c.rest = c.rest[size:]
			if e.Kind == Delivery {
				err = c.take(e.Payload)
			}
			return e.Kind, err
		}
		c.joined = append(c.joined[:0], c.rest...) // the next read overwrites rest
		if _, c.rest, err = c.message(); err != nil {
			return Ignored, err
		}
		if len(c.joined) > 0 {
			c.joined = append(c.joined, c.rest...)
			c.rest = c.joined
		}
	}
}

func (c *brokerConn) take(payload []byte) error {
	if len(payload) != c.size {
		return fmt.Errorf("a message arrived with %d bytes instead of %d", len(payload), c.size)
	}
	if seq := (message{ciphertext: payload}).seq(); seq != c.seq+1 {
		return fmt.Errorf("message %d arrived after message %d", seq, c.seq)
	}
	c.seq++
	return nil
}

// call sends a frame and waits for its answer.
func (c *brokerConn) call(frame []byte) error {
	c.setTimeout(callTime)
	err := c.write(frame)
	for kind := Ignored; err == nil && kind != Answer; {
		kind, err = c.event()
	}
	return err
}

// receive is pair.receive for a broker. It notes no latencies.
func (c *brokerConn) receive(p *pair) error {
	for {
		kind, err := c.event()
		if err != nil {
			return fmt.Errorf("subscriber: %w", err)
		}
		if kind == Delivery {
			p.dues = append(p.dues, 0)
		}
		if len(c.rest) == 0 && !c.pending() {
			if err := p.count(); err != nil {
				return fmt.Errorf("publisher: %w", err)
			}
		}
	}
}

// watch reads what a publisher of live messages is told.
func (c *brokerConn) watch() error {
	for {
		if _, err := c.event(); err != nil {
			return fmt.Errorf("publisher: %w", err)
		}
	}
}

// template makes the messages from client n to client n+1.
func (b *Broker) template(n, size int) (*messageTemplate, error) {
	payload := make([]byte, size)
	_, _ = rand.Read(payload) // never fails
	frame := b.Publish(n, n+1, payload)
	at := bytes.Index(frame, payload)
	if at < 0 {
		return nil, errors.New("the protocol does not carry a payload unchanged")
	}
	return &messageTemplate{frame: frame, ciphertext: frame[at : at+size], nonce: make([]byte, skald.NonceSize)}, nil
}

// openLive is the broker's counterpart of the function openLive.
func (b *Broker) openLive(pool *connPool, n, size int) (*liveRun, error) {
	r := &liveRun{pool: pool, pairs: make([]*pair, n), clock: time.Now()}
	return r, pool.each(n, setupConcurrency, func(i int) error {
		from, errFrom := pool.connectBroker(b, 2*i, size)
		to, errTo := pool.connectBroker(b, 2*i+1, size)
		l, err := b.template(2*i, size)
		if err := errors.Join(errFrom, errTo, err); err != nil {
			return err
		}
		r.pairs[i] = &pair{
			agent: from.conn, client: to.conn, clock: r.clock, looping: &r.looping, recordFrom: &r.recordFrom,
			window: pairWindow(n), template: l,
		}
		pool.background(from.watch)
		pool.background(func() error { return to.receive(r.pairs[i]) })
		return nil
	})
}

// openDurable is the broker's counterpart of the function openDurable.
func (b *Broker) openDurable(pool *connPool, n, size int) (durableRun, error) {
	senders := make([]*brokerConn, n)
	templates := make([]*messageTemplate, n)
	err := pool.each(n, setupConcurrency, func(i int) (err error) {
		if templates[i], err = b.template(2*i, size); err == nil {
			senders[i], err = pool.connectBroker(b, 2*i, size)
		}
		return err
	})
	if err != nil {
		return durableRun{}, err
	}
	fetch := func(i int) error {
		c, err := pool.connectBroker(b, 2*i+1, size)
		if err != nil {
			return err
		}
		err = c.call(appendFrame(nil, ws.OpBinary, b.Fetch(2*i+1)))
		for err == nil && c.seq < templates[i].seq {
			_, err = c.event()
		}
		if err != nil {
			return fmt.Errorf("fetching client, with %d of %d messages: %w", c.seq, templates[i].seq, err)
		}
		return nil
	}
	return durableRun{
		store: func(i int) error { return senders[i].call(templates[i].append(nil, 0)) },
		check: func() error { return pool.each(n, setupConcurrency, fetch) },
	}, senders[0].call(appendFrame(nil, ws.OpBinary, b.CreateStore(0)))
}
