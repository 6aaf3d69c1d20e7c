package conformance

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// The limits of section 10 as the specification sets them.
const (
	maxFrame          = 64 << 10
	maxLiveFrame      = 512 << 10
	mailboxCap        = 200
	messagesPerMinute = 60
	connectionsPerIP  = 30
)

// hugeFrame is far beyond every limit.
const hugeFrame = 4 << 20

var section10 = []scenario{
	{Name: "Section10_FrameBeforeAuth", Run: section10PreAuth, Needs: carries(maxFrame + 1)},
	{Name: "Section10_LiveSizeBeforeAuth", Run: preAuthFlood(maxLiveFrame), Needs: carries(maxLiveFrame)},
	{Name: "Section10_MuchBeforeAuth", Run: preAuthFlood(hugeFrame), Needs: carries(hugeFrame)},
	{Name: "Section10_StoredFrame", Run: section10Stored, Needs: carries(maxFrame + 1)},
	{Name: "Section10_LiveFrame", Run: section10Live, Needs: carries(maxLiveFrame + 1)},
	{Name: "Section10_OnlyLiveMessagesMayBeLong", Run: section10OnlyLive, Needs: carries(maxFrame + 1)},
	{Name: "Section10_NoStoredMessageOfLiveSize", Run: section10StoredLong, Needs: carries(maxLiveFrame)},
	{Name: "Section10_LimitsAreSettings", Run: section10Settings,
		Own: &Settings{MessagesPerMinute: unlimited, ConnectionsPerIP: unlimited, MailboxCap: 3, MaxFrame: 4 << 10, MaxLiveFrame: 8 << 10}},
	{Name: "Section10_QueueFull", Run: section10QueueFull},
	{Name: "Section10_MessagesPerConnection", Run: section10Messages, Own: &Settings{ConnectionsPerIP: unlimited}},
	{Name: "Section10_ConnectionsPerIP", Run: section10Connections, Own: &Settings{}},
	{Name: "Section10_ConnectionsPerIPAreEachTheirOwn", Run: section10OtherIP, Own: &Settings{}, Needs: addresses},
}

// paddedAuth returns an Auth of an agent whose frame has exactly size bytes, thanks to a field that
// the relay does not know and has to skip.
func paddedAuth(t *testing.T, p *peer, id *rawpeer.Identity, size int) []byte {
	t.Helper()
	auth := id.AsAgent()
	auth.Signature = id.Sign(p.Nonce)
	data, err := proto.Marshal(rawpeer.Auth(auth))
	if err != nil {
		t.Fatal(err)
	}
	padding := size - len(data) - 5 // tag 2 bytes, length 3 bytes
	if padding < 1<<14 || padding >= 1<<21 {
		t.Fatalf("cannot encode a padding of %d bytes with a length of three bytes", padding)
	}
	data = append(data, 0xa2, 0x06, byte(padding)|0x80, byte(padding>>7)|0x80, byte(padding>>14))
	return append(data, make([]byte, padding)...)
}

// Before authentication, a frame may have exactly 64 KiB.
func section10PreAuth(t *testing.T, r *relay) {
	h := r.namespace(t)
	p := r.unauthenticated(t)
	data := paddedAuth(t, p, h.agent, maxFrame)
	p.sendRaw(data)
	p.WantAuthOk(h.ns)

	t.Run("one more", func(t *testing.T) { h.refuseBeforeAuth(t, maxFrame+1) })
	t.Run("good Auth, one more", func(t *testing.T) {
		p := r.unauthenticated(t)
		p.sendRaw(paddedAuth(t, p, newIdentity(r, "agent"), maxFrame+1))
		p.wantRefusal("payload_too_large")
	})
	p.wantNothing()
}

// Much larger frames are refused too, without affecting other connections.
func preAuthFlood(size int) func(t *testing.T, r *relay) {
	return func(t *testing.T, r *relay) {
		h := r.namespace(t)
		agent := h.dialAgent()
		h.refuseBeforeAuth(t, size)
		agent.wantNothing()
	}
}

// refuseBeforeAuth sends a frame that is too long before authentication.
func (h *namespace) refuseBeforeAuth(t *testing.T, size int) {
	t.Helper()
	p := h.r.unauthenticated(t)
	// Not even a live message, which is allowed that size later.
	f, err := proto.Marshal(paddedTo(size, h.r.liveMessage("flood")).To(h.agent.Pub))
	if err != nil {
		t.Fatal(err)
	}
	p.sendRaw(f)
	p.wantRefusal("payload_too_large")
}

// A stored message may have exactly 64 KiB, whether it is delivered directly or from the mailbox.
func section10Stored(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	whole := paddedTo(maxFrame, r.message("exactly 64 KiB"))
	agent.send(whole.To(ph.Pub))
	p.WantMessages(h.agent, whole)
	p.wantConfirmed()
	ph.leave(p, agent)
	agent.send(whole.To(ph.Pub))
	agent.wantNothing()
	p = ph.dialSeen(agent)
	p.WantMessages(h.agent, whole)
	p.wantConfirmed()

	agent.send(paddedTo(maxFrame+1, r.message("one more")).To(ph.Pub))
	agent.WantError("payload_too_large")
	agent.wantStaysOrGoes()
	p.wantPresenceAbout(agent)
}

// A live message may have exactly 512 KiB. Beyond that the frame need not even be read to its end.
func section10Live(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for _, size := range []int{maxFrame + 1, maxLiveFrame} {
		m := paddedTo(size, r.liveMessage("%d bytes", size))
		agent.send(m.To(ph.Pub))
		p.WantMessages(h.agent, m)
		p.send(m.To(h.agent.Pub))
		agent.WantMessages(ph, m)
	}
	agent.wantNothing()
	data, err := proto.Marshal(paddedTo(maxLiveFrame+1, r.liveMessage("one more")).To(ph.Pub))
	if err != nil {
		t.Fatal(err)
	}
	agent.sendRaw(data)
	agent.WantError("payload_too_large")
	agent.wantStaysOrGoes()
	p.wantPresenceAbout(agent)
}

// The larger limit is for live messages only, not for other frames.
func section10OnlyLive(t *testing.T, r *relay) {
	for name, frame := range map[string]*skaldpb.RelayFrame{
		"PairingStart": rawpeer.PairingStart(rawpeer.Random(maxFrame), 300),
		"Authorize":    rawpeer.Authorize(rawpeer.Random(maxFrame)),
	} {
		t.Run(name, func(t *testing.T) { r.namespace(t).refuseTooLarge(t, frame) })
	}
}

func section10StoredLong(t *testing.T, r *relay) {
	r.namespace(t).refuseTooLarge(t, paddedTo(maxLiveFrame, r.message("stored")).To(rawpeer.Random(32)))
}

func (h *namespace) refuseTooLarge(t *testing.T, frame *skaldpb.RelayFrame) {
	t.Helper()
	data, err := proto.Marshal(frame)
	if err != nil {
		t.Fatal(err)
	}
	agent := h.dialAgent()
	agent.sendRaw(data)
	agent.WantError("payload_too_large")
	agent.wantStaysOrGoes()
}

// The relay exposes the limits via config.
func section10Settings(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	ms := []rawpeer.Content{r.message("small"), paddedTo(4<<10, r.message("all that fits")), r.message("third")}
	for _, m := range ms {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	agent.send(r.message("fourth").To(ph.Pub))
	agent.WantError("queue_full")
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, ms...)
	live := paddedTo(8<<10, r.liveMessage("live"))
	agent.send(live.To(ph.Pub))
	p.WantMessages(h.agent, live)
	p.send(paddedTo(4<<10+1, r.message("too long")).To(h.agent.Pub))
	p.WantError("payload_too_large")
	p.wantStaysOrGoes()
}

// 200 stored messages for each recipient; the next is refused until the queue
// is drained, and the refusal costs nothing else.
func section10QueueFull(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	ph := all[0]
	other := all[1]
	ms := r.messages(mailboxCap)
	for _, m := range ms {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	for range 3 {
		agent.send(r.message("too many").To(ph.Pub))
		agent.WantError("queue_full")
	}
	elsewhere := r.message("elsewhere")
	agent.send(elsewhere.To(other.Pub))
	agent.wantNothing()
	q := other.dialSeen(agent)
	q.WantMessages(h.agent, elsewhere)

	p := ph.dialSeen(agent, q)
	p.WantMessages(h.agent, ms...)
	p.wantConfirmed()
	ph.leave(p, agent, q)
	again := r.messages(mailboxCap)
	for _, m := range again {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	agent.send(r.message("too many").To(ph.Pub))
	agent.WantError("queue_full")
	ph.dialSeen(agent, q).WantMessages(h.agent, again...)
}

// 60 messages per minute and connection. A budget that refills by the second is
// as good as one that refills by the minute.
func section10Messages(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	p := ph.dial()
	agent.WantOnline(ph)
	since := time.Now()
	const sent = messagesPerMinute + 20
	ms := r.messages(sent)
	for i := range ms {
		ms[i].Live = i%2 == 0
		if p.post(ms[i].To(h.agent.Pub)) != nil {
			break // the relay may hang up on a flooder
		}
	}
	agent.WantMessages(ph, ms[:messagesPerMinute]...)
	p.WantError("rate_limited")
	got := 0
	for {
		e, err := agent.next(300 * time.Millisecond)
		if err != nil {
			break
		}
		if e.frame.GetMessage() != nil {
			got++
		}
	}
	if seconds := int(time.Since(since)/time.Second) + 1; got > seconds {
		t.Errorf("%d messages within %d s, want at most %d", messagesPerMinute+got, seconds, messagesPerMinute+seconds)
	}
	// The limit is the connection's own.
	p = ph.dial()
	m := r.message("new connection")
	p.send(m.To(h.agent.Pub))
	f := agent.want("the message")
	for f.GetPresenceEvent() != nil { // if the relay hung up, the phone was away
		f = agent.want("the message")
	}
	if string(f.GetMessage().GetCiphertext()) != string(m.Ciphertext) {
		agent.failUnexpected("the message", f)
	}
}

// 30 new connections per minute and IP. The next is refused at the upgrade,
// with a hint when to come back; connected peers stay.
func section10Connections(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	accepted := 1
	for accepted <= connectionsPerIP+3 {
		p, resp, err := r.tryDial(t, "caller", dialOptions{})
		if err != nil {
			wantTooMany(t, resp)
			break
		}
		accepted++
		p.drop()
	}
	if accepted < connectionsPerIP || accepted > connectionsPerIP+2 {
		t.Errorf("%d connections were accepted, want %d to %d", accepted, connectionsPerIP, connectionsPerIP+2)
	}
	agent.wantPresence(h.agent)
	if r.NoHTTP {
		return
	}
	// Health checks do not count as connections.
	if status := r.get(t, "/healthz"); status != http.StatusOK {
		t.Errorf("GET /healthz = %d, want 200", status)
	}
}

func wantTooMany(t *testing.T, resp *http.Response) {
	t.Helper()
	if resp == nil {
		t.Fatal("the connection is refused without an HTTP answer")
	}
	if resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("the upgrade was refused with %s, want 429", resp.Status)
	}
	if after, err := strconv.Atoi(resp.Header.Get("Retry-After")); err != nil || after < 1 || after > 60 {
		t.Errorf("Retry-After = %q, want 1 to 60 seconds", resp.Header.Get("Retry-After"))
	}
}

// One flooder does not lock out other addresses.
func section10OtherIP(t *testing.T, r *relay) {
	for range connectionsPerIP + 10 {
		if p, _, err := r.tryDial(t, "flooder", dialOptions{}); err == nil {
			p.drop()
		}
	}
	if _, resp, err := r.tryDial(t, "flooder", dialOptions{}); err == nil {
		t.Error("the flooder is still let in")
	} else {
		wantTooMany(t, resp)
	}
	h := r.namespace(t)
	h.dialAgent(dialOptions{from: "127.0.0.2"}).wantPresence(h.agent)
}
