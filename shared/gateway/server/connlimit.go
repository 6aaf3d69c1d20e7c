package server

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"blindpost/shared/gateway"
)

// connLimiter counts every socket from accept on, whatever it speaks, by its source address. At a limit
// it evicts a socket of the address that holds the most:
//
//   - An address at its own cap loses its oldest socket that is no WebSocket, or is refused.
//   - When the server is full, the address with the most such sockets loses its oldest one.
//   - When the WebSockets are at their cap, the address with the most loses its newest one, if
//     it has at least two more than that of the newcomer. What is reserved does not count.
//
// So many sockets of a few addresses keep nobody else out, however they were opened.
type connLimiter struct {
	o *Options

	mu          sync.Mutex
	n           int
	numbers     int64
	subscribers map[netip.Prefix]*subscriberSockets // by subscriber
	sites       map[netip.Prefix]int                // sockets by IPv6 site
	reserves    map[netip.Prefix]int                // by subscriber, see Server.Reserve
}

// subscriberSockets are the sockets of one subscriber.
type subscriberSockets struct {
	sockets    []*socketSlot
	webSockets int // WebSockets among them
}

const (
	// spare is how many sockets there may be above Options.MaxConns: they are told that the
	// server is full, or take the place of another.
	spare = 32
	// perSite is how many times the cap of an address an IPv6 site may have.
	perSite = 4
	// keepAlive is how long an idle connection waits for another request. Trusted proxies decide
	// themselves, up to proxyKeepAlive: load balancers expect a server to wait longer than they do.
	keepAlive      = 5 * time.Second
	proxyKeepAlive = 75 * time.Second
)

func newConnLimiter(o *Options) *connLimiter {
	return &connLimiter{o: o, subscribers: map[netip.Prefix]*subscriberSockets{}, sites: map[netip.Prefix]int{}, reserves: map[netip.Prefix]int{}}
}

// socketSlot is a socket's entry in the connection limiter.
type socketSlot struct {
	connLimiter *connLimiter
	nc          net.Conn
	proxy       bool // of a trusted proxy: it has no cap of its own

	// guarded by connLimiter.mu
	gone      bool
	at        netip.Prefix
	site      netip.Prefix
	index     int   // in the sockets of at
	number    int64 // grows from socket to socket
	webSocket *conn // nil if it is no WebSocket
	waiting   *time.Timer
}

// socket is an accepted connection. Its slot is free when it is closed.
type socket struct {
	net.Conn
	socketSlot socketSlot
	parking
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.socketSlot.leave()
	return s.Conn.Close()
}

// CloseWrite ends our half of the connection.
func (s *socket) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// limitListener gives each connection a slot, or closes it.
type limitListener struct {
	net.Listener
	connLimiter *connLimiter
}

func (l limitListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if s := l.connLimiter.enter(nc); s != nil {
			return s, nil
		}
		_ = nc.Close()
	}
}

// enter gives a connection a slot; nil if there is none.
func (c *connLimiter) enter(nc net.Conn) *socket {
	boundKernel(nc)
	ip := addrOf(nc)
	s := &socket{Conn: nc}
	p := &s.socketSlot
	*p = socketSlot{connLimiter: c, nc: nc, proxy: trusted(c.o, ip)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !p.proxy && !c.roomAtLocked(ip, true) {
		return nil
	}
	if c.o.MaxConns > 0 && c.n >= c.o.MaxConns+spare {
		c.o.Observer.Limited(LimitSockets)
		victim := c.mostPlainLocked()
		if victim == nil {
			return nil
		}
		c.cutLocked(victim)
	}
	c.n++
	c.numbers++
	p.number = c.numbers
	c.putLocked(p, ip)
	return s
}

// roomAtLocked reports whether an address may have one more socket. With yield the oldest one
// that is no WebSocket may make room.
func (c *connLimiter) roomAtLocked(ip netip.Addr, evict bool) bool {
	most := c.o.MaxConnsPerIP
	if most == 0 || !ip.IsValid() {
		return true
	}
	if site := gateway.Site(ip); site.IsValid() && c.sites[site] >= perSite*most {
		c.o.Observer.Limited(LimitSocketsPerIP)
		return false
	}
	subscriber := c.subscribers[gateway.Subscriber(ip)]
	if subscriber == nil || len(subscriber.sockets) < most {
		return true
	}
	c.o.Observer.Limited(LimitSocketsPerIP)
	victim := subscriber.oldestPlain()
	if !evict || victim == nil {
		return false
	}
	c.cutLocked(victim)
	return true
}

func (c *connLimiter) putLocked(p *socketSlot, ip netip.Addr) {
	p.at, p.site = gateway.Subscriber(ip), gateway.Site(ip)
	subscriber := c.subscribers[p.at]
	if subscriber == nil {
		subscriber = &subscriberSockets{}
		c.subscribers[p.at] = subscriber
	}
	p.index = len(subscriber.sockets)
	subscriber.sockets = append(subscriber.sockets, p)
	if p.webSocket != nil {
		subscriber.webSockets++
	}
	if p.site.IsValid() {
		c.sites[p.site]++
	}
}

func (c *connLimiter) takeLocked(p *socketSlot) {
	subscriber := c.subscribers[p.at]
	last := len(subscriber.sockets) - 1
	subscriber.sockets[p.index] = subscriber.sockets[last]
	subscriber.sockets[p.index].index = p.index
	subscriber.sockets[last] = nil
	subscriber.sockets = subscriber.sockets[:last]
	if p.webSocket != nil {
		subscriber.webSockets--
	}
	if last == 0 {
		delete(c.subscribers, p.at)
	}
	if p.site.IsValid() {
		if c.sites[p.site]--; c.sites[p.site] == 0 {
			delete(c.sites, p.site)
		}
	}
}

func (p *socketSlot) leave() {
	p.connLimiter.mu.Lock()
	defer p.connLimiter.mu.Unlock()
	p.leaveLocked()
}

func (p *socketSlot) leaveLocked() {
	if p.gone {
		return
	}
	p.gone = true
	p.waitLocked(0)
	p.connLimiter.takeLocked(p)
	p.connLimiter.n--
}

// cutLocked closes a socket that is no WebSocket.
func (c *connLimiter) cutLocked(p *socketSlot) {
	p.leaveLocked()
	_ = p.nc.Close() // of the transport: it does not wait
}

// mostPlainLocked is the oldest of the most sockets of one address that are no WebSockets. A
// trusted proxy's are spared while they carry a request.
func (c *connLimiter) mostPlainLocked() *socketSlot {
	most, victim := 0, (*socketSlot)(nil)
	for _, subscriber := range c.subscribers {
		if n := len(subscriber.sockets) - subscriber.webSockets; n > most {
			if oldest := subscriber.oldestPlain(); oldest != nil {
				most, victim = n, oldest
			}
		}
	}
	return victim
}

func (n *subscriberSockets) oldestPlain() (oldest *socketSlot) {
	for _, p := range n.sockets {
		if p.webSocket == nil && (!p.proxy || p.waiting != nil) && (oldest == nil || p.number < oldest.number) {
			oldest = p
		}
	}
	return oldest
}

// upgrade makes the slot that of a WebSocket of a client at ip, which a proxy may have named. It
// reports false if that address has as many as it may, or the socket was cut.
func (p *socketSlot) upgrade(w *conn, ip netip.Addr) bool {
	if p == nil {
		return true
	}
	c := p.connLimiter
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.gone || gateway.Subscriber(ip) != p.at && !c.roomAtLocked(ip, false) {
		return false
	}
	c.takeLocked(p)
	p.webSocket = w
	c.putLocked(p, ip)
	return true
}

// downgrade undoes upgrade for a WebSocket that was refused.
func (p *socketSlot) downgrade() {
	if p == nil {
		return
	}
	c := p.connLimiter
	c.mu.Lock()
	defer c.mu.Unlock()
	if !p.gone {
		c.subscribers[p.at].webSockets--
	}
	p.webSocket = nil
}

// wait cuts the socket unless it is used within d; 0 says that it is used.
func (p *socketSlot) wait(d time.Duration) {
	p.connLimiter.mu.Lock()
	defer p.connLimiter.mu.Unlock()
	p.waitLocked(d)
}

func (p *socketSlot) waitLocked(d time.Duration) {
	if p.waiting != nil {
		p.waiting.Stop()
		p.waiting = nil
	}
	if d == 0 || p.gone || p.webSocket != nil {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(d, func() {
		p.connLimiter.mu.Lock()
		defer p.connLimiter.mu.Unlock()
		if p.waiting == t {
			p.connLimiter.cutLocked(p)
		}
	})
	p.waiting = t
}

// connState follows the requests of a connection.
func (c *connLimiter) connState(nc net.Conn, state http.ConnState) {
	p := slotOf(nc)
	switch {
	case p == nil:
	case state == http.StateIdle && p.proxy:
		p.wait(proxyKeepAlive)
	case state == http.StateIdle:
		p.wait(keepAlive)
	case state == http.StateActive, state == http.StateHijacked:
		p.wait(0)
	}
}

type slotKey struct{}

func (c *connLimiter) connContext(ctx context.Context, nc net.Conn) context.Context {
	if p := slotOf(nc); p != nil {
		return context.WithValue(ctx, slotKey{}, p)
	}
	return ctx
}

// slotIn is the slot of the socket of a request; nil if it did not come by [Server.Serve].
func slotIn(ctx context.Context) *socketSlot {
	p, _ := ctx.Value(slotKey{}).(*socketSlot)
	return p
}

// slotOf is the slot of a connection of net/http.
func slotOf(nc net.Conn) *socketSlot {
	if s, ok := underTLS(nc).(*socket); ok {
		return &s.socketSlot
	}
	return nil
}

// underTLS is the connection that the listener has accepted.
func underTLS(nc net.Conn) net.Conn {
	nc = rawConn(nc)
	if k, ok := nc.(*corkConn); ok {
		return k.Conn
	}
	return nc
}

func addrOf(nc net.Conn) netip.Addr { return gateway.ParseAddr(nc.RemoteAddr().String()) }
