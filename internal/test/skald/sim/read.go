package sim

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
)

// Received implements engine.World: a peer reads a frame.
func (w *world) Received(sock *engine.Socket, d engine.Frame) {
	k := sock.Owner.(*connection)
	if d.GatewayError {
		k.gatewayError()
		return
	}
	var f skaldpb.RelayFrame
	if err := proto.Unmarshal(d.Data, &f); err != nil {
		w.e.Violate(propFrames, "%v got a frame that cannot be decoded: %v", k, err)
		return
	}
	if k.acks {
		k.gotAcked(&f)
		return
	}
	k.handle(&f, k.marked[d.Mark])
}

// gatewayError reacts to the front's error frame, which means that one of the peer's frames may be lost.
func (k *connection) gatewayError() {
	switch {
	case !k.authed:
		k.sock.HangUp() // its Auth may never be answered
	case k.acks && !k.suspended:
		k.sendAck()
		k.sendAgain()
	}
}

// handle gives a frame to the app; e is its place in the mailbox, if it has one.
func (k *connection) handle(f *skaldpb.RelayFrame, e *entry) {
	switch {
	case e == nil:
	case k.acks:
		k.taken = append(k.taken, e)
	default:
		e.read = true
	}
	if paired := f.GetClientPaired(); paired != nil {
		client := k.world.peerOf(paired.GetClientEd25519Pub())
		k.read = append(k.read, announcementOf(client))
		k.peer.readClientPaired(client, e)
	}
	k.peer.receive(k, f)
}

// receive simulates the app's reaction to a frame.
func (p *peer) receive(k *connection, f *skaldpb.RelayFrame) {
	w := p.world
	switch f := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_Challenge:
		k.nonce = f.Challenge.GetNonce()
		k.sendAuth()
	case *skaldpb.RelayFrame_AuthOk:
		p.admitted(k)
	case *skaldpb.RelayFrame_AuthError:
		p.refused++
		if k.role == asClient && f.AuthError.GetCode() == "unauthorized" && w.e.Chance(300) {
			p.paired = false
		}
	case *skaldpb.RelayFrame_Message:
		p.gotMessage(k, f.Message)
	case *skaldpb.RelayFrame_PresenceEvent:
		p.gotPresence(k, f.PresenceEvent)
	case *skaldpb.RelayFrame_PairingReady:
		for _, w := range p.space.windows {
			w.ready = true
		}
	case *skaldpb.RelayFrame_PairingStopOk:
		for _, w := range p.space.windows {
			w.closed = w.closed || w.ready
		}
	case *skaldpb.RelayFrame_ClientPaired:
		client := w.peerOf(f.ClientPaired.GetClientEd25519Pub())
		if client == nil || !bytes.Equal(f.ClientPaired.GetClientX25519Pub(), client.ident.Exchange) {
			w.e.Violate("frames", "%v got a ClientPaired that no phone has asked for", k)
			return
		}
		if k.sock.Attached() && !p.undecided && w.e.Chance(800) {
			p.list[client] = true
			k.sendAuthorize(p.list)
		}
	case *skaldpb.RelayFrame_Error, *skaldpb.RelayFrame_AuthorizeOk, *skaldpb.RelayFrame_PeerOffline,
		*skaldpb.RelayFrame_PresenceList:
	default:
		w.e.Violate("frames", "%v got a frame that no peer expects: %T", k, f)
	}
}

// admitted reacts to AuthOk.
func (p *peer) admitted(k *connection) {
	w := p.world
	if k.acks && !k.authed {
		k.openOutbox()
	}
	k.authed = true
	p.refused = 0
	switch k.role {
	case asAgent:
		if w.e.Chance(500) {
			k.sendAuthorize(p.list)
		}
	case asPairing:
		p.paired = true
		if w.e.Calm() || w.e.Chance(800) {
			k.sock.HangUp()
		}
	}
}

// gotMessage checks order, duplicates and bytes as the recipient sees them.
func (p *peer) gotMessage(k *connection, f *skaldpb.Message) {
	w := p.world
	m := w.findMessage(f.GetCiphertext())
	if m == nil || m.to != p {
		w.e.Violate(propBytes, "%v got a message that nobody has sent to it", k)
		return
	}
	if !bytes.Equal(f.GetCiphertext(), m.ciphertext) || !bytes.Equal(f.GetNonce(), m.nonce) ||
		!bytes.Equal(f.GetPeer(), m.from.ident.Pub) || f.GetLive() != m.live {
		w.e.Violate(propBytes, "%v got %v changed", k, m)
		return
	}
	if m.received {
		return // whether it may come twice was decided when it was posted
	}
	m.received = true
	p.checkPairingOrder(k, m)
	if m.seq <= p.seen[m.from] {
		// A live message may arrive late if its sender stopped waiting for the result, or if Lambda
		// handled its envelope twice. A real recipient drops it, because its counter is too low.
		if m.givenUp || (m.live && m.numbered && m.attempts > 1 && w.e.Plan.Mode == engine.Functions) {
			return
		}
		if newer := w.overtaker(m); newer == nil || !w.mayOvertake(m, newer) {
			w.e.Violate(propOrder, "%v reads %v after #%d of the same sender", k, m, p.seen[m.from])
		}
		w.e.Excuse(excuseOvertake)
		return
	}
	p.seen[m.from] = m.seq
}

// overtaker returns a message that was received although it was sent after m.
func (w *world) overtaker(m *message) *message {
	for _, o := range w.messages {
		if o.from == m.from && o.to == m.to && o.seq > m.seq && o.received {
			return o
		}
	}
	return nil
}

// mayOvertake reports whether the guarantees allow young to arrive before old. The main case is on Lambda,
// when separate processes handle two connections of one sender at the same time.
func (w *world) mayOvertake(old, young *message) bool {
	if w.e.SetBack() && slices.ContainsFunc(old.entries, (*entry).expired) {
		return true // it had expired, and the clock has brought it back
	}
	if box := w.model.mailboxes[old.sock.mailboxID]; box == nil || box.dead != "" {
		return true // its sender was removed while it was under way
	}
	return w.e.Plan.Mode == engine.Functions && old.sock != young.sock && !old.inTime && !old.numbered &&
		(old.ended == 0 || young.begun <= old.ended) && (young.ended == 0 || old.begun <= young.ended)
}

// transientTTL is the lifetime of a mailbox entry that is bound to a connection.
const transientTTL = 24 * time.Hour

// gotPresence notes what a connection is told about another member.
func (p *peer) gotPresence(k *connection, f *skaldpb.PresenceEvent) {
	w := p.world
	other := w.peerOf(f.GetPubkey())
	if other == nil || other.space != p.space || other == p {
		w.e.Violate(propPresence, "%v is told about the presence of somebody else's member", k)
		return
	}
	online := f.GetStatus() == skaldpb.Status_STATUS_ONLINE
	if was, told := k.view[other]; told && was == online && w.e.Plan.Mode == engine.OneProcess && w.handlerFaults == 0 && !other.cutOff && !w.e.Leapt(transientTTL) {
		// (After a leap of the clock, what came between may have expired while it waited.)
		if between := k.expiredOpposite(f); between != nil {
			between.presence = nil
		} else {
			w.e.Violate(propPresence, "%v is told twice in a row that %v is %s", k, other, onOff(online))
		}
	}
	k.view[other] = online
}

// expiredOpposite returns a presence event that says the opposite of f and has expired while it waited for k, or nil.
func (k *connection) expiredOpposite(f *skaldpb.PresenceEvent) *entry {
	for _, e := range k.world.model.entries {
		isOpposite := bytes.Equal(e.presence.GetPubkey(), f.GetPubkey()) && e.presence.GetStatus() != f.GetStatus()
		wasMissed := e.conn == k.sock.ID && len(e.handed) == 0
		hasWaited := k.world.e.Now().Sub(e.putAfter) >= transientTTL
		if isOpposite && wasMissed && hasWaited {
			return e
		}
	}
	return nil
}

func onOff(online bool) string {
	if online {
		return "ONLINE"
	}
	return "OFFLINE"
}
