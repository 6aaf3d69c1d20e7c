package sim

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"time"

	"blindpost/internal/test/agentknock/internal/android"
	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
)

// fidMark is in all push tokens and must never be seen in a log.
const fidMark = "FID-OF-THE-SIMULATION"

// device is a simulated Agentknock device, modelled on the Android app.
type device struct {
	world   *world
	name    string
	id      string
	token   string
	address string
	conns   []*connection
	newest  *connection // the connection that it last saw admitted
	pushed  int         // step of the last push
	push    bool        // it is registered
	pushBad bool        // the provider has refused its token
	moved   []time.Time // when it has asked for an address
	counted int64       // its connections and push registrations, which share a rate
	calling int         // the number of its HTTP calls in flight
	// wants holds the state that the device has requested for each client, and told the state that
	// the relay last reported, by client id. The device repeats its request while they differ,
	// because an answer can be lost.
	wants map[*client]string
	told  map[string]string
	// onConnect is what it does first on its next connection.
	onConnect func()
}

func newDevice(w *world, n int) *device {
	return &device{
		world: w, name: fmt.Sprintf("device%d", n), id: w.newID(w.e.Now()), token: w.newToken(),
		address: fmt.Sprintf("%032x", w.next()), wants: map[*client]string{}, told: map[string]string{}, pushed: -1,
	}
}

func (d *device) String() string { return d.name }

func (d *device) dial() {
	conn := newConnection(d, nil)
	d.conns = append(d.conns, conn)
	d.counted++
	header := http.Header{"Authorization": {"Bearer " + d.token}}
	conn.sock = d.world.e.Dial(conn, d.name, "/v1/device/"+d.id, header, 1)
}

// connected handles the result of a dial. Like the app, the device then resumes its open exchanges.
func (d *device) connected(conn *connection, accepted bool, status int) {
	if !accepted {
		tooOften := status == http.StatusTooManyRequests && d.counted > d.world.limits.ConnectionsPerMinute
		if status/100 == 4 && !tooOften {
			d.world.e.Violate(propAdmission, "%v is refused with %d", d, status)
		}
		return
	}
	d.newest = conn
	if do := d.onConnect; do != nil {
		d.onConnect = nil
		do()
	}
	if d.world.wellBehaved {
		d.recover()
	}
	for _, x := range d.exchanges() {
		if x.stored && !x.ended {
			d.send(x.frame(peer.Resume, ""))
		}
	}
}

func (d *device) ended(conn *connection) {
	d.conns = slices.DeleteFunc(d.conns, func(x *connection) bool { return x == conn })
	if d.newest == conn {
		d.newest = nil
	}
}

func (d *device) currentConn() *connection {
	if d.newest != nil && d.newest.sock.Open() && d.newest.sock.Attached() {
		return d.newest
	}
	return nil
}

// isConnected reports whether the device reads on any connection.
func (d *device) isConnected() bool {
	return slices.ContainsFunc(d.conns, func(conn *connection) bool { return conn.sock.Open() && conn.sock.Attached() })
}

// send sends a frame on the newest connection. The app may first wait for the answer to an earlier
// one.
func (d *device) send(f peer.Frame) {
	if conn := d.currentConn(); conn != nil {
		d.write(conn, conn.ops.Submit(f))
	}
}

func (d *device) write(conn *connection, frames []peer.Frame) {
	if conn != d.currentConn() {
		return
	}
	for _, f := range frames {
		switch f.Type {
		case peer.Ack:
			conn.confirmed[identity(f)] = true
		case peer.Message:
			conn.confirmed[f.RequestID+"/"+peer.Request] = true
			if x := d.world.exchanges[f.RequestID]; !slices.Contains(x.sentOn[f.Kind], conn) {
				x.sentOn[f.Kind] = append(x.sentOn[f.Kind], conn)
			}
		}
		conn.sock.Send(f.Encode(), true)
	}
}

// exchanges returns the exchanges of the device's clients.
func (d *device) exchanges() []*peerExchange {
	var all []*peerExchange
	for _, x := range d.world.order {
		if x.client.device == d {
			all = append(all, x)
		}
	}
	return all
}

// recover resends everything that the relay has not confirmed.
func (d *device) recover() {
	for _, c := range d.world.clients {
		if c.device != d {
			continue
		}
		if want := d.wants[c]; want != "" && d.told[c.id] != want {
			d.setState(c, want)
		}
	}
	for _, x := range d.exchanges() {
		for _, k := range []string{peer.Request, peer.Completion} {
			if x.owesAck[k] {
				d.acknowledge(x, k)
			}
		}
		if x.received[peer.Request] != nil && !x.answered {
			d.respond(x)
		}
	}
}

func (d *device) acknowledge(x *peerExchange, kind string) {
	x.owesAck[kind] = false
	x.sentAck[kind] = true
	d.send(x.frame(peer.Ack, kind))
}

func (d *device) respond(x *peerExchange) {
	x.responded = true
	d.send(x.frame(peer.Message, peer.Response))
}

func (d *device) setState(c *client, state string) {
	d.wants[c] = state
	d.send(peer.Frame{Type: peer.SetClientState, ClientID: c.id, State: state})
}

// acts offers the engine the device's possible next actions, each with a weight.
func (d *device) acts(add func(int, func())) {
	w := d.world
	conn := d.currentConn()
	if conn == nil {
		if len(d.conns) == 0 || w.e.Plan.Churn > 0 {
			add(3, d.dial)
		}
		return
	}
	add(w.e.Plan.Churn, func() { conn.sock.HangUp() })
	add(w.e.Plan.Churn, func() { conn.sock.Lose() })
	add(w.e.Plan.Churn, d.dial)
	if conn.sock.Queued() > 3 {
		return
	}
	if len(conn.inbox) > 0 {
		add(8, func() { d.processInbox(conn) })
	}
	mine := d.exchanges()
	for _, x := range mine {
		for _, k := range []string{peer.Request, peer.Completion} {
			if x.owesAck[k] {
				add(2, func() { d.acknowledge(x, k) })
			}
		}
		if x.received[peer.Request] != nil && !x.answered {
			add(2, func() { d.respond(x) })
		}
		if x.pairing && x.received[peer.Request] != nil && d.wants[x.client] == "" && x.clientID == x.client.id {
			add(4, func() { d.setState(x.client, "active") })
		}
	}
	if len(mine) > 0 {
		add(w.plan.odd, func() { d.misbehave(mine[w.e.Rand.IntN(len(mine))]) })
	}
	add(w.plan.changing, d.change)
	if w.e.Seed >= engine.Harsh {
		add(4*w.plan.changing, d.flipStateAcrossReconnect)
	}
}

// flipStateAcrossReconnect sets a state, dials again, and sets the other state on the new connection.
func (d *device) flipStateAcrossReconnect() {
	c := d.world.clients[d.world.e.Rand.IntN(len(d.world.clients))]
	first := "active"
	then := "suspended"
	if d.world.store.clientState(c) == then {
		first, then = then, first
	}
	d.setState(c, first)
	d.onConnect = func() { d.setState(c, then) }
	d.dial()
}

// misbehave sends something that is late, early, repeated or wrong.
func (d *device) misbehave(x *peerExchange) {
	switch d.world.e.Rand.IntN(6) {
	case 0:
		if x.received[peer.Request] != nil {
			d.respond(x)
		}
	case 1:
		if x.received[peer.Request] != nil {
			d.send(x.frame(peer.Resume, ""))
		}
	case 2:
		if x.sentAck[peer.Request] {
			d.send(x.frame(peer.Ack, peer.Request))
		}
	case 3:
		if x.sentAck[peer.Completion] {
			d.send(x.frame(peer.Ack, peer.Completion))
		}
	case 4:
		d.setState(x.client, []string{"active", "suspended"}[d.world.e.Rand.IntN(2)])
	case 5:
		if conn := d.currentConn(); conn != nil {
			conn.sock.Send([]byte(`{"type":"receipt"}`), true)
		}
	}
}

// change randomly changes a client's state, or the device's push token, pairing mode or address.
func (d *device) change() {
	w := d.world
	c := w.clients[w.e.Rand.IntN(len(w.clients))]
	switch w.e.Rand.IntN(8) {
	case 0:
		d.setState(c, "revoked")
	case 1, 2:
		d.setState(c, "suspended")
	case 3, 4:
		d.setState(c, "active")
	case 5:
		d.registerPush()
	case 6:
		d.call("pairing", fmt.Sprintf(`{"enabled":%t}`, w.e.Chance(700)))
	case 7:
		// The relay gives a device ten addresses a minute, and some calls are made twice.
		if n := len(d.moved); n >= 5 && time.Since(d.moved[n-5]) < 2*time.Minute {
			return
		}
		d.moved = append(d.moved, time.Now())
		d.address = fmt.Sprintf("%032x", w.next())
		d.call("address", fmt.Sprintf(`{"address_id":%q}`, d.address))
	}
}

// handleFrame handles a frame of the relay.
func (d *device) handleFrame(conn *connection, f peer.Frame) {
	w := d.world
	defer func() { d.write(conn, conn.ops.Receive(f)) }()
	switch f.Type {
	case peer.PushRegistration, peer.CaughtUp:
		return
	case peer.ClientState:
		d.told[f.ClientID] = f.State
		for _, c := range w.clients {
			if c.id == f.ClientID && c.device != d {
				w.e.Violate(propOthers, "%v is sent %s", d, f)
			}
			if c.id == f.ClientID && f.State == "active" {
				c.enrolled = true
			}
		}
		return
	}
	x := w.exchanges[f.RequestID]
	if x == nil || x.client.device != d || x.clientID != f.ClientID {
		if f.Type != peer.Error && f.Type != peer.Inactive {
			w.e.Violate(propOthers, "%v is sent %s", d, f)
		}
		return
	}
	if android.NeedsRequest(f) && !x.stored {
		w.e.Violate(propFrames, "%v stops syncing at %s: it has no such request", d, f)
	}
	x.ended = x.ended || android.EndsExchange(f)
	switch f.Type {
	case peer.Message:
		d.handleMessage(x, f)
	case peer.Ack, peer.Inactive:
		x.answered = true
	}
}

// handleMessage checks and records a request or a completion.
func (d *device) handleMessage(x *peerExchange, f peer.Frame) {
	w := d.world
	if before := x.received[f.Kind]; before != nil && !bytes.Equal(before, f.Payload) {
		w.e.Violate(propFirst, "two %ss of %v: %s, then %s", f.Kind, x, before, f.Payload)
	}
	if !x.wasSent(f.Kind, f.Payload) {
		w.e.Violate(propFrames, "%v: nobody has sent %s", x, f.Payload)
	}
	if f.Kind == peer.Completion && x.received[peer.Request] == nil {
		w.e.Violate(propOrder, "the completion of %v comes before its request", x)
	}
	if has := f.AddressID != ""; has != x.pairing && (has || !x.idMayBeReused()) {
		w.e.Violate(propFrames, "the %s of %v has the address %q", f.Kind, x, f.AddressID)
	}
	if f.Kind == peer.Request && x.idReused && x.received[peer.Request] == nil {
		x.answered = false // what the relay has said about a response was about the earlier exchange
	}
	x.received[f.Kind] = f.Payload
	x.stored = true
	x.owesAck[f.Kind] = true
	if w.wellBehaved || !w.e.Chance(w.plan.lazy) {
		d.acknowledge(x, f.Kind)
	}
	if w.wellBehaved && f.Kind == peer.Request {
		if x.pairing && d.wants[x.client] == "" && x.clientID == x.client.id {
			d.setState(x.client, "active")
		}
		if !x.answered {
			d.respond(x)
		}
	}
}
