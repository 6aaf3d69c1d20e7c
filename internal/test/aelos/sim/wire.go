package sim

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"blindpost/internal/test/engine"
	wire "blindpost/shared/client/aelos"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/gateway"
)

// Posted checks each frame that handler t sends to a peer. taken says that the gateway accepted it. In
// this file a tag is the id of a viewer's connection, and a seat is one of a boat's viewer slots.
func (w *world) Posted(t *engine.Task, socket *engine.Socket, m gateway.Message, taken bool) {
	if socket == nil {
		w.e.Violate(propFrames, "%v posts to a connection that was never there", t)
		return
	}
	if !taken {
		return
	}
	conn := connectionOf(socket)
	conn.posts++
	if !m.Text {
		w.postedPayload(t, conn, m.Data)
		return
	}
	c, err := parseControl(m.Data)
	if err != nil {
		w.e.Violate(propFrames, "%v posts %s to %v: %v", t, m.Data, conn, err)
		return
	}
	switch c := c.(type) {
	case wire.Welcome:
		conn.statuses = nil // all starts over for a viewer that is welcomed twice
		if !conn.welcomePosted {
			conn.welcomePosted = true
			conn.admitted = w.e.Step
		}
		return
	case wire.Error:
		w.checkError(t, conn, c)
		return
	}
	if !conn.welcomePosted {
		w.e.Violate(propFrames, "%v posts %s to %v before welcome", t, m.Data, conn)
	}
	switch c := c.(type) {
	case wire.Viewers:
		w.postedViewers(t, conn, c)
	case wire.BoatStatus:
		w.postedStatus(t, conn, c)
	case wire.Hs1:
		w.postedToBoat(t, conn, c.VS, c.E)
	case wire.Hs2:
		if c.S != "s" {
			w.e.Violate(propFrames, "%v posts %s to %v", t, m.Data, conn)
		}
		w.postedToViewer(t, conn, c.VS, c.E)
	case wire.Result:
		conn.answers["result"]++
		if !conn.peer.viewer || (c.StatusCode != 429 && c.StatusCode != 503) {
			w.e.Violate(propFrames, "%v posts %s to %v", t, m.Data, conn)
		}
	case wire.Pong:
	case wire.Ping:
		conn.pingStep = w.e.Step
	default:
		w.e.Violate(propFrames, "%v posts %s to %v", t, m.Data, conn)
	}
}

var controls engine.Memo[wire.Control]

func parseControl(data []byte) (wire.Control, error) {
	return controls.Of(data, func() (wire.Control, error) { return wire.ParseControl(data) })
}

// mayRepeat reports whether a slow or failed handler may have caused late or duplicate notifications.
func (w *world) mayRepeat() bool { return w.slow || w.e.Troubled(slowHandlerTime) }

// postedViewers checks that a viewers frame is consistent with earlier ones, and names only the
// boat's own viewers.
func (w *world) postedViewers(t *engine.Task, conn *connection, c wire.Viewers) {
	if conn.peer.viewer {
		w.e.Violate(propOthers, "%v tells %v about viewers", t, conn)
		return
	}
	conn.posted.apply(c)
	// A delayed handler may post an old list after a newer one. The relay then sends the current
	// list again, which finish.go checks.
	if len(conn.posted.tags) != c.Count && !w.mayRepeat() {
		w.e.Violate(propViewerList, "%v tells %v a count of %d, and its deltas come to %v", t, conn, c.Count, conn.posted.tags)
	}
	if c.Count > w.plan.seats {
		w.e.Violate(propViewers, "%v tells %v a count of %d", t, conn, c.Count)
	}
	for _, tag := range c.Detach {
		conn.forgets[tag] = w.e.Step
	}
	for _, tag := range c.Attach {
		v := w.connection(w.store.connOf[tag])
		if v == nil || v.peer.boat != conn.peer.boat {
			w.e.Violate(propOthers, "%v tells %v about the tag %s, which is of %v", t, conn, tag, v)
			continue
		}
		if !v.welcomePosted {
			w.e.Violate(propFrames, "%v tells %v about %v, which was not welcomed", t, conn, v)
		}
	}
}

// postedStatus checks that a viewer does not get the same status twice, unless a handler was slow.
func (w *world) postedStatus(t *engine.Task, conn *connection, c wire.BoatStatus) {
	if !conn.peer.viewer {
		w.e.Violate(propOthers, "%v tells %v that a boat is there", t, conn)
		return
	}
	if n := len(conn.statuses); n > 0 && conn.statuses[n-1] == c.Online && !w.mayRepeat() {
		w.e.Violate(propStatus, "%v tells %v twice that the boat is there: %t", t, conn, c.Online)
	}
	conn.statuses = append(conn.statuses, c.Online)
	conn.toldAt = w.e.Step
}

// postedPayload checks a binary frame. Its header is a type byte, a tag of 4 bytes if it goes to a
// boat, and a counter of 8 bytes. The types are 1 snapshot, 2 command, 3 outcome and 4 identify.
func (w *world) postedPayload(t *engine.Task, conn *connection, b []byte) {
	if !conn.welcomePosted {
		w.e.Violate(propFrames, "%v posts a payload to %v before welcome", t, conn)
	}
	head := 9
	if !conn.peer.viewer {
		head = 13
	}
	if len(b) < head {
		w.e.Violate(propFrames, "%v posts %d bytes to %v", t, len(b), conn)
		return
	}
	kind := b[0]
	text := string(b[head:])
	if n := binary.BigEndian.Uint64(b[head-8:]); n != counterOf(kind) {
		w.e.Violate(propFrames, "%v posts a payload of type %d to %v, with the counter %x", t, kind, conn, n)
	}
	switch {
	case conn.peer.viewer && (kind == 1 || kind == 3):
		w.postedToViewer(t, conn, "", text)
	case !conn.peer.viewer && (kind == 2 || kind == 4):
		if from, _, _, ok := w.readMark(text); ok && ((kind == 2 && !from.peer.ctl) || from.peer.proto < 2) {
			w.e.Violate(propRole, "%v: %v, which may not, sends a payload of type %d to %v", t, from, kind, conn)
		}
		if conn.peer.proto < 2 {
			w.e.Violate(propRole, "%v: %v speaks version 1 and gets a command", t, conn)
		}
		w.postedToBoat(t, conn, hex.EncodeToString(b[1:5]), text)
	default:
		w.e.Violate(propFrames, "%v posts a payload of type %d to %v", t, kind, conn)
	}
}

// postedToBoat checks a frame that is forwarded from a viewer to a boat.
func (w *world) postedToBoat(t *engine.Task, conn *connection, tag, text string) {
	from, seq, _, ok := w.readMark(text)
	switch {
	case conn.peer.viewer || !ok:
		w.e.Violate(propFrames, "%v posts %q to %v", t, text, conn)
		return
	case from.peer.boat != conn.peer.boat || !from.peer.viewer:
		w.e.Violate(propOthers, "%v posts something of %v to %v", t, from, conn)
	case w.store.tagOf[from.sock.ID] != tag:
		w.e.Violate(propSender, "%v posts something of %v with the tag %s, it has %s", t, from, tag, w.store.tagOf[from.sock.ID])
	case !conn.posted.tags[tag] && !w.detachedDuring(t, conn, tag) && !w.mayRepeat():
		w.e.Violate(propViewerList, "%v: %v hears from %s, and does not know it", t, conn, tag)
	}
	w.checkOrder(t, conn, from, seq, text)
}

// detachedDuring reports whether the boat was told to detach tag after t had begun to forward a frame from that
// viewer. The two handlers post in any order, which is harmless: the boat drops frames from an unknown tag.
func (w *world) detachedDuring(t *engine.Task, conn *connection, tag string) bool {
	step, forgotten := conn.forgets[tag]
	return forgotten && t.Start <= step
}

// postedToViewer checks a frame that is forwarded from a boat to a viewer.
func (w *world) postedToViewer(t *engine.Task, conn *connection, vs, text string) {
	from, seq, to, ok := w.readMark(text)
	own := w.store.tagOf[conn.sock.ID]
	switch {
	case !conn.peer.viewer || !ok:
		w.e.Violate(propFrames, "%v posts %q to %v", t, text, conn)
		return
	case from.peer.boat != conn.peer.boat || from.peer.viewer || to != own || (vs != "" && vs != own):
		w.e.Violate(propOthers, "%v posts something of %v for %s to %v, which is %s", t, from, to, conn, own)
	}
	w.checkOrder(t, conn, from, seq, text)
}

// checkOrder checks that between two connections nothing overtakes. Where the front has reordered
// the frames of the sender, the relay keeps the order in which it has got them.
func (w *world) checkOrder(t *engine.Task, conn, from *connection, seq int, text string) {
	last := conn.last[from]
	position := from.handlingOrder(seq)
	overtaken := seq < last
	if from.sock.Overtook() && last != 0 {
		overtaken = position < from.handlingOrder(last)
	}
	if overtaken || (seq == last && w.e.Plan.Mode == engine.OneProcess) {
		w.e.Violate(propOrder, "%v posts number %d of %v to %v after number %d", t, seq, from, conn, last)
	}
	conn.last[from] = seq
	conn.got[text] = true
}

// seatProbesPerMinute is how many times a minute the relay pings a user's viewers to find a stale seat.
const seatProbesPerMinute = 20

// checkStaleSeats checks that a viewer is not refused while a dead connection of its user holds a seat.
func (w *world) checkStaleSeats(t *engine.Task, conn *connection) {
	newcomers := 0
	for _, v := range conn.peer.boat.viewers {
		if v.user == conn.peer.user {
			newcomers += v.dials
		}
	}
	if conn.posts > 1 || w.mayRepeat() || newcomers > seatProbesPerMinute {
		return
	}
	pingStep := t.Start
	if t.Socket == nil { // t is a job; the pings were sent earlier, by the handler of the hello
		pingStep = conn.helloStep
	}
	// Look for a connection of the same user that had ended, with no frame in flight, before the
	// pings.
	for _, v := range w.store.rosterOf(conn.peer.boat).Viewers {
		x := w.connection(v.Conn)
		if x.peer.user == conn.peer.user && x.welcomePosted && x.admitted < pingStep && x.endedAt > 0 && x.endedAt < pingStep && x.lastHandledStep < pingStep && x.sock.Queued() == 0 {
			w.e.Violate(propSeats, "%v refuses %v, and %v has a seat", t, conn, x)
		}
	}
}

// checkError checks that an error was justified at some moment while its handler ran.
func (w *world) checkError(t *engine.Task, conn *connection, c wire.Error) {
	b := conn.peer.boat
	s := &w.store
	conn.answers[c.Code]++
	switch c.Code {
	case "limit":
		if conn.peer.viewer && !s.full(s.rosterOf(b)) && s.wasFull[b] < t.Start && conn.posts == 1 {
			w.e.Violate(propAnswers, "%v tells %v that the boat is full, which has %d viewers", t, conn, len(s.rosterOf(b).Viewers))
		}
		w.checkStaleSeats(t, conn)
	case "boat-offline":
		// A viewer that the gateway wrongly reported as gone has left the roster, so it reaches no
		// boat.
		if away, known := s.wasOffline[b]; !conn.sock.Denied() && s.rosterOf(b).Boat != nil && known && away < t.Start {
			w.e.Violate(propAnswers, "%v tells %v that the boat is not there, which is", t, conn)
		}
	case "proto":
		late := (!conn.welcomePosted || t.Start <= conn.admitted) && (conn.clockSet || w.e.Now().Sub(conn.dialed) >= aelos.DefaultLimits().HelloTimeout)
		// The gateway may reorder or drop the hello of a peer that sends on without waiting for
		// welcome.
		early := !conn.welcomePosted && (conn.sock.Overtook() || conn.refused) && t.What == "frame" && !bytes.Contains(t.Data, []byte(`"hello"`))
		if !conn.misbehaved && !late && !early {
			w.e.Violate(propAnswers, "%v finds fault with what %v has sent", t, conn)
		}
	case "auth":
		if w.e.Now().Before(conn.expires) && !w.e.SetSince(t.Start) {
			w.e.Violate(propAnswers, "%v refuses the good token of %v", t, conn)
		}
	}
}
