package sim

import (
	"bytes"
	"slices"
	"time"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// Posted checks each frame that handler t sends to a peer. taken says that the front, the simulated
// WebSocket gateway, accepted the frame.
func (w *world) Posted(t *engine.Task, socket *engine.Socket, m gateway.Message, taken bool) {
	if socket == nil {
		w.e.Violate(propFrames, "%v posts to a connection that was never there", t)
		return
	}
	if !m.Text {
		w.e.Violate(propFrames, "%v posts a binary message", t)
		return
	}
	conn := connectionOf(socket)
	f, err := w.decode(conn, m.Data)
	if err != nil {
		w.e.Violate(propFrames, "%v posts %s to %v: %v", t, m.Data, socket, err)
		return
	}
	if !taken {
		if f.Type == peer.Ack {
			conn.refused[identity(f)] = true
		}
		return
	}
	if conn.client == nil {
		// The relay counts from when it noted the frame, and its handler may be slow to post it.
		conn.postedAt = append(conn.postedAt, t.Begun)
		w.postedToDevice(t, conn, f)
	} else {
		w.postedToClient(t, conn, f)
	}
	if f.Type == peer.Message {
		conn.posted[identity(f)] = true
	}
}

// decode decodes a frame to a peer. It caches the result, because most frames are decoded several
// times.
func (w *world) decode(conn *connection, data []byte) (peer.Frame, error) {
	role := peer.ClientRole
	if conn.client == nil {
		role = peer.DeviceRole
	}
	if f, known := w.decoded[role][string(data)]; known {
		return f, nil
	}
	f, err := peer.Decode(data, role)
	if err == nil {
		w.decoded[role][string(data)] = f
	}
	return f, err
}

// postedToClient checks a frame against the stored exchange: an ack requires a stored message, and a
// receipt requires a delivered one and must follow the ack.
func (w *world) postedToClient(t *engine.Task, conn *connection, f peer.Frame) {
	w.checkRevoked(t, conn, f)
	x := w.store.exchanges[f.RequestID]
	switch f.Type {
	case peer.Ack:
		if f.Kind == peer.Request && (x == nil || x.client != f.ClientID || x.phase == 0) {
			w.e.Violate(propStored, "%v acks a request of %v that is not stored: %s", t, conn.client, f)
		}
		if f.Kind == peer.Completion && x != nil && x.client == f.ClientID && x.phase == open && x.lasts(w.e.Now()) &&
			w.store.states[x.client] != "revoked" {
			w.e.Violate(propStored, "%v acks a completion of an exchange that is open: %v", t, x)
		}
		conn.acked[identity(f)] = true
	case peer.Receipt:
		if x == nil || x.client != f.ClientID || x.stateOf[f.Kind] != delivered {
			w.e.Violate(propStates, "%v posts a receipt of what was not delivered: %s of %v", t, f, x)
		}
		// If a message was sent on several connections, the ack may have gone to another one.
		once := len(w.exchanges[f.RequestID].sentOn[f.Kind]) == 1
		// A front that wrongly reported the connection as gone may have refused the ack and still
		// accept the receipt. The relay cannot know that, and closes the connection a moment later.
		if id := identity(f); once && conn.sent[id] > 0 && !conn.acked[id] && !conn.refused[id] && conn.resumed[f.RequestID] == 0 {
			w.e.Violate(propOrder, "%v posts a receipt to %v before the ack: %s", t, conn.sock, f)
		}
	case peer.Message:
		if x == nil || x.client != f.ClientID || x.stateOf[peer.Response] == absent {
			w.e.Violate(propStates, "%v posts a response that was not accepted: %s", t, f)
		}
	}
	w.checkSnapshot(t, conn, f, x)
}

// postedToDevice makes the corresponding checks for a frame to a device.
func (w *world) postedToDevice(t *engine.Task, conn *connection, f peer.Frame) {
	x := w.store.exchanges[f.RequestID]
	switch f.Type {
	case peer.Message:
		w.checkRevoked(t, conn, f)
	case peer.Receipt:
		// As for a client, but another connection of the device may have had the ack.
		id := identity(f)
		if exchange := w.exchanges[f.RequestID]; exchange != nil && slices.Equal(exchange.sentOn[f.Kind], []*connection{conn}) && !conn.acked[id] && !conn.refused[id] {
			w.e.Violate(propOrder, "%v posts a receipt to %v before the ack: %s", t, conn.sock, f)
		}
		// In the other cases the receipt answers a frame that the device has repeated.
		if t.Socket != conn.sock && t.Kind != drainJob && !ofOtherClient(t, f) {
			w.checkRevoked(t, conn, f)
		}
	case peer.Ack:
		conn.acked[identity(f)] = true
		// A clock jump may have expired the response after the handler read it, or while flow control
		// delayed the ack.
		if x == nil || (x.stateOf[peer.Response] == absent && !(x.lapsed && x.answered)) {
			w.e.Violate(propStored, "%v acks a response that is not stored: %s", t, f)
		}
	case peer.ClientState:
		if f.State == "revoked" && w.store.states[f.ClientID] == "revoked" {
			if _, known := w.store.revocationReported[f.ClientID]; !known {
				w.store.revocationReported[f.ClientID] = w.e.Step
			}
		}
		// It may have changed since: the answer may have waited, and another one comes behind it.
		if !w.store.pastStates[f.ClientID+" "+f.State] && w.e.Plan.Mode == engine.OneProcess {
			w.e.Violate(propStates, "%v says that a client is %s, which it never was", t, f.State)
		}
	case peer.CaughtUp:
		w.checkCaughtUp(t, conn)
	}
	if f.Type == peer.Message && (x == nil || x.stateOf[f.Kind] == absent) {
		w.e.Violate(propStates, "%v posts a message that was not accepted: %s", t, f)
	}
	w.checkSnapshot(t, conn, f, x)
}

// ofOtherClient reports whether t handles a frame of a different client than f's. Such a handler sends
// f only because flow control had queued f ahead of the handler's own frame.
func ofOtherClient(t *engine.Task, f peer.Frame) bool {
	if t.Socket == nil {
		return false
	}
	c := connectionOf(t.Socket).client
	return c != nil && c.id != f.ClientID
}

// checkRevoked checks that, once the device has been told that a client is revoked, nothing of its
// exchanges reaches either side. On Lambda that holds only for handlers that start later, because
// one that has already read the state cannot be stopped.
func (w *world) checkRevoked(t *engine.Task, conn *connection, f peer.Frame) {
	at, revoked := w.store.revocationReported[f.ClientID]
	if !revoked || f.Type == peer.Error || f.Type == peer.Inactive {
		return
	}
	if w.e.Plan.Mode == engine.Functions && t.Start <= at {
		return
	}
	w.e.Violate(propRevoked, "%v posts %s to %v", t, f, conn.sock)
}

var phases = map[string]int64{"open": open, "closing": closing, "settled": settled, "expired": expired}

var deliveries = map[string]int64{"absent": absent, "accepted": accepted, "delivered": delivered, "discarded": discarded}

// checkSnapshot checks that the states reported on one connection only move forward, and are not
// ahead of what is stored.
func (w *world) checkSnapshot(t *engine.Task, conn *connection, f peer.Frame, x *storedExchange) {
	id := f.RequestID
	switch f.Type {
	case peer.Inactive:
		if f.Kind == "" && x != nil && x.client == f.ClientID {
			if _, known := conn.ended[id]; !known && !w.requestedSince(t, conn, x) {
				conn.ended[id] = w.e.Step
			}
			if x.lasts(w.e.Now()) && w.store.states[x.client] != "revoked" && x.since[peer.Request] < t.Start {
				w.e.Violate(propStates, "%v calls an exchange inactive that is not: %v", t, x)
			}
		}
	case peer.State:
		if x == nil || x.client != f.ClientID {
			w.e.Violate(propStates, "%v reports the state of an unknown exchange: %s", t, f)
			return
		}
		now := [4]int64{phases[f.Exchange], deliveries[f.Request], deliveries[f.Response], deliveries[f.Completion]}
		if !isValid(now[0], now[1], now[2], now[3]) {
			w.e.Violate(propStates, "%v posts an invalid combination of states: %s", t, f)
		}
		// On Lambda, the handler of a resume may have read the state before a concurrent call ended
		// the pairing.
		at, ended := conn.ended[id]
		if late := w.e.Plan.Mode == engine.Functions && t.Start <= at; ended && !late && !x.lapsed && (now[0] == open || now[0] == closing) {
			w.e.Violate(propStates, "%v: an exchange that was inactive has a state again: %s", t, f)
		}
		if b, again := conn.snaps[id]; again {
			before := [4]int64{phases[b.Exchange], deliveries[b.Request], deliveries[b.Response], deliveries[b.Completion]}
			for i := range now {
				if x.lapsed {
					break
				}
				if now[i] < before[i] || (i > 0 && before[i] == delivered && now[i] != delivered) {
					w.e.Violate(propStates, "%v: the state of %s goes back: %v, then %v", t, id, b, f.Snapshot)
				}
			}
		}
		conn.snaps[id] = f.Snapshot
	}
}

// requestedSince reports whether x was created while t was running, and its request was resent after the frame
// that t answers. In that case "inactive" was the correct answer to that frame.
func (w *world) requestedSince(t *engine.Task, conn *connection, x *storedExchange) bool {
	asked := conn.sent[x.id+"/"+peer.Request]
	if bytes.Contains(t.Data, []byte(`"type":"resume"`)) {
		asked = conn.resumed[x.id]
	}
	return conn.client != nil && x.began >= t.Start && w.exchanges[x.id].requested > asked
}

// checkCaughtUp checks that every message that was waiting when the device connected, and still is,
// was sent before caught_up. The relay delays caught_up only briefly for messages of unpaired clients
// and for those that it has marked as late.
func (w *world) checkCaughtUp(t *engine.Task, conn *connection) {
	if w.e.Beside(t, conn.sock) {
		return // a concurrent handler may be about to post a message
	}
	now := w.e.Now()
	for _, x := range w.store.exchanges {
		c := w.store.client(x.client)
		if c == nil || c.device != conn.device || w.store.states[x.client] == "revoked" {
			continue
		}
		for _, kind := range []string{peer.Request, peer.Completion} {
			// caught_up may have waited for room since the message was late.
			if (x.late || x.lateUntil > conn.sock.Dialed || x.address != "") && (time.Since(conn.dialed) >= recentAge-time.Second || conn.clockSet) {
				continue
			}
			name := x.id + "/" + kind
			if x.waits(kind, now) && x.since[kind] < conn.sock.Dialed && !conn.posted[name] && !conn.postedByOlderConn[name] {
				w.e.Violate(propCaughtUp, "%v has not posted the %s of %v", t, kind, x)
			}
		}
	}
}
