package conformance

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

var restarts = []scenario{
	{Name: "Restart_StateIsKept", Run: restartState, Own: &unthrottled, Needs: restart},
	{Name: "Property1_KillWhileTheRecipientIsAway", Run: killAway, Own: &unthrottled, Needs: kill},
	{Name: "Property1_KillWhileTheRecipientReads", Run: killReading, Own: &unthrottled, Needs: kill},
	{Name: "Property1_KillDuringPairing", Run: killPairing, Own: &unthrottled, Needs: kill},
	{Name: "Property5_KillDuringALongList", Run: killLongList, Own: &unthrottled, Needs: kill},
	{Name: "Repaired_Kill", Run: killRepaired, Own: &unthrottled, Needs: kill},
}

// A restart keeps the authorised and pending clients, the open window and the mailboxes. It causes
// no presence events: everybody starts offline.
func restartState(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	away := h.newPhone()
	pending := h.newPhone()
	h.pair(agent, away)
	h.authorize(agent, ph, away)
	h.pair(agent, pending)
	token := h.openWindow(agent)
	ms := r.messages(10)
	for _, m := range ms {
		agent.send(m.To(away.Pub))
	}
	agent.wantNothing()
	agent.confirmByActivity()
	r.Restart(t)
	agent.wantClosed(websocket.StatusGoingAway) // which tells the peer to reconnect
	p.wantClosed(websocket.StatusGoingAway)

	agent = h.dialAgent()
	agent.knowsOffline(ph.Identity)
	agent.WantClientPaired(pending)
	agent.wantPresence(h.agent)
	p = ph.dialSeen(agent)
	q := away.dialSeen(agent, p)
	q.WantMessages(h.agent, ms...)
	q.wantConfirmed()
	pending.authenticate().wantRefusal("unauthorized")
	late := h.newPhone()
	late.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(late)

	r.Restart(t)
	q = away.dial()
	q.knowsOffline(h.agent, ph.Identity)
	q.wantNothing() // the messages are not delivered again
}

// Property 1: kill -9 in the middle of a burst into the mailbox of somebody who
// is away. Each message that was followed by the answer to a PresenceRequest is
// there afterwards, in order.
func killAway(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 5)
	agent.drop()
	for round := range 3 {
		checker, first := r.nextRound(round, all)
		stored := burstAndKill(t, r, all, h.agent, first)
		agent = h.dialAgent(dialOptions{watch: checker.connection(1)})
		checker.wantStored(t, stored)
		agent.settle()
		agent.drop()
	}
}

// Property 1: the same while the recipient is connected and reads. What it has
// read before the kill counts as well; what it has not read comes again.
func killReading(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 5)
	agent.drop()
	for round := range 3 {
		checker, first := r.nextRound(round, all)
		agent = h.dialAgent(dialOptions{watch: checker.connection(1)})
		stored := burstAndKill(t, r, all, h.agent, first)
		checker.abandon(agent)
		agent = h.dialAgent(dialOptions{watch: checker.connection(2)})
		checker.wantStored(t, stored)
		agent.settle()
		agent.drop()
	}
}

// nextRound returns the checker of a round, and the number of its first message. Rounds use distinct numbers,
// because a Lambda function survives the killed gateway: it may post a message too late to be confirmed, which
// is then delivered again in the next round.
func (r *relay) nextRound(round int, senders []*phone) (checker *orderChecker, first int) {
	checker = newOrderChecker()
	first = round*10_000 + 1
	if r.KnowsDelivery {
		checker.settled = first
	}
	for _, ph := range senders {
		checker.expect(ph.Identity)
	}
	return checker, first
}

// settle waits until the relay knows that this peer has everything. It is [peer.wantConfirmed] for
// a peer whose frames an orderChecker reads.
func (p *peer) settle() {
	p.t.Helper()
	for {
		frames, err := p.skipToBarrier()
		if err != nil {
			p.t.Fatalf("%s failed to read up to the barrier: %v", p.name, err)
		}
		p.mu.Lock()
		confirmed := !p.awaitsPing || !p.r.KnowsDelivery
		p.mu.Unlock()
		if frames == 0 && confirmed {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if !p.r.KnowsDelivery {
		time.Sleep(confirmDelay)
	}
	if _, err := p.skipToBarrier(); err != nil {
		p.t.Fatalf("%s failed to read up to the barrier: %v", p.name, err)
	}
}

// burstAndKill makes the senders flood the recipient, kills the relay under
// them, and returns what each was told is stored.
func burstAndKill(t *testing.T, r *relay, senders []*phone, to *rawpeer.Identity, first int) map[*rawpeer.Identity][]int {
	t.Helper()
	stop := make(chan struct{}) // never closed, because the kill ends the flood
	var accepted atomic.Int64
	random := seeded(t, first)
	enough := int64(20 + random.IntN(80)) // a random point in the burst
	stored := make(map[*rawpeer.Identity][]int)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, ph := range senders {
		p := ph.dial()
		rng := rand.New(rand.NewPCG(random.Uint64(), 0))
		wg.Go(func() {
			numbers, _ := flood(p, to, first, stop, rng, &accepted) // ends with the connection
			mu.Lock()
			defer mu.Unlock()
			stored[ph.Identity] = numbers
		})
	}
	eventually(t, "a burst", func() bool { return accepted.Load() >= enough })
	r.Kill(t)
	wg.Wait()
	total := 0
	for _, numbers := range stored {
		total += len(numbers)
	}
	t.Logf("%d messages were confirmed as stored before the kill", total)
	return stored
}

// wantStored waits for all stored messages, and reports missing ones and violations of order.
func (l *orderChecker) wantStored(t *testing.T, stored map[*rawpeer.Identity][]int) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout / 2)
	for id, numbers := range stored {
		for _, n := range numbers {
			for !l.has(id, n) && time.Now().Before(deadline) {
				time.Sleep(time.Millisecond)
			}
			if !l.has(id, n) {
				t.Errorf("%s: message %d was stored and is lost", id, n)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, fault := range l.faults {
		t.Error(fault)
	}
}

// After a kill, a used token stays used, and a confirmed Authorize stays in force.
func killPairing(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.newPhone()
	pending := h.newPhone()
	h.pair(agent, ph)
	h.authorize(agent, ph)
	agent.confirmByActivity()
	token := h.openWindow(agent)
	pending.dialPairing(token).WantAuthOk(h.ns)
	r.Kill(t)

	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	ph.dial()
	pending.authenticate().wantRefusal("unauthorized")
	agent = h.dialAgent()
	agent.WantClientPaired(pending)
	agent.wantPresence(h.agent, ph.Identity)
	h.authorize(agent, pending) // revokes the first
	r.Kill(t)
	ph.authenticate().wantRefusal("unauthorized")
	pending.dial()
}

// Property 5: if the relay is killed during an Authorize that revokes many clients, then after the restart
// either all of them are revoked or none.
func killLongList(t *testing.T, r *relay) {
	random := seeded(t, 0)
	for range rounds(3) {
		h := r.namespace(t)
		agent := h.dialAgent()
		all := h.phones(agent, longList)
		agent.send(r.message("waits").To(all[0].Pub))
		agent.wantNothing()
		agent.confirmByActivity()
		_ = agent.post(rawpeer.Authorize())
		time.Sleep(time.Duration(random.IntN(20_000)) * time.Microsecond)
		r.Kill(t)
		in := 0
		for _, ph := range all {
			if ph.admitted() {
				in++
			}
		}
		t.Logf("%d of %d are authorised after the kill", in, len(all))
		if in != 0 && in != len(all) {
			t.Fatalf("%d of %d clients are authorised, half of a list is in force", in, len(all))
		}
		agent = h.dialAgent()
		agent.send(rawpeer.Authorize())
		for { // those that were let in have just gone
			f := agent.want("AuthorizeOk")
			if f.GetAuthorizeOk() != nil {
				break
			}
			if f.GetPresenceEvent().GetStatus() != skaldpb.Status_STATUS_OFFLINE {
				agent.failUnexpected("AuthorizeOk", f)
			}
		}
		agent.drop()
	}
}

// admitted connects as an authorised client, and reports whether the relay lets it in.
func (ph *phone) admitted() bool {
	ph.namespace.t.Helper()
	p := ph.authenticate()
	defer p.drop()
	f := p.want("AuthOk or AuthError unauthorized")
	switch {
	case f.GetAuthOk() != nil:
		return true
	case f.GetAuthError().GetCode() != "unauthorized":
		p.failUnexpected("AuthOk or AuthError unauthorized", f)
	}
	return false
}

// A client has paired again, and the relay is killed: the agent hears of it nevertheless, until
// it has confirmed it.
func killRepaired(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for _, ignoresPings := range []bool{true, false} {
		token := h.openWindow(agent)
		agent.confirmByActivity()
		agent.close()
		ph.pairAgain(token)
		r.Kill(t)
		ph.authenticate().wantRefusal("unauthorized")
		agent = h.dialAgent(dialOptions{ignoresPings: ignoresPings})
		h.authorizeUnread(agent, ph)
		if ignoresPings && r.KnowsDelivery {
			r.Kill(t)
			agent = h.dialAgent()
			h.authorizeUnread(agent, ph)
		}
		agent.wantReceipt()
		agent.confirmByActivity()
		r.Kill(t)
		agent = h.dialAgent()
		h.authorize(agent, ph)
		agent.wantNothing()
	}
}

// authorizeUnread authorises a phone that has paired again, before the agent has read its ClientPaired.
func (h *namespace) authorizeUnread(agent *peer, ph *phone) {
	h.t.Helper()
	agent.send(rawpeer.Authorize(ph.Pub))
	agent.WantClientPaired(ph)
	agent.WantAuthorizeOk(1)
}
