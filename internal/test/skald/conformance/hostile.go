package conformance

import (
	"crypto/tls"
	"net"
	"sync"
	"testing"

	"github.com/coder/websocket"

	"blindpost/internal/test/skald/rawpeer"
)

// hostile lists the scenarios with malicious peers or failing networks.
var hostile = []scenario{
	{Name: "Hostile_CrowdThatNeverAuthenticates", Run: hostileCrowd, Own: &unthrottled, Alone: true},
	{Name: "Hostile_HalfOpenConnections", Run: hostileHalfOpen},
	{Name: "Hostile_SilentNetworkLosesNothing", Run: hostileSilent},
	{Name: "Hostile_SilentNetworkOfTheAgent", Run: hostileSilentAgent},
	{Name: "Hostile_NetworkThatComesBack", Run: hostileTunnel},
	{Name: "Hostile_StalledReaderBlocksNoOther", Run: hostileStalled, Needs: carries(maxLiveFrame)},
	{Name: "Hostile_GarbageDoesNotDisturbOthers", Run: hostileGarbage},
	{Name: "Hostile_HangUpWhileSending", Run: hostileHangUp},
}

// 1,000 connections that never authenticate: the relay serves the others.
func hostileCrowd(t *testing.T, r *relay) {
	crowd := 1_000
	if r.MaxIdle != 0 {
		crowd = r.MaxIdle
	}
	h, agent, ph, p := r.pairOnline(t)
	var wg sync.WaitGroup
	dials := make(chan int, crowd)
	for i := range crowd {
		dials <- i
	}
	close(dials)
	for range 16 {
		wg.Go(func() {
			for range dials {
				if _, _, err := r.tryDial(t, "idler", dialOptions{}); err != nil {
					t.Errorf("failed to open an idle connection: %v", err)
					return
				}
			}
		})
	}
	for i := range 50 { // while the idle connections are being opened
		m := r.message("message %d", i)
		agent.send(m.To(ph.Pub))
		p.WantMessages(h.agent, m)
	}
	wg.Wait()
	for i := range 50 { // and once they are all open
		m := r.message("message %d", i)
		p.send(m.To(h.agent.Pub))
		agent.WantMessages(ph, m)
	}
	newcomer := h.newPhone()
	h.pair(agent, newcomer)
	h.authorize(agent, ph, newcomer)
	newcomer.dialSeen(agent, p).wantPresence(h.agent, ph.Identity, newcomer.Identity)
}

// The relay keeps serving despite TCP connections without TLS, TLS connections without a request,
// and incomplete requests.
func hostileHalfOpen(t *testing.T, r *relay) {
	for range 20 {
		raw, err := net.Dial("tcp", r.address())
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		conf := r.TLS.Clone()
		if conf.ServerName == "" {
			conf.ServerName, _, _ = net.SplitHostPort(r.address())
		}
		secure, err := tls.Dial("tcp", r.address(), conf)
		if err != nil {
			t.Fatal(err)
		}
		defer secure.Close()
		slow, err := tls.Dial("tcp", r.address(), conf)
		if err != nil {
			t.Fatal(err)
		}
		defer slow.Close()
		_, _ = slow.Write([]byte("GET /v1/ws HTTP/1.1\r\nHost: relay\r\nUpgrade: webs"))
	}
	h, agent, ph, p := r.pairOnline(t)
	m := r.message("through")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
}

// A phone whose network vanishes silently finds every stored message after it
// reconnects, in order, whatever the relay believed meanwhile.
func hostileSilent(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for round := range 3 {
		proxy := r.proxy(t)
		p := ph.dial(dialOptions{through: proxy})
		agent.WantOnline(ph)
		before := r.messages(5)
		lost := r.messages(40)
		after := r.messages(5)
		for _, m := range before {
			agent.send(m.To(ph.Pub))
		}
		p.WantMessages(h.agent, before...)
		p.wantConfirmed()
		proxy.Freeze()
		for _, m := range lost {
			agent.send(m.To(ph.Pub))
		}
		agent.wantNothing() // the relay still considers the phone online

		if round == 1 {
			proxy.Cut() // the relay notices before the phone is back
			agent.WantOffline(ph)
		}
		p = ph.dial() // by another network
		if round == 1 {
			agent.WantOnline(ph)
		}
		for _, m := range after {
			agent.send(m.To(ph.Pub))
		}
		p.WantMessages(h.agent, lost...)
		p.WantMessages(h.agent, after...)
		p.wantConfirmed()
		ph.leave(p, agent)
	}
}

// The same for the agent, which has a mailbox as well.
func hostileSilentAgent(t *testing.T, r *relay) {
	h := r.namespace(t)
	proxy := r.proxy(t)
	agent := h.dialAgent(dialOptions{through: proxy})
	ph := h.phone(agent)
	p := ph.dialSeen(agent)
	agent.confirmByActivity()
	proxy.Freeze()
	ms := r.messages(40)
	for _, m := range ms {
		p.send(m.To(h.agent.Pub))
	}
	p.wantNothing()
	agent = h.dialAgent()
	agent.WantMessages(ph, ms...)
	agent.wantNothing()
	p.wantNothing() // replacing a connection causes no presence event
}

// A tunnel: the network stops, and then delivers what was under way. Nothing
// comes twice or out of order on that connection.
func hostileTunnel(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	proxy := r.proxy(t)
	p := ph.dial(dialOptions{through: proxy})
	agent.WantOnline(ph)
	var sent []rawpeer.Content
	for range 5 {
		proxy.Freeze()
		for i := range 10 {
			m := r.message("message %d", len(sent))
			m.Live = i%4 == 3
			agent.send(m.To(ph.Pub))
			sent = append(sent, m)
		}
		agent.wantNothing()
		proxy.Thaw()
	}
	p.WantMessages(h.agent, sent...)
	p.wantConfirmed()
}

// A reader that stalls is dropped at some point; those who send to it, and
// everybody else, are not held up.
func hostileStalled(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	stalled := all[0]
	other := all[1]
	proxy := r.proxy(t)
	stalled.dial(dialOptions{through: proxy})
	agent.WantOnline(stalled)
	p := other.dial()
	agent.WantOnline(other)
	proxy.Freeze()
	big := paddedTo(maxLiveFrame, r.liveMessage("big"))
	for i := range 64 { // 32 MiB
		agent.send(big.To(stalled.Pub))
		m := r.liveMessage("message %d", i)
		agent.send(m.To(other.Pub))
		for { // skip presence events about the stalled phone
			f := p.want("the message")
			if f.GetPresenceEvent() == nil {
				if string(f.GetMessage().GetCiphertext()) != string(m.Ciphertext) {
					p.failUnexpected("the message", f)
				}
				break
			}
		}
	}
	// The agent gets no error about the stalled phone, only reports that it is offline.
	agent.send(rawpeer.PresenceRequest())
	for {
		f := agent.want("PresenceList")
		if f.GetPresenceList() != nil {
			break
		}
		if f.GetPeerOffline() == nil && f.GetPresenceEvent() == nil {
			agent.failUnexpected("PeerOffline or OFFLINE", f)
		}
	}
}

// Garbage from unauthenticated connections does not disturb the members.
func hostileGarbage(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for i := range 100 {
		unauthenticated := r.unauthenticated(t)
		for range i%3 + 1 {
			unauthenticated.sendRaw(rawpeer.Random(i * 13))
		}
		if i%2 == 0 {
			unauthenticated.drop()
		}
		m := r.message("message %d", i)
		agent.send(m.To(ph.Pub))
		p.WantMessages(h.agent, m)
	}
	agent.wantNothing()
}

// When a sender disconnects abruptly, its complete frames are delivered in order, and a partial one
// is dropped.
func hostileHangUp(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	ms := r.messages(60)
	next := 0
	var got []string
	collect := func() {
		for len(got) < next {
			if f := agent.want("a message"); f.GetPresenceEvent() == nil {
				got = append(got, labelOf(f.GetMessage().GetCiphertext()))
			}
		}
	}
	for round := range 6 {
		p := ph.dial()
		for range 10 {
			if err := p.post(ms[next].To(h.agent.Pub)); err != nil {
				t.Fatalf("failed to send: %v", err)
			}
			next++
		}
		switch round % 3 {
		case 0:
			p.wantNothing()
			p.drop()
		case 1:
			// The close frame is read after the messages. The library waits only five seconds for
			// the answer. Without one, a new connection would cut off what a slow relay has not
			// read.
			if p.conn.Close(websocket.StatusNormalClosure, "") != nil {
				collect()
			}
		case 2:
			p.wantNothing()
			// And half a frame more.
			w, err := p.conn.Writer(t.Context(), websocket.MessageBinary)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = w.Write(make([]byte, 40_000))
			p.drop()
		}
	}
	collect()
	for i, label := range got {
		if label != labelOf(ms[i].Ciphertext) {
			t.Fatalf("message %d is %q, want %q", i, label, labelOf(ms[i].Ciphertext))
		}
	}
}
