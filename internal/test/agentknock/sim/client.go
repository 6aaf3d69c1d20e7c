package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// client is a simulated Agentknock client of one device. It first pairs at the device's address, and
// is enrolled once the device has made it active. Then it runs exchanges, each of which is a request,
// the device's response and a completion.
type client struct {
	world     *world
	device    *device
	name      string
	id        string
	token     string
	address   string // where it pairs
	enrolled  bool
	conns     []*connection
	exchanges []*peerExchange
	// attempted is when it has dialed first for its pairing.
	attempted time.Time
}

func newClient(w *world, d *device, n int) *client {
	return &client{
		world: w, device: d, name: fmt.Sprintf("client%d", n), id: w.newID(w.e.Now()), token: w.newToken(),
	}
}

func (c *client) String() string { return c.name }

// dial opens one more connection.
func (c *client) dial() {
	w := c.world
	network := byte(10 + slices.Index(w.clients, c))
	path := "/v1/device/" + c.device.id + "/client/" + c.id
	if !c.enrolled {
		if c.address == "" {
			c.address = c.device.address
			c.attempted = time.Now()
		}
		path = "/v1/address/" + c.address + "/request/" + c.id
	}
	conn := newConnection(c.device, c)
	conn.pairing = !c.enrolled
	c.conns = append(c.conns, conn)
	conn.changes = w.store.changes[c.id]
	conn.sock = w.e.Dial(conn, c.name, path, http.Header{"Authorization": {"Bearer " + c.token}}, network)
}

// connected handles the result of a dial, and checks that an active client is not refused without
// reason.
func (c *client) connected(conn *connection, accepted bool, status int) {
	if !accepted {
		// A client that was suspended for a moment meanwhile may be refused for that.
		store := &c.world.store
		if status == http.StatusTooManyRequests && !c.world.wellBehaved {
			return // its earlier connections count until their ends are reported
		}
		if store.clientState(c) == "active" && store.changes[c.id] == conn.changes && c.enrolled && status/100 == 4 && !c.attemptMayBeOver(conn) {
			c.world.e.Violate(propAdmission, "%v is active and refused with %d", c, status)
		}
		if !c.enrolled && status/100 == 4 && len(c.conns) == 1 {
			c.startOver()
		}
		return
	}
	if c.world.wellBehaved {
		c.recover(conn)
	}
}

// attemptMayBeOver says that conn was dialed for a pairing attempt which the relay may have forgotten.
func (c *client) attemptMayBeOver(conn *connection) bool {
	w := c.world
	return conn.pairing && (len(w.clockSets) > 0 || time.Since(c.attempted) >= w.limits.PairingTTL)
}

// startOver abandons a failed pairing attempt, and takes a new id and token.
func (c *client) startOver() {
	for _, x := range c.exchanges {
		x.over = true
	}
	c.exchanges = nil
	c.address = ""
	c.id = c.world.newID(c.world.e.Now())
	c.token = c.world.newToken()
}

func (c *client) ended(conn *connection) {
	c.conns = slices.DeleteFunc(c.conns, func(x *connection) bool { return x == conn })
}

func (c *client) send(conn *connection, f peer.Frame) {
	switch f.Type {
	case peer.Message:
		conn.sent[identity(f)] = cmp.Or(conn.sent[identity(f)], c.world.e.Step)
		x := c.world.exchanges[f.RequestID]
		if f.Kind == peer.Request {
			x.requested = c.world.e.Step
		}
		if !slices.Contains(x.sentOn[f.Kind], conn) {
			x.sentOn[f.Kind] = append(x.sentOn[f.Kind], conn)
		}
	case peer.Resume:
		conn.resumed[f.RequestID] = cmp.Or(conn.resumed[f.RequestID], c.world.e.Step)
	}
	conn.sock.Send(f.Encode(), true)
}

// recover continues the client's exchanges on a new connection, as the specification's section
// "Reconnection and recovery" prescribes.
func (c *client) recover(conn *connection) {
	if !c.enrolled && len(c.exchanges) == 0 {
		x := c.world.newExchange(c, c.id)
		x.pairing = true
		c.exchanges = append(c.exchanges, x)
	}
	for _, x := range c.exchanges {
		if !x.finished() && (x.pairing || !conn.pairing) {
			c.proceed(conn, x)
		}
	}
}

// proceed sends the frames that come next in x, given what the client has received so far.
func (c *client) proceed(conn *connection, x *peerExchange) {
	switch {
	case x.completionOnly:
		c.send(conn, x.frame(peer.Message, peer.Completion))
	case !x.acked && x.response == nil:
		c.send(conn, x.frame(peer.Message, peer.Request))
	case x.response != nil:
		c.send(conn, x.frame(peer.Ack, peer.Response))
		c.send(conn, x.frame(peer.Message, peer.Completion))
	case x.abort:
		c.send(conn, x.frame(peer.Message, peer.Completion))
	default:
		c.send(conn, x.frame(peer.Resume, ""))
	}
}

// open returns the client's open connections.
func (c *client) open() []*connection {
	var all []*connection
	for _, conn := range c.conns {
		if conn.sock.Open() && conn.sock.Attached() {
			all = append(all, conn)
		}
	}
	return all
}

// acts offers the engine the client's possible next actions, each with a weight.
func (c *client) acts(add func(int, func())) {
	w := c.world
	open := c.open()
	if len(c.conns) == 0 {
		add(4, c.dial)
		return
	}
	if len(open) == 0 {
		return
	}
	if len(c.conns) < 3 {
		add(w.e.Plan.Churn, c.dial)
	}
	pick := func() *connection { return open[w.e.Rand.IntN(len(open))] }
	add(w.e.Plan.Churn, func() { pick().sock.HangUp() })
	add(w.e.Plan.Churn, func() { pick().sock.Lose() })
	if !slices.ContainsFunc(open, func(conn *connection) bool { return conn.sock.Queued() < 4 }) {
		return
	}
	if !c.enrolled && len(c.exchanges) == 0 {
		add(6, func() { c.recover(pick()) })
	}
	if c.enrolled && len(w.order) < w.plan.exchanges {
		add(4, func() {
			conn := pick()
			if conn.pairing {
				conn.sock.HangUp()
				return
			}
			x := w.newExchange(c, w.newID(w.e.Now()))
			c.exchanges = append(c.exchanges, x)
			c.send(conn, x.frame(peer.Message, peer.Request))
		})
	}
	if len(c.exchanges) > 0 {
		add(4, func() {
			conn := pick()
			x := c.exchanges[w.e.Rand.IntN(len(c.exchanges))]
			if !x.finished() && (x.pairing || !conn.pairing) {
				c.proceed(conn, x)
			}
		})
		add(w.plan.odd, func() {
			if conn := pick(); !conn.pairing || w.e.Chance(50) {
				c.misbehave(conn)
			}
		})
	}
}

// misbehave sends something that is late, early, repeated or wrong.
func (c *client) misbehave(conn *connection) {
	w := c.world
	x := c.exchanges[w.e.Rand.IntN(len(c.exchanges))]
	switch w.e.Rand.IntN(10) {
	case 0, 1:
		c.send(conn, x.frame(peer.Message, peer.Request))
	case 2:
		c.send(conn, x.frame(peer.Message, peer.Completion))
	case 3:
		if x.response != nil {
			c.send(conn, x.frame(peer.Ack, peer.Response))
		}
	case 4:
		c.send(conn, x.frame(peer.Resume, ""))
	case 5: // a completion without its request, which comes later
		if c.enrolled {
			ahead := time.Duration(w.e.Rand.IntN(3)) * 8 * time.Minute
			y := w.newExchange(c, w.newID(w.e.Now().Add(ahead)))
			y.completionOnly = true
			c.exchanges = append(c.exchanges, y)
			c.send(conn, y.frame(peer.Message, peer.Completion))
		}
	case 6: // an id that is too old
		if c.enrolled {
			y := w.newExchange(c, w.newID(w.e.Now().Add(-25*time.Hour)))
			y.over = true
			y.completionOnly = true
			c.send(conn, y.frame(peer.Message, peer.Request))
		}
	case 7: // somebody else's exchange
		y := w.order[w.e.Rand.IntN(len(w.order))]
		// Where the clock goes back by days, the id may be free again when the frame is handled.
		mayBeFree := w.e.Plan.Long && w.e.Plan.Jumps && y.client != c
		if y.client.device == c.device && w.store.exchanges[y.id] != nil && !mayBeFree {
			f := y.frame(peer.Message, peer.Request)
			f.ClientID = c.id
			conn.sock.Send(f.Encode(), true)
		}
	case 8:
		conn.sock.Send([]byte(`{"type":"message","client_id":"`+c.id+`"}`), true)
	case 9:
		conn.sock.Send([]byte{1, 2, 3}, false)
	}
}

// handleFrame checks a frame from the relay and reacts to it.
func (c *client) handleFrame(conn *connection, f peer.Frame) {
	w := c.world
	if f.ClientID != "" && f.ClientID != c.id {
		w.e.Violate(propOthers, "%v is sent %s", c, f)
		return
	}
	x := w.exchanges[f.RequestID]
	if x == nil || x.clientID != c.id {
		if f.Type != peer.Error && !(f.Type == peer.Inactive || f.Type == peer.Ack) {
			w.e.Violate(propOthers, "%v is sent %s", c, f)
		}
		return
	}
	switch f.Type {
	case peer.Ack:
		c.handleAck(conn, x, f)
	case peer.Receipt:
		x.acked = true
	case peer.Inactive:
		if f.Kind == "" {
			x.over = true
		}
	case peer.Error:
		if !f.Retryable {
			x.over = true
		}
	case peer.Message:
		if x.response != nil && !bytes.Equal(x.response, f.Payload) {
			w.e.Violate(propFirst, "two responses to %v: %s, then %s", x, x.response, f.Payload)
		}
		if !x.wasSent(peer.Response, f.Payload) {
			w.e.Violate(propFrames, "%v: nobody has sent %s", x, f.Payload)
		}
		x.acked = true
		x.response = f.Payload
		if w.wellBehaved || w.e.Chance(700) {
			c.proceed(conn, x)
		}
	case peer.State:
		x.acked = true
		if f.Completion != "absent" {
			x.completed = true
		}
		if f.Exchange == "expired" {
			x.over = true
		}
	}
}

func (c *client) handleAck(conn *connection, x *peerExchange, f peer.Frame) {
	if f.Kind == peer.Completion {
		x.completed = true
		return
	}
	first := !x.acked
	x.acked = true
	if first && x.abort && (c.world.wellBehaved || c.world.e.Chance(500)) {
		c.proceed(conn, x)
	}
}
