package sim

import (
	"bytes"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/table"
)

// This file observes each running handler t of the relay. It records what t could have read, and checks every
// frame and push that t sends. k is a connection. A mark is the number with which a
// mailbox entry is posted, and by which its delivery is confirmed.

// The high bits of a mark give the kind of a mailbox entry, and the rest is its number.
const (
	transientMark = 1 << 62 // a frame that is bound to a connection
	marks         = transientMark | 1<<61 | 1<<60
)

// Step notes what a task could have seen at this moment, so that its answer can
// be checked later.
func (w *world) Step(t *engine.Task) {
	sentFrame := frameOf(t)
	if sentFrame == nil {
		return
	}
	k := connectionOf(t)
	facts := factsOf(t)
	ns := k.peer.space
	for _, m := range sentFrame.messages() {
		w.seeRecipient(k, m, facts.about(m))
	}
	if sentFrame.msg != nil || sentFrame.items != nil || sentFrame.ack != 0 {
		return
	}
	// A window that ends later than the maximum TTL allows was opened before the clock was set back.
	if win := sentFrame.window; win != nil && (!win.open || win.used || !w.e.Latest().Before(win.soonest) ||
		win.expires.Sub(w.e.Now()) > skald.DefaultLimits().PairingTTLMax) {
		facts.sawClosedWindow = true
	}
	gr := w.model.groups[ns.group]
	if gr == nil || w.model.members[gr.root] == nil || w.mayHaveExpired(ns) {
		facts.sawNoGroup = true
	}
	if m := w.model.memberOf(k.peer); m == nil || gr == nil || m.gen != gr.gen || !w.mustAdmit(gr, m) {
		facts.sawUnauthorised = true
	}
}

// seeRecipient records the current state of the recipient of m, which was sent over k.
func (w *world) seeRecipient(k *connection, m *message, facts *messageFacts) {
	if facts.free && !w.isStored(m) {
		facts.free = false
		k.handled++
	}
	r := w.model.memberOf(m.to)
	if m.to.space != k.peer.space {
		facts.sawInvalidRecipient = true
		return
	}
	if r == nil || (r.role == "client" && r.status != "authorised") {
		facts.sawInvalidRecipient = true
		facts.sawOffline = true
	} else if box := w.model.mailboxes[r.mailboxID]; box != nil {
		if w.plan.cap > 0 && box.maxDepth() >= w.plan.cap {
			facts.sawFull = true
			facts.sawNoRoom = facts.sawNoRoom || !box.hasEvictable(m)
		}
		if box.fences[k.mailboxID] > k.epoch {
			facts.stale = true
		}
		rk := w.connection(r.conn)
		// PeerOffline is also allowed during a drain, if too many live frames are queued or this one is too large.
		if rk == nil || rk.sock.Closed() || rk.sock.Denied() || (r.connState == 1 && (r.transientCount >= 64 || len(m.ciphertext) > 60<<10)) {
			facts.sawOffline = true
		}
	}
}

// mustAdmit reports whether a phone counts as authorised. A stored list already excludes the phones
// that it omits, so harsh seeds require that it also admits those that it names, before their items
// are updated.
func (w *world) mustAdmit(gr *group, m *member) bool {
	if gr.recorded == nil {
		return m.status == "authorised"
	}
	return gr.recorded.allowed[m.peer] && (m.status == "authorised" || w.harsh())
}

// mayHaveExpired reports whether a namespace may count as expired.
func (w *world) mayHaveExpired(ns *namespace) bool {
	gr := w.model.groups[ns.group]
	if gr == nil {
		return false
	}
	over := func(since time.Time) bool { return !w.e.Latest().Before(since.Add(namespaceTTL)) }
	if over(gr.idle) || !w.e.SetBack() {
		return over(gr.idle)
	}
	// The clock may have been set back between the end of a connection and the relay's note of it.
	for _, m := range w.model.members {
		if m.group == ns.group && m.gen == gr.gen && (m.conn != "" || !over(m.seen)) {
			return false
		}
	}
	return true
}

func (w *world) Read(t *engine.Task, k table.Key, it table.Item, err error) {
	if t.Socket != nil && k.Partition == connPrefix+string(t.Socket.ID) {
		factsOf(t).joined = err == nil && it.Attrs["m"].Str() != ""
	}
	if m := w.model.members[k]; err == nil && t.What == "job" && m != nil {
		factsOf(t).pushToken = m.pushToken
	}
}

func (w *world) Queried(t *engine.Task, q table.Query) {
	if w.onMembers != nil && q.Prefix == memberSort {
		w.onMembers(t)
	}
	// A drain posts what it has read with a limit. It reads a whole mailbox only to count it.
	if id, ok := strings.CutPrefix(q.Partition, mailboxPrefix); ok && q.Limit > 0 {
		f := factsOf(t)
		if f.mailboxRead == nil {
			f.mailboxRead = make(map[string]time.Time)
		}
		f.mailboxRead[id] = w.e.Now()
	}
}

// Posted checks a frame that a task hands to a connection. taken is false if the front reported the
// connection as gone.
func (w *world) Posted(t *engine.Task, sock *engine.Socket, d gateway.Message, taken bool) {
	var k *connection
	if sock != nil {
		k = sock.Owner.(*connection)
	}
	var f skaldpb.RelayFrame
	if err := proto.Unmarshal(d.Data, &f); err != nil {
		w.e.Violate(propFrames, "%v posts a frame that cannot be decoded: %v", t, err)
		return
	}
	if k != nil && !k.acks && (f.GetDelivery() != nil || f.GetResults() != nil || f.GetAuthOk().GetAcks()) {
		w.e.Violate(propFrames, "%v posts %s to %v, which has not offered acknowledged delivery", t, w.describe(&f), k)
	}
	if n := f.GetDelivery().GetNumber(); n != 0 && f.GetFrame() != nil {
		d.Mark = n // it names the place in the mailbox as a mark does
	}
	if d.Mark != 0 && k != nil {
		w.findEntry(t, k, d, taken)
	}
	if taken && k != nil {
		w.recordPostClock(t, k, k.marked[d.Mark])
	}
	own := sock != nil && sock == t.Socket
	facts := factsOf(t)
	if !taken && k != nil && sock.Open() {
		facts.denied = append(facts.denied, k)
	}
	if r := f.GetResults(); r != nil {
		w.resultsPosted(t, k, r, taken)
	} else if own && d.Mark == 0 && frameOf(t) != nil {
		w.answerPosted(t, k, frameOf(t), &f, taken)
	}
	switch f := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_Message:
		w.messagePosted(t, k, f.Message, taken)
	case *skaldpb.RelayFrame_PresenceEvent:
		if d.Mark == 0 { // otherwise it was checked when it was put into the mailbox
			w.presencePosted(t, k, f.PresenceEvent)
		}
	case *skaldpb.RelayFrame_Error:
		facts.refused = facts.refused || own
	case *skaldpb.RelayFrame_AuthError:
		if own {
			facts.refused = true
			if taken {
				w.checkAuthError(t, f.AuthError.GetCode())
			}
		}
	case *skaldpb.RelayFrame_AuthOk:
		w.authOkPosted(t, k)
	case *skaldpb.RelayFrame_ClientPaired:
		if k != nil && taken {
			k.announced = append(k.announced, announcementOf(w.peerOf(f.ClientPaired.GetClientEd25519Pub())))
		}
		if k != nil && k.isRepeat(t, d.Mark) {
			w.checkRepeatedClientPaired(t, f.ClientPaired)
			w.checkNotRejected(t, f.ClientPaired)
		}
	}
	if d.Mark == 0 && !own && k != nil {
		w.checkDirectPost(t, k, &f)
	}
	if !taken || k == nil || k.mailboxID == "" {
		return
	}
	if box := w.model.mailboxes[k.mailboxID]; box != nil && box.silent > 0 {
		// Only closing the connection stops a handler that read the member before the revocation.
		// If the front has wrongly reported the connection as gone, a job closes it later.
		underWay := t.Start <= box.silent
		switch {
		case f.GetError() != nil || f.GetAuthError() != nil:
		case underWay && sock.Denied():
		case underWay && w.escapesRevocation(k):
			w.e.Excuse(excuseReplaced)
		default:
			w.e.Violate(propRevoked, "%v posts %s to %v after AuthorizeOk has confirmed the revocation", t, w.describe(&f), k)
		}
	}
}

// checkDirectPost checks a frame that another handler posts directly, bypassing the mailbox. The order
// must be AuthOk, then the mailbox, then new traffic.
func (w *world) checkDirectPost(t *engine.Task, k *connection, f *skaldpb.RelayFrame) {
	m := w.model.memberOf(k.peer)
	if m == nil || m.conn != k.sock.ID || m.connState != 1 || k.joins > 1 || k.reopened {
		return
	}
	if f.GetMessage() != nil || f.GetPresenceEvent() != nil || f.GetPeerOffline() != nil {
		w.e.Violate(propOrder, "%v posts %s to %v before its mailbox", t, w.describe(f), k)
	}
}

// findEntry finds the mailbox entry that a posted mark refers to, and checks the post against it.
func (w *world) findEntry(t *engine.Task, k *connection, d gateway.Message, taken bool) {
	box := w.model.mailboxes[k.mailboxID]
	if box == nil {
		w.e.Violate(propLoss, "%v posts a marked frame to %v, which no member stands behind", t, k)
		return
	}
	e := box.entries[int64(d.Mark&^uint64(marks))]
	if e == nil {
		return // confirmed meanwhile, or removed with the mailbox
	}
	k.marked[d.Mark] = e
	e.handed = append(e.handed, k.sock.ID)
	if !k.acks { // with acknowledgements, a post proves nothing
		e.posted = true
		e.sent = e.sent || taken
	}
	if e.msg != nil && !bytes.Contains(d.Data, e.msg.ciphertext) {
		w.e.Violate(propBytes, "%v posts other bytes than those of %v", t, e.msg)
	}
	at, read := factsOf(t).mailboxRead[box.id]
	if !read {
		at = t.At
	}
	// A handler need not reread its own message from the mailbox.
	own := frameOf(t).carries(e.msg)
	if e.stored() && !own && !w.e.SetBack() && !at.Before(e.expires) {
		w.e.Violate(propExpiry, "%v posts %v, which has expired at %v", t, e.describe(), e.expires)
	}
}

// messagePosted checks a message on its way to a peer.
func (w *world) messagePosted(t *engine.Task, k *connection, f *skaldpb.Message, taken bool) {
	m := w.findMessage(f.GetCiphertext())
	if m == nil || k == nil || m.to != k.peer || m.from.space != k.peer.space {
		w.e.Violate(propBytes, "%v posts a message to %v that nobody has sent there", t, k)
		return
	}
	if frameOf(t).carries(m) && taken {
		factsOf(t).about(m).posted = true
	}
	if !taken {
		return
	}
	k.posts[m]++
	most := 1
	if w.e.Plan.Mode == engine.Functions && w.e.Leapt(4*time.Minute) {
		most = 2 // after the jump the sweeper presumes a running handler dead, and drains the mailbox too
	}
	// With acknowledged delivery a mailbox entry may be posted twice, because the peer drops duplicates.
	// The single process recognises a repeated envelope, so it must not post its live messages again.
	once := m.attempts <= 1 || (m.live && m.numbered && w.e.Plan.Mode == engine.OneProcess)
	if k.posts[m] > most && once && (!k.acks || (m.live && !m.queued)) && w.handlerFaults == 0 && w.e.Faults() == 0 {
		w.e.Violate(propTwice, "%v posts %v to %v for the second time", t, m, k)
	}
	if w.e.Plan.Mode == engine.Functions && m.live && !k.sock.Attached() {
		m.lost = true
	}
}

// observeNotice checks a frame of the relay itself that waits in a mailbox.
func (w *world) observeNotice(t *engine.Task, e *entry, data []byte) {
	to := e.mailbox.peer
	var f skaldpb.RelayFrame
	if proto.Unmarshal(data, &f) != nil {
		w.e.Violate("frames", "%v stores a notice for %v that cannot be decoded", t, to)
		return
	}
	if p := f.GetPresenceEvent(); p != nil {
		e.presence = p
		e.putAfter = t.At
		if m := w.model.memberOf(to); m != nil {
			w.presencePosted(t, w.connection(m.conn), p)
		}
	}
}

// presencePosted checks what a member is told about another one.
func (w *world) presencePosted(t *engine.Task, k *connection, f *skaldpb.PresenceEvent) {
	p := w.peerOf(f.GetPubkey())
	if p == nil || k == nil || k.peer.space != p.space {
		w.e.Violate(propPresence, "%v tells %v about somebody else's member", t, k)
		return
	}
	m := w.model.memberOf(p)
	if f.GetStatus() == skaldpb.Status_STATUS_OFFLINE && w.e.Plan.Mode == engine.OneProcess && w.model.online(m) {
		w.e.Violate(propPresence, "%v tells %v that %v is OFFLINE, which is connected by %s", t, k, p, m.conn)
	}
}

// Pushed checks a push.
func (w *world) Pushed(t *engine.Task, n push.Notification) {
	for _, p := range w.peers {
		if !strings.HasPrefix(n.Token, p.device[:len(p.device)-1]) {
			continue
		}
		m := w.model.memberOf(p)
		if (m == nil || m.pushToken != n.Token) && factsOf(t).pushToken != n.Token {
			w.e.Violate(propRevoked, "%v pushes to %v, whose token is gone", t, p)
		}
		p.pushed = w.e.Step
		return
	}
	w.e.Violate(propRevoked, "%v pushes to a token that no phone has", t)
}
