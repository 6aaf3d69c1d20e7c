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

// crowd counts every socket from accept on, whatever it speaks, by where it comes from. When
// there is no room, somebody goes who holds the most:
//
//   - An address at its own cap loses its oldest socket that is no WebSocket, or is refused.
//   - When the server is full, the address with the most such sockets loses its oldest one.
//   - When the WebSockets are at their cap, the address with the most loses its newest one, if
//     it has at least two more than that of the newcomer. What is reserved does not count.
//
// So many sockets of a few addresses keep nobody else out, however they were opened.
type crowd struct {
	o *Options

	mu       sync.Mutex
	n        int
	numbers  int64
	near     map[netip.Prefix]*neighbours // by subscriber
	sites    map[netip.Prefix]int         // sockets by IPv6 site
	reserves map[netip.Prefix]int         // by subscriber, see Server.Reserve
}

// neighbours are the sockets of one subscriber.
type neighbours struct {
	places []*place
	webs   int // WebSockets among them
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

func newCrowd(o *Options) *crowd {
	return &crowd{o: o, near: map[netip.Prefix]*neighbours{}, sites: map[netip.Prefix]int{}, reserves: map[netip.Prefix]int{}}
}

// place is what a socket has in the crowd.
type place struct {
	crowd *crowd
	nc    net.Conn
	proxy bool // of a trusted proxy: it has no cap of its own

	// guarded by crowd.mu
	gone    bool
	at      netip.Prefix
	site    netip.Prefix
	index   int   // in the places of at
	number  int64 // grows from socket to socket
	web     *conn // nil if it is no WebSocket
	waiting *time.Timer
}

// socket is an accepted connection. Its place is free when it is closed.
type socket struct {
	net.Conn
	place place
	parking
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.place.leave()
	return s.Conn.Close()
}

// CloseWrite ends our half of the connection.
func (s *socket) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// crowdListener gives each connection a place, or closes it.
type crowdListener struct {
	net.Listener
	crowd *crowd
}

func (l crowdListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if s := l.crowd.enter(nc); s != nil {
			return s, nil
		}
		_ = nc.Close()
	}
}

// enter gives a connection a place; nil if there is none.
func (c *crowd) enter(nc net.Conn) *socket {
	boundKernel(nc)
	ip := addrOf(nc)
	s := &socket{Conn: nc}
	p := &s.place
	*p = place{crowd: c, nc: nc, proxy: trusted(c.o, ip)}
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
func (c *crowd) roomAtLocked(ip netip.Addr, yield bool) bool {
	most := c.o.MaxConnsPerIP
	if most == 0 || !ip.IsValid() {
		return true
	}
	if site := gateway.Site(ip); site.IsValid() && c.sites[site] >= perSite*most {
		c.o.Observer.Limited(LimitSocketsPerIP)
		return false
	}
	near := c.near[gateway.Subscriber(ip)]
	if near == nil || len(near.places) < most {
		return true
	}
	c.o.Observer.Limited(LimitSocketsPerIP)
	victim := near.oldestPlain()
	if !yield || victim == nil {
		return false
	}
	c.cutLocked(victim)
	return true
}

func (c *crowd) putLocked(p *place, ip netip.Addr) {
	p.at, p.site = gateway.Subscriber(ip), gateway.Site(ip)
	near := c.near[p.at]
	if near == nil {
		near = &neighbours{}
		c.near[p.at] = near
	}
	p.index = len(near.places)
	near.places = append(near.places, p)
	if p.web != nil {
		near.webs++
	}
	if p.site.IsValid() {
		c.sites[p.site]++
	}
}

func (c *crowd) takeLocked(p *place) {
	near := c.near[p.at]
	last := len(near.places) - 1
	near.places[p.index] = near.places[last]
	near.places[p.index].index = p.index
	near.places[last] = nil
	near.places = near.places[:last]
	if p.web != nil {
		near.webs--
	}
	if last == 0 {
		delete(c.near, p.at)
	}
	if p.site.IsValid() {
		if c.sites[p.site]--; c.sites[p.site] == 0 {
			delete(c.sites, p.site)
		}
	}
}

func (p *place) leave() {
	p.crowd.mu.Lock()
	defer p.crowd.mu.Unlock()
	p.leaveLocked()
}

func (p *place) leaveLocked() {
	if p.gone {
		return
	}
	p.gone = true
	p.waitLocked(0)
	p.crowd.takeLocked(p)
	p.crowd.n--
}

// cutLocked closes a socket that is no WebSocket.
func (c *crowd) cutLocked(p *place) {
	p.leaveLocked()
	_ = p.nc.Close() // of the transport: it does not wait
}

// mostPlainLocked is the oldest of the most sockets of one address that are no WebSockets. A
// trusted proxy's are spared while they carry a request.
func (c *crowd) mostPlainLocked() *place {
	most, victim := 0, (*place)(nil)
	for _, near := range c.near {
		if n := len(near.places) - near.webs; n > most {
			if oldest := near.oldestPlain(); oldest != nil {
				most, victim = n, oldest
			}
		}
	}
	return victim
}

func (n *neighbours) oldestPlain() (oldest *place) {
	for _, p := range n.places {
		if p.web == nil && (!p.proxy || p.waiting != nil) && (oldest == nil || p.number < oldest.number) {
			oldest = p
		}
	}
	return oldest
}

// upgrade makes the place that of a WebSocket of a client at ip, which a proxy may have named. It
// reports false if that address has as many as it may, or the socket was cut.
func (p *place) upgrade(w *conn, ip netip.Addr) bool {
	if p == nil {
		return true
	}
	c := p.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.gone || gateway.Subscriber(ip) != p.at && !c.roomAtLocked(ip, false) {
		return false
	}
	c.takeLocked(p)
	p.web = w
	c.putLocked(p, ip)
	return true
}

// downgrade undoes upgrade for a WebSocket that was refused.
func (p *place) downgrade() {
	if p == nil {
		return
	}
	c := p.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	if !p.gone {
		c.near[p.at].webs--
	}
	p.web = nil
}

// wait cuts the socket unless it is used within d; 0 says that it is used.
func (p *place) wait(d time.Duration) {
	p.crowd.mu.Lock()
	defer p.crowd.mu.Unlock()
	p.waitLocked(d)
}

func (p *place) waitLocked(d time.Duration) {
	if p.waiting != nil {
		p.waiting.Stop()
		p.waiting = nil
	}
	if d == 0 || p.gone || p.web != nil {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(d, func() {
		p.crowd.mu.Lock()
		defer p.crowd.mu.Unlock()
		if p.waiting == t {
			p.crowd.cutLocked(p)
		}
	})
	p.waiting = t
}

// connState follows the requests of a connection.
func (c *crowd) connState(nc net.Conn, state http.ConnState) {
	p := placeOf(nc)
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

type placeKey struct{}

func (c *crowd) connContext(ctx context.Context, nc net.Conn) context.Context {
	if p := placeOf(nc); p != nil {
		return context.WithValue(ctx, placeKey{}, p)
	}
	return ctx
}

// placeIn is the place of the socket of a request; nil if it did not come by [Server.Serve].
func placeIn(ctx context.Context) *place {
	p, _ := ctx.Value(placeKey{}).(*place)
	return p
}

// placeOf is the place of a connection of net/http.
func placeOf(nc net.Conn) *place {
	if s, ok := underTLS(nc).(*socket); ok {
		return &s.place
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
