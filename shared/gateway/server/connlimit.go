package server

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
)

// connLimiter counts every socket by its source address, from the moment it is accepted. A socket
// is "plain" until it becomes a WebSocket. At a limit, connLimiter evicts a socket of the address
// that holds the most:
//
//   - An address at its own cap loses its oldest plain socket, or is refused if it has none.
//   - When the server is full, the address with the most plain sockets loses its oldest one.
//   - When the WebSockets are at their cap, the address with the most loses its newest one, if it
//     has at least two more than the new client's address. Reserved slots do not count.
//
// So a few addresses with many sockets cannot keep others out, however they opened them.
type connLimiter struct {
	o *Options

	mu            sync.Mutex
	n             int
	numbers       int64                               // the last socketSlot.number that was assigned
	subscribers   map[netip.Prefix]*subscriberSockets // by subscriber
	sites         map[netip.Prefix]int                // sockets by IPv6 site
	reserves      map[netip.Prefix]int                // by subscriber, see Server.Reserve
	proxyWarnings rate.Window                         // see warnOfProxyProtocol
}

// subscriberSockets are the sockets of one subscriber, which is an IPv4 address or an IPv6 /64. A site
// is an IPv6 /48.
type subscriberSockets struct {
	sockets    []*socketSlot
	webSockets int // WebSockets among them
}

const (
	// spare is how many sockets there may be above Options.MaxConns: they are told that the
	// server is full, or take the place of another.
	spare = 32
	// perSite is the cap of an IPv6 site, as a multiple of the cap of an address.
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
	at        netip.Prefix // the subscriber for which it is counted
	site      netip.Prefix
	index     int   // in the sockets of at
	number    int64 // increases with each socket, so a lower number is older
	webSocket *conn // nil for a plain socket
	idleTimer *time.Timer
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
	limitSendBuffer(nc)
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
		victim := c.plainVictimLocked()
		if victim == nil {
			return nil
		}
		c.cutLocked(victim)
	}
	c.n++
	c.numbers++
	p.number = c.numbers
	c.addLocked(p, ip)
	return s
}

// roomAtLocked reports whether an address may have one more socket. If evict is set, it may close
// the address's oldest plain socket to make room.
func (c *connLimiter) roomAtLocked(ip netip.Addr, evict bool) bool {
	limit := c.o.MaxConnsPerIP
	if limit == 0 || !ip.IsValid() {
		return true
	}
	if site := gateway.Site(ip); site.IsValid() && c.sites[site] >= perSite*limit {
		c.o.Observer.Limited(LimitSocketsPerIP)
		return false
	}
	subscriber := c.subscribers[gateway.Subscriber(ip)]
	if subscriber == nil || len(subscriber.sockets) < limit {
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

func (c *connLimiter) addLocked(p *socketSlot, ip netip.Addr) {
	p.at = gateway.Subscriber(ip)
	p.site = gateway.Site(ip)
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

func (c *connLimiter) removeLocked(p *socketSlot) {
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
		c.sites[p.site]--
		if c.sites[p.site] == 0 {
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
	p.setIdleTimeoutLocked(0)
	p.connLimiter.removeLocked(p)
	p.connLimiter.n--
}

// cutLocked closes a plain socket.
func (c *connLimiter) cutLocked(p *socketSlot) {
	p.leaveLocked()
	_ = p.nc.Close() // this is the raw transport, so Close does not block
}

// plainVictimLocked returns the oldest plain socket of the address that has the most of them. A
// trusted proxy's sockets are spared while they carry a request.
func (c *connLimiter) plainVictimLocked() *socketSlot {
	most := 0
	var victim *socketSlot
	for _, subscriber := range c.subscribers {
		if n := len(subscriber.sockets) - subscriber.webSockets; n > most {
			if oldest := subscriber.oldestPlain(); oldest != nil {
				most = n
				victim = oldest
			}
		}
	}
	return victim
}

func (n *subscriberSockets) oldestPlain() (oldest *socketSlot) {
	for _, p := range n.sockets {
		if p.webSocket == nil && (!p.proxy || p.idleTimer != nil) && (oldest == nil || p.number < oldest.number) {
			oldest = p
		}
	}
	return oldest
}

// upgrade turns the slot into that of a WebSocket, and counts it for the client at ip, which a
// proxy may have forwarded. It reports false if that address is at its cap, or if the socket was
// closed.
func (p *socketSlot) upgrade(w *conn, ip netip.Addr) bool {
	if p == nil {
		return true
	}
	c := p.connLimiter
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.gone || (gateway.Subscriber(ip) != p.at && !c.roomAtLocked(ip, false)) {
		return false
	}
	c.removeLocked(p)
	p.webSocket = w
	c.addLocked(p, ip)
	return true
}

// downgrade undoes upgrade for a WebSocket that was refused.
func (p *socketSlot) downgrade() {
	if p == nil {
		return
	}
	p.connLimiter.mu.Lock()
	defer p.connLimiter.mu.Unlock()
	p.downgradeLocked()
}

func (p *socketSlot) downgradeLocked() {
	if !p.gone && p.webSocket != nil {
		p.connLimiter.subscribers[p.at].webSockets--
	}
	p.webSocket = nil
}

// setIdleTimeout closes the socket unless it is used within d. A d of 0 cancels the timeout.
func (p *socketSlot) setIdleTimeout(d time.Duration) {
	p.connLimiter.mu.Lock()
	defer p.connLimiter.mu.Unlock()
	p.setIdleTimeoutLocked(d)
}

func (p *socketSlot) setIdleTimeoutLocked(d time.Duration) {
	if p.idleTimer != nil {
		p.idleTimer.Stop()
		p.idleTimer = nil
	}
	if d == 0 || p.gone || p.webSocket != nil {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(d, func() {
		p.connLimiter.mu.Lock()
		defer p.connLimiter.mu.Unlock()
		if p.idleTimer == t {
			p.connLimiter.cutLocked(p)
		}
	})
	p.idleTimer = t
}

// connState is the http.Server's ConnState hook. It runs the idle timeout between requests.
func (c *connLimiter) connState(nc net.Conn, state http.ConnState) {
	p := slotOf(nc)
	switch {
	case p == nil:
	case state == http.StateIdle && p.proxy:
		p.setIdleTimeout(proxyKeepAlive)
	case state == http.StateIdle:
		p.setIdleTimeout(keepAlive)
	case state == http.StateActive, state == http.StateHijacked:
		p.setIdleTimeout(0)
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
