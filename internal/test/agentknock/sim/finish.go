package sim

import (
	"slices"
	"time"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// sweeperWait is long enough for the sweeper, the periodic job that finds connections whose end was
// never reported, to visit each device that is recorded as connected.
const sweeperWait = 45 * time.Minute

// Finish lets pending work end, reconnects all peers, and runs the final checks.
func (w *world) Finish() {
	for _, d := range w.devices {
		for _, conn := range d.conns {
			d.processInbox(conn)
		}
	}
	w.e.Rest(sweeperWait)
	for range w.devices { // meanwhile the gateway may have closed a connection that reached its maximum age
		if !w.e.Failed() && slices.ContainsFunc(w.devices, w.awaitsSweeper) {
			w.e.Rest(sweeperWait)
		}
	}
	if w.e.Failed() {
		return
	}
	w.checkReplacedClosed()
	w.checkNoStalledWindow()
	w.checkSleeping()
	for _, socket := range w.e.Sockets() {
		if socket.Attached() && w.e.Chance(700) {
			socket.HangUp()
		}
	}
	for _, d := range w.devices {
		d.dial()
	}
	w.e.Rest(time.Minute)
	w.wellBehaved = true
	for _, d := range w.devices {
		d.call("pairing", `{"enabled":true}`)
	}
	// Let the peers finish their exchanges. Each round outlasts the window of the per-minute limits.
	for range 8 {
		w.reconnectAll()
		w.e.Rest(70 * time.Second)
		if w.e.Failed() {
			return
		}
	}
	w.checkConnections()
	w.checkStatesReported()
	w.checkExchanges()
	if w.e.Plan.Jumps {
		w.checkWakes()
	}
	if !w.e.Failed() {
		w.checkLimits()
	}
	if w.e.Plan.Long && !w.e.Failed() {
		w.checkNothingLeft()
	}
}

// awaitsSweeper reports whether d is still recorded on a closed connection whose record may have
// expired in a clock jump. The disconnect handler then found no record, so only the sweeper can clean
// up.
func (w *world) awaitsSweeper(d *device) bool {
	it, _ := w.e.Peek(memberKey(d))
	socket := w.e.Socket(gateway.Conn(it.Attrs["conn"].Str()))
	return socket != nil && socket.Closed() && connectionOf(socket).record.Forgotten(w.e, 0)
}

// reconnectAll reconnects the offline peers, and makes all peers continue their exchanges.
func (w *world) reconnectAll() {
	for _, socket := range w.e.Sockets() {
		if socket.Attached() && connectionOf(socket).record.Forgotten(w.e, 2*time.Minute) {
			socket.HangUp() // the functions would close it with its next frame
		}
	}
	for _, d := range w.devices {
		// An operation or its answer may have been lost, and the app repeats it only on a new connection.
		if conn := d.currentConn(); conn == nil || (!conn.ops.Pipelined && !conn.ops.Idle()) {
			d.dial()
		} else {
			d.recover()
		}
	}
	for _, c := range w.clients {
		open := c.open()
		if c.enrolled {
			for _, conn := range open {
				if conn.pairing {
					conn.sock.HangUp()
				}
			}
			open = c.open()
		}
		if len(open) > 0 {
			c.recover(open[0])
		} else if w.mayConnect(c) {
			c.dial()
		}
	}
}

func (w *world) mayConnect(c *client) bool {
	state := w.store.clientState(c)
	return state == "" || state == "active" || state == "pending"
}

// checkSleeping checks that an offline device has had a push since each waiting message was accepted.
func (w *world) checkSleeping() {
	for _, d := range w.devices {
		if d.isConnected() || !d.push {
			continue
		}
		it, _ := w.e.Peek(memberKey(d))
		if it.Attrs["tok"].Str() == "" {
			continue // the push provider has rejected the device's token
		}
		// Only the sweeper finds an end that was not reported, or whose report found no record
		// after a jump of the clock. A clock that is set back makes the sweeper late.
		if socket := w.e.Socket(gateway.Conn(it.Attrs["conn"].Str())); socket != nil && w.e.SetBack() && (socket.Unreported() || w.e.Leapt(engine.RecordTTL)) {
			continue
		}
		for _, x := range w.waiting(d) {
			if w.e.Excused() {
				return
			}
			for _, kind := range []string{peer.Request, peer.Completion} {
				if x.waits(kind, w.e.Now()) && d.pushed < x.since[kind] {
					w.e.Violate(propWake, "%v sleeps since step %d, and the %s of %v waits since step %d", d, d.pushed, kind, x, x.since[kind])
				}
			}
		}
	}
}

// checkWakes checks that an offline device is woken in time, however far the clock is set back. It
// covers a wake that is still delayed, and a previous wake that now seems to lie in the future.
func (w *world) checkWakes() {
	w.limitOpen(64)
	w.wellBehaved = false
	for _, by := range []time.Duration{-time.Second, -time.Minute, -time.Hour} {
		for _, socket := range w.e.Sockets() {
			if connectionOf(socket).client == nil && socket.Attached() {
				socket.HangUp()
			}
		}
		w.e.Rest(2 * time.Minute)
		w.askAll()
		w.askAll()
		w.e.SetClock(by)
		w.e.Rest(40 * time.Second)
		w.checkSleeping()
		w.e.SetClock(by)
		w.askAll()
		w.e.Rest(40 * time.Second)
		w.checkSleeping()
	}
}

// askAll sends one more request from each client that has an authenticated connection.
func (w *world) askAll() {
	for _, c := range w.clients {
		for _, conn := range c.open() {
			if !conn.pairing && !w.e.Failed() {
				x := w.newExchange(c, w.newID(w.e.Now()))
				c.send(conn, x.frame(peer.Message, peer.Request))
				break
			}
		}
	}
	w.e.Rest(time.Second)
}

// waiting are the exchanges in which something waits for a device.
func (w *world) waiting(d *device) []*storedExchange {
	var all []*storedExchange
	for _, x := range w.order {
		s := w.store.exchanges[x.id]
		if s == nil || x.client.device != d || w.store.states[s.client] == "revoked" {
			continue
		}
		if s.waits(peer.Request, w.e.Now()) || s.waits(peer.Completion, w.e.Now()) {
			all = append(all, s)
		}
	}
	return all
}

// checkReplacedClosed checks that a device's only open connection is the one that the relay has recorded. If
// the first attempt to close a replaced connection fails, the relay must close it later, even if it is idle.
func (w *world) checkReplacedClosed() {
	for _, socket := range w.e.Sockets() {
		conn := connectionOf(socket)
		if (conn.clockSet && conn.record.Forgotten(w.e, 0)) || socket.MayBeStranded() {
			continue // with no record or job left, the relay closes it only at its next frame
		}
		if it, _ := w.e.Peek(memberKey(conn.device)); conn.client == nil && !conn.clockSetInUpgrade && socket.Open() && socket.Attached() && string(socket.ID) != it.Attrs["conn"].Str() {
			w.e.Violate(propNewest, "%v is open, and the relay speaks to %q", socket, it.Attrs["conn"].Str())
		}
	}
}

// checkConnections checks that the relay has recorded each device's newest connection.
func (w *world) checkConnections() {
	for _, d := range w.devices {
		it, _ := w.e.Peek(memberKey(d))
		if conn := d.currentConn(); conn == nil || string(conn.sock.ID) != it.Attrs["conn"].Str() {
			w.e.Violate(propNewest, "the relay does not speak to %v, but to %q", d, it.Attrs["conn"].Str())
		}
	}
}

func memberKey(d *device) table.Key {
	return table.Key{Partition: "g/agentknock/" + d.id, Sort: memberSort}
}

// checkStatesReported checks that a device has been told of each state of a client that it has asked for.
func (w *world) checkStatesReported() {
	for _, c := range w.clients {
		d := c.device
		if want := d.wants[c]; want != "" && w.store.clientState(c) == want && d.told[c.id] != want && !w.e.Failed() {
			w.e.Violate(propStates, "%v has made %v %s, and was last told that it is %q", d, c, want, d.told[c.id])
		}
	}
}

// checkExchanges checks that every acknowledged message has arrived, unless a documented rule has
// dropped it, and that every exchange that could finish has finished.
func (w *world) checkExchanges() {
	for _, x := range w.order {
		s := w.store.exchanges[x.id]
		state := w.store.states[x.clientID]
		if s == nil || s.client != x.clientID {
			if x.acked && !x.completionOnly {
				w.e.Violate(propLost, "%v was acked and is not stored", x)
			}
			continue
		}
		gone := state == "revoked" || s.phase == expired || s.phase == 0 || s.lapsed || !w.e.Now().Before(s.deadline)
		if s.stateOf[peer.Request] != absent && x.received[peer.Request] == nil && !gone {
			w.e.Violate(propLost, "the request of %v has not reached %v: %v", x, x.client.device, s)
		}
		if gone || x.clientID != x.client.id || !w.mayConnect(x.client) || x.over || x.completionOnly {
			continue
		}
		if !x.completed {
			w.e.Violate(propLost, "the client of %v waits for ever: %+v, stored: %v", x, x, s)
		}
		if s.live() && !x.idMayBeReused() {
			w.e.Violate(propLost, "%v is still open: %+v, stored: %v", x, x, s)
		}
		if s.stateOf[peer.Response] == delivered && x.response == nil {
			w.e.Violate(propLost, "%v: the response counts as delivered and is not", x)
		}
	}
}

// limitOpen sets how many exchanges a client may have open, and lifts the other limits.
func (w *world) limitOpen(n int64) {
	l := w.limits
	l.ClientOpenExchanges = n
	l.DeviceOpenExchanges = 256
	l.ClientExchangesPerMinute = 0
	l.DeviceExchangesPerMinute = 0
	l.ClientStoredBytes = 8 << 20
	l.DeviceStoredBytes = 32 << 20
	for _, d := range w.dialects {
		d.SetLimits(l)
	}
}

// checkLimits checks that a client can open exactly as many exchanges as its limit leaves room for.
func (w *world) checkLimits() {
	w.limitOpen(3)
	w.wellBehaved = false
	for _, c := range w.clients {
		// A connection for pairing carries that one exchange, also after its client is active.
		open := slices.DeleteFunc(c.open(), func(conn *connection) bool { return conn.pairing })
		if w.store.clientState(c) != "active" || len(open) == 0 || !c.enrolled {
			continue
		}
		have := 0
		lapsed := false
		for _, x := range w.store.exchanges {
			if x.client != c.id {
				continue
			}
			lapsed = lapsed || (x.live() && x.lapsed)
			if x.lasts(w.e.Now()) {
				have++
			}
		}
		if lapsed {
			continue // after a clock jump, the relay may or may not count expired exchanges
		}
		before := len(w.order)
		for range 4 {
			x := w.newExchange(c, w.newID(w.e.Now()))
			x.abort = false
			c.send(open[0], x.frame(peer.Message, peer.Request))
			w.e.Rest(time.Second)
		}
		acked := 0
		for _, x := range w.order[before:] {
			if x.acked {
				acked++
			}
		}
		if acked != max(0, 3-have) && !w.e.Failed() {
			w.e.Violate(propCounters, "%v has %d exchanges open, may have 3, and could open %d more", c, have, acked)
		}
	}
}

// checkNothingLeft checks that days later nothing is stored of any exchange.
func (w *world) checkNothingLeft() {
	for _, socket := range w.e.Sockets() {
		if socket.Attached() {
			socket.HangUp()
		}
	}
	w.e.Rest(time.Minute)
	w.e.Pass(4*24*time.Hour + w.e.Latest().Sub(w.e.Now()))
	w.e.Rest(time.Minute)
	for _, d := range w.devices {
		for _, prefix := range []string{exchangeSort, openSort, payloadSort} {
			if left := w.e.PeekAll(w.store.partitionOf(d), prefix); len(left) > 0 && !w.e.Failed() {
				w.e.Violate(propEnd, "%v: %d items of %q are left", d, len(left), prefix)
			}
		}
	}
}
