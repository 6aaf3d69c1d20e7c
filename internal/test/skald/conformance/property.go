package conformance

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// properties lists the scenarios that test the delivery guarantees under load and in races.
// Property 1 is tested in restart.go, 7 in section 6.1 and in all error texts, and 8 in sections
// 6.3 and 9.3.
var properties = []scenario{
	{Name: "Property2_OrderWhileTheAgentReconnects", Run: propertyOrder(true), Alone: true},
	{Name: "Property2_OrderWhileAPhoneReconnects", Run: propertyOrder(false), Alone: true},
	{Name: "Property3_CapIsExact", Run: propertyCap, Alone: true},
	{Name: "Property4_ReplacementIsNoNews", Run: propertyReplaced},
	{Name: "Property4_RaceOfConnections", Run: propertyRace},
	{Name: "Property4_QuickReconnects", Run: propertyQuick},
	{Name: "Property5_RevokedIsSilent", Run: propertyRevoked},
	{Name: "Property6_TokenOpensOnce", Run: propertyToken},
}

// Property 3: of 500 messages that 50 senders write at once into the mailbox of
// somebody who is away, exactly 200 are accepted, and these are delivered.
func propertyCap(t *testing.T, r *relay) {
	const senders, each = 50, 10
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, senders)
	agent.confirmByActivity()
	var writing []*peer
	for _, ph := range all {
		writing = append(writing, ph.dial())
	}
	agent.close()
	for _, p := range writing {
		for { // skip the other phones' ONLINE, up to the agent's OFFLINE
			if f := p.want("OFFLINE"); f.GetPresenceEvent().GetStatus() == skaldpb.Status_STATUS_OFFLINE {
				break
			}
		}
	}
	accepted := make([][]rawpeer.Content, senders)
	var wg sync.WaitGroup
	for i, p := range writing {
		wg.Go(func() {
			for n := range each {
				m := r.message("message %d", n)
				if err := p.post(m.To(h.agent.Pub)); err != nil {
					t.Errorf("failed to send: %v", err)
					return
				}
				refused, err := p.awaitOutcome()
				if err != nil {
					t.Errorf("failed to read the outcome: %v", err)
					return
				}
				if !refused {
					accepted[i] = append(accepted[i], m)
				}
			}
		})
	}
	wg.Wait()
	total := 0
	for _, ms := range accepted {
		total += len(ms)
	}
	if total != mailboxCap {
		t.Errorf("%d messages were accepted, want %d", total, mailboxCap)
	}
	agent = h.dialAgent()
	for range total {
		m := agent.want("a message").GetMessage()
		i := slices.IndexFunc(all, func(ph *phone) bool { return bytes.Equal(ph.Pub, m.GetPeer()) })
		if i < 0 || len(accepted[i]) == 0 || !bytes.Equal(accepted[i][0].Ciphertext, m.GetCiphertext()) {
			t.Fatalf("%q is not what its sender wrote next", labelOf(m.GetCiphertext()))
		}
		accepted[i] = accepted[i][1:]
	}
	agent.wantNothing()
}

// Property 4: a member that connects again and again without leaving is online
// all the time.
func propertyReplaced(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	watcher := h.newPhone()
	h.pair(agent, watcher)
	h.authorize(agent, ph, watcher)
	w := watcher.dialSeen(agent, p)
	w.knowsOnline(h.agent, ph.Identity)
	agent.confirmByActivity()
	for range 50 {
		old := p
		p = ph.dial()
		p.knowsOnline(h.agent, watcher.Identity)
		old.wantClosed(closeReplaced)
	}
	for range 50 {
		old := agent
		agent = h.dialAgent()
		agent.knowsOnline(ph.Identity, watcher.Identity)
		old.wantClosed(closeReplaced)
	}
	w.wantPresence(h.agent, ph.Identity, watcher.Identity)
	p.wantNothing()
	ph.leave(p, w, agent) // and now it goes, once
	w.wantPresence(h.agent, watcher.Identity)
	agent.wantNothing()
}

// Property 4: many connections of one member at once. One of them remains, it is the one that gets
// the messages, and the other members get a single ONLINE.
func propertyRace(t *testing.T, r *relay) {
	const racers = 8
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for range rounds(10) {
		var mu sync.Mutex
		var racing []*peer
		var wg sync.WaitGroup
		for range racers {
			wg.Go(func() {
				p, _, err := r.tryDial(t, ph.Name, dialOptions{})
				if err != nil {
					t.Error(err)
					return
				}
				f, err := p.frame()
				if err != nil {
					t.Error(err)
					return
				}
				auth := ph.AsClient(h.ns)
				auth.Signature = ph.Sign(f.GetChallenge().GetNonce())
				if err := p.post(rawpeer.Auth(auth)); err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				racing = append(racing, p)
			})
		}
		wg.Wait()
		agent.WantOnline(ph)
		var winner *peer
		eventually(t, "one of the connections to remain", func() bool {
			open := 0
			for _, p := range racing {
				if !p.ended() {
					open++
					winner = p
				}
			}
			return open == 1
		})
		m := r.message("who is it")
		agent.send(m.To(ph.Pub))
		winner.WantAuthOk(h.ns)
		winner.WantMessages(h.agent, m)
		winner.wantConfirmed()
		agent.wantPresence(h.agent, ph.Identity)
		ph.leave(winner, agent)
	}
	agent.wantNothing()
}

// ended reports whether the connection is over, read or not.
func (p *peer) ended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inbox) > 0 && p.inbox[len(p.inbox)-1].end != nil
}

// Property 4: a member that drops its connection and dials at the same moment. The other members
// get alternating OFFLINE and ONLINE, and the last event is correct.
func propertyQuick(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	watcher := h.newPhone()
	h.pair(agent, watcher)
	h.authorize(agent, ph, watcher)
	w := watcher.dialSeen(agent, p)
	w.knowsOnline(h.agent, ph.Identity)
	agent.knowsOnline(ph.Identity, watcher.Identity)
	for i := range 60 {
		old := p
		if i%2 == 0 {
			go old.drop()
			p = ph.dial()
		} else {
			old.drop()
			p = ph.dial()
		}
	}
	// The last connection stays. Wait for a late cleanup of the old ones, which must not change its presence.
	time.Sleep(600 * time.Millisecond)
	p.wantNothing()
	for _, watching := range []*peer{w, agent} {
		watching.wantAlternation(ph.Identity, h.agent, ph.Identity, watcher.Identity)
	}
	m := r.message("still there")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
}

// wantAlternation wants OFFLINE and ONLINE of one member in turns, ending with ONLINE, and a
// list of exactly those who are online. Events wait in a queue on some relays, so the list may
// overtake them.
func (p *peer) wantAlternation(id *rawpeer.Identity, all ...*rawpeer.Identity) {
	p.t.Helper()
	p.send(rawpeer.PresenceRequest())
	for online, listed := true, false; !online || !listed; {
		f := p.want("PresenceList, and ONLINE as the last news of " + id.Name)
		if list := f.GetPresenceList(); list != nil {
			p.wantListed(list.GetOnline(), all)
			listed = true
			continue
		}
		event := f.GetPresenceEvent()
		if !bytes.Equal(event.GetPubkey(), id.Pub) {
			p.failUnexpected("news of "+id.Name, f)
		}
		if now := event.GetStatus() == skaldpb.Status_STATUS_ONLINE; now == online {
			p.t.Fatalf("%s hears twice that online=%v", p.name, now)
		}
		online = !online
	}
}

// Property 5: what is sent after AuthorizeOk does not reach a revoked client,
// though many are writing to it at that moment.
func propertyRevoked(t *testing.T, r *relay) {
	for range 5 {
		h := r.namespace(t)
		agent := h.dialAgent()
		all := h.phones(agent, 4)
		victim := all[0]
		others := all[1:]
		var writing []*peer
		for _, ph := range others {
			writing = append(writing, ph.dial())
		}
		p := victim.dial()
		var wg sync.WaitGroup
		revoked := make(chan struct{})
		// Each sender keeps writing until it has sent five messages after the revocation was confirmed.
		for _, q := range writing {
			wg.Go(func() {
				for n, after := 0, 0; after < 5; n++ {
					label := "before"
					select {
					case <-revoked:
						label = "after"
						after++
					default:
					}
					m := r.message("%s", label)
					m.Live = n%2 == 0
					if err := q.post(m.To(victim.Pub)); err != nil {
						t.Errorf("failed to send: %v", err)
						return
					}
					if err := q.wantOutcome(label); err != nil {
						t.Errorf("a message %s revocation: %v", label, err)
						return
					}
				}
			})
		}
		p.want("something") // the flood has begun
		agent.send(rawpeer.Authorize(keysOf(others)...))
		for {
			f := agent.want("AuthorizeOk")
			if f.GetAuthorizeOk() != nil {
				break
			}
			if f.GetPresenceEvent() == nil {
				agent.failUnexpected("AuthorizeOk", f)
			}
		}
		close(revoked)
		wg.Wait()
		for {
			e, err := p.next(waitTimeout)
			if err != nil {
				t.Fatal("the revoked client is still connected")
			}
			if e.end != nil {
				break
			}
			if label := labelOf(e.frame.GetMessage().GetCiphertext()); e.frame.GetMessage() != nil && label[:5] == "after" {
				t.Error("a message reached a client that was revoked before")
			}
		}
		// Paired again, it finds nothing.
		victim.authenticate().wantRefusal("unauthorized")
		agent.skipPresence()
		h.pair(agent, victim)
		h.authorize(agent, append(others, victim)...)
		victim.dial().wantNothing()
	}
}

// wantOutcome waits until a message is handled. If when is "after", its recipient was already
// revoked, and it must have been refused.
func (p *peer) wantOutcome(when string) error {
	if err := p.post(rawpeer.PresenceRequest()); err != nil {
		return err
	}
	refused := false
	for {
		f, err := p.frame()
		switch {
		case err != nil:
			return err
		case f.GetPresenceList() != nil:
			if when == "after" && !refused {
				return errors.New("was accepted")
			}
			return nil
		case f.GetError().GetCode() == "not_found":
			refused = true
		}
	}
}

// skipPresence discards the presence events so far.
func (p *peer) skipPresence() {
	p.t.Helper()
	p.send(rawpeer.PresenceRequest())
	for {
		f := p.want("PresenceList")
		if f.GetPresenceList() != nil {
			return
		}
		if f.GetPresenceEvent() == nil {
			p.failUnexpected("news of presence", f)
		}
	}
}

// Property 6: two phones with one token. One of them gets in.
func propertyToken(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	for range 40 {
		token := h.openWindow(agent)
		phones := []*phone{h.newPhone(), h.newPhone()}
		peers := []*peer{r.unauthenticated(t), r.unauthenticated(t)}
		var wg sync.WaitGroup
		for i, ph := range phones {
			auth := ph.AsPairing(h.ns, token)
			auth.Signature = ph.Sign(peers[i].Nonce)
			wg.Go(func() { _ = peers[i].post(rawpeer.Auth(auth)) })
		}
		wg.Wait()
		winner := -1
		for i, p := range peers {
			switch f := p.want("AuthOk or AuthError"); {
			case f.GetAuthOk() != nil && winner < 0:
				winner = i
			case f.GetAuthOk() != nil:
				t.Fatal("both phones got in")
			case f.GetAuthError().GetCode() != "pairing_closed":
				p.failUnexpected("pairing_closed", f)
			}
		}
		if winner < 0 {
			t.Fatal("neither phone got in")
		}
		agent.WantClientPaired(phones[winner])
		agent.wantNothing()
		phones[1-winner].authenticate().wantRefusal("unauthorized")
		// The loser is unknown, the winner can be authorised.
		agent.send(rawpeer.Authorize(phones[0].Pub, phones[1].Pub))
		agent.WantAuthorizeOk(1)
	}
}
