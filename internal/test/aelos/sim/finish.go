package sim

import (
	"slices"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	wire "blindpost/shared/client/aelos"
	"blindpost/shared/dialect/aelos"
)

// This file holds the checks at the end of a simulation run, after fault injection has stopped. The
// front is the simulated WebSocket gateway. It "denies" a connection when it wrongly reports it as
// gone. The sweeper is the periodic job that finds connections whose end was never reported. A
// connection is "forgotten" if its record in the table may have expired, and a roster is the stored
// list of a boat's connections.

// Finish lets pending work end, and checks each peer's view against the real state. Then all peers
// reconnect, exchange frames and leave.
func (w *world) Finish() {
	if w.e.Plan.Mode == engine.OneProcess {
		w.rest()
	}
	w.e.Rest(35 * time.Minute) // long enough for a sweep, and for the retry that closes a denied connection
	w.awaitLateSweeper()
	w.checkPeerViews()
	forgotten := false
	for _, socket := range w.e.Sockets() {
		if socket.Attached() && connectionOf(socket).record.Forgotten(w.e, 40*time.Minute) {
			socket.HangUp()
			forgotten = true
		}
	}
	if forgotten {
		w.e.Rest(25 * time.Minute) // the sweeper finds that they are gone
		w.awaitLateSweeper()
	}
	if w.e.Plan.Jumps {
		w.checkHellos() // must come last: it sets the clock back, which delays the sweeper
	}
	w.wellBehaved = true
	// Give every peer a usable connection, in up to three attempts.
	for range 3 {
		for _, p := range w.peers() {
			conn := p.newest()
			if conn != nil && !conn.survivesSessionCheck() {
				conn.sock.HangUp()
			}
			if conn == nil || !conn.survivesSessionCheck() {
				p.dial()
			}
		}
		w.e.Rest(20 * time.Second)
	}
	if w.e.Failed() {
		return
	}
	w.checkPeerViews()
	w.checkSessions()
	w.checkWithoutBoats()
	w.hangUpAll()
	w.e.Pass(25*time.Hour + w.e.Latest().Sub(w.e.Now())) // the tags that a boat may still know are kept for a while
	w.e.Rest(time.Minute)
	for partition := range w.store.boats {
		if left := w.e.PeekAll(partition, ""); len(left) > 0 && !w.e.Failed() {
			w.e.Violate(propEnd, "the roster of %s remains: %s", strings.TrimPrefix(partition, aelos.Partition), left[0].Attrs["r"].Raw())
		}
	}
}

// awaitLateSweeper handles a run in which the clock was set back, which delays the sweeper by the same
// amount. If a roster still lists a closed connection, it closes all connections and waits until the
// clock has caught up and the sweeper has run.
func (w *world) awaitLateSweeper() {
	if w.e.Plan.Mode != engine.Functions || !w.e.SetBack() {
		return
	}
	missed := false
	for _, b := range w.boats {
		r := w.store.rosterOf(b)
		missed = missed || (r.Boat != nil && w.connection(r.Boat.Conn).sock.Closed())
		for _, v := range r.Viewers {
			missed = missed || w.connection(v.Conn).sock.Closed()
		}
	}
	if missed {
		w.hangUpAll()
		w.e.Pass(w.e.Latest().Sub(w.e.Now()))
		w.e.Rest(35 * time.Minute)
	}
}

func (w *world) hangUpAll() {
	for _, socket := range w.e.Sockets() {
		if socket.Attached() {
			socket.HangUp()
		}
	}
	w.e.Rest(25 * time.Minute)
}

// checkHellos checks that a peer that sends no hello is closed in time, however far the clock is set back.
func (w *world) checkHellos() {
	w.plan.late = 1000
	for _, by := range []time.Duration{-time.Second, -time.Minute, -time.Hour} {
		p := w.boats[0].peer
		p.dial()
		conn := p.conns[len(p.conns)-1]
		w.e.Rest(time.Second)
		w.e.SetClock(by)
		w.e.Rest(aelos.DefaultLimits().HelloTimeout + 5*time.Second)
		if conn.sock.Open() && !w.e.Failed() {
			w.e.Violate(propTokens, "%v says nothing, and is still there", conn)
		}
	}
}

// survivesSessionCheck reports whether the connection has said hello, and will outlast the check of the sessions.
// Otherwise its token or its front could legitimately end it during that check.
func (conn *connection) survivesSessionCheck() bool {
	const checkDuration = 5 * time.Minute
	if conn.sock.MayBeStranded() {
		return false // its peer waits in vain, and redials
	}
	return conn.sentHello && !conn.forgotten() && conn.world.e.Now().Add(checkDuration).Before(conn.expires) && !conn.sock.Lapses(checkDuration)
}

// checkPeerViews checks that each boat knows its viewers, that each viewer knows whether its boat
// is online, and that no peer has outlasted its token. It skips a boat if the front has not yet
// noticed the loss of one of its peers. The functions end a connection that they have forgotten
// with its next frame or job.
func (w *world) checkPeerViews() {
	if w.e.Failed() {
		return
	}
	for _, p := range w.peers() {
		for _, conn := range p.conns {
			// A denied connection may stay open, because the front may also deny every attempt to
			// close it.
			if conn.open() && conn.welcomed && !conn.sock.Denied() && !w.e.Now().Before(conn.expires) {
				w.e.Violate(propTokens, "the token of %v has expired at %v", conn, conn.expires)
			}
		}
	}
	for _, b := range w.boats {
		if slices.ContainsFunc(w.e.Sockets(), func(socket *engine.Socket) bool {
			return connectionOf(socket).peer.boat == b && socket.Open() && (!socket.Attached() || connectionOf(socket).forgotten() || socket.MayBeStranded())
		}) {
			continue
		}
		boat := b.currentConn()
		connectedTags := map[string]bool{}
		for _, v := range b.viewers {
			for _, conn := range v.conns {
				if !conn.open() || !conn.welcomed {
					continue
				}
				connectedTags[w.store.tagOf[conn.sock.ID]] = true
				if conn.online != (boat != nil) {
					w.e.Violate(propStatus, "%v has the boat status online=%t, but the boat's connection is %v", conn, conn.online, boat)
				}
				if boat != nil {
					w.checkTakeover(conn, boat)
				}
			}
		}
		if len(connectedTags) > w.plan.seats {
			w.e.Violate(propViewers, "%v has %d viewers", b, len(connectedTags))
		}
		if boat == nil {
			continue
		}
		if boat.viewers.count != len(connectedTags) || len(boat.viewers.tags) != len(connectedTags) {
			w.e.Violate(propViewerList, "%v believes in %d viewers, %v, there are %v", boat, boat.viewers.count, boat.viewers.tags, connectedTags)
		}
		for t := range connectedTags {
			if !boat.viewers.tags[t] {
				w.e.Violate(propViewerList, "%v does not know of %s", boat, t)
			}
		}
	}
}

// checkTakeover checks that a viewer was told "online" after the boat's current connection
// attached, and "offline" just before that, unless it was the viewer's first status.
func (w *world) checkTakeover(conn, boat *connection) {
	n := len(conn.statuses)
	if (n > 1 && conn.statuses[n-2]) || conn.toldAt < w.store.attached[boat.sock.ID] {
		w.e.Violate(propTakeover, "%v does not know that %v is another connection of its boat: %v", conn, boat, conn.statuses)
	}
}

// currentConn is the connection of a boat that was welcomed and not replaced.
func (b *boat) currentConn() *connection {
	var last *connection
	for _, conn := range b.conns {
		if conn.open() && conn.welcomed {
			if last != nil {
				b.world.e.Violate(propViewerList, "%v has two connections: %v and %v", b, last, conn)
			}
			last = conn
		}
	}
	return last
}

// checkSessions has every peer send each frame that its role allows, and checks that all arrive.
func (w *world) checkSessions() {
	for _, b := range w.boats {
		boat := b.currentConn()
		if boat == nil {
			w.e.Violate(propSessions, "%v could not come back", b)
			continue
		}
		if n := len(boat.viewers.tags); n != min(len(b.viewers), w.plan.seats) {
			w.e.Violate(propSessions, "%v has %d viewers of %d", boat, n, len(b.viewers))
		}
		sent := map[*connection][]string{}
		refused := map[*connection]int{} // each viewer's earlier refusals
		send := func(to, from *connection, data func(mark string) []byte, text bool, name string) {
			m := from.mark(name)
			from.sock.Send(data(m), text)
			sent[to] = append(sent[to], m)
		}
		for _, v := range b.viewers {
			conn := v.newest()
			if conn == nil || !conn.welcomed {
				continue
			}
			tag := w.store.tagOf[conn.sock.ID]
			raw, err := wire.ParseTag(tag)
			if err != nil {
				w.e.Violate(propTags, "%v has the tag %q", conn, tag)
				continue
			}
			send(boat, conn, func(m string) []byte { return marshal(map[string]any{"t": "hs1", "vs": "", "e": m}) }, true, "boat")
			if v.proto == 2 && b.proto == 2 { // any viewer may send identify
				send(boat, conn, func(m string) []byte { return payload(4, nil, m) }, false, "boat")
			}
			switch {
			case v.ctl && v.proto == 2 && b.proto == 2:
				send(boat, conn, func(m string) []byte { return payload(2, nil, m) }, false, "boat")
				send(conn, boat, func(m string) []byte { return payload(3, raw[:], m) }, false, tag)
			case v.proto == 2:
				conn.sock.Send(payload(2, nil, conn.mark("boat")), false)
				refused[conn] = conn.answers["result"]
			}
			send(conn, boat, func(m string) []byte { return payload(1, raw[:], m) }, false, tag)
			send(conn, boat, func(m string) []byte { return marshal(map[string]any{"t": "hs2", "vs": tag, "e": m, "s": "s"}) }, true, tag)
		}
		w.e.Rest(10 * time.Second)
		for to, marks := range sent {
			for _, m := range marks {
				if !to.got[m] && !w.e.Failed() {
					w.e.Violate(propSessions, "%v was not sent %q", to, m)
				}
			}
		}
		for conn, before := range refused {
			if conn.answers["result"] != before+1 {
				w.e.Violate(propAnswers, "%v may not command, and is not told so", conn)
			}
		}
	}
}

// checkWithoutBoats checks that a handshake or a command to an offline boat is refused.
func (w *world) checkWithoutBoats() {
	if w.e.Failed() {
		return
	}
	for _, b := range w.boats {
		if conn := b.newest(); conn != nil {
			conn.sock.HangUp()
		}
	}
	w.e.Rest(20 * time.Second)
	w.checkPeerViews()
	type count struct{ offline, result int }
	before := map[*connection]count{}
	for _, b := range w.boats {
		for _, v := range b.viewers {
			if conn := v.newest(); conn != nil && conn.welcomed {
				before[conn] = count{conn.answers["boat-offline"], conn.answers["result"]}
				conn.handshake()
				if v.proto == 2 {
					conn.sock.Send(payload(2, nil, conn.mark("boat")), false)
				}
			}
		}
	}
	w.e.Rest(10 * time.Second)
	for conn, n := range before {
		if w.e.Failed() {
			return
		}
		if conn.answers["boat-offline"] != n.offline+1 || (conn.peer.proto == 2 && conn.answers["result"] != n.result+1) {
			w.e.Violate(propAnswers, "%v is not told that its boat is not there", conn)
		}
	}
}
