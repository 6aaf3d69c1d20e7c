package conformance

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"testing"

	"blindpost/shared/dialect/skald/skaldpb"
)

var section6Push = []scenario{
	{Name: "Section6_3_PushForWhoIsAway", Run: section6PushAway, Needs: pushes},
	{Name: "Section6_3_NoPushWithoutReason", Run: section6PushNone, Needs: pushes},
	{Name: "Section6_3_PushOfALongMessageOnlyWakes", Run: section6PushWake, Needs: pushes},
	{Name: "Section4_3_DeviceTokenIsUpdated", Run: section43Token, Needs: pushes},
}

// pushData is what an app finds in a push, on either platform.
type pushData struct {
	NS, From, N, C string
	Wake           bool
}

func decodePush(t *testing.T, push Push) pushData {
	t.Helper()
	if len(push.Payload) > 4096 {
		t.Errorf("the push has %d bytes, want at most 4096", len(push.Payload))
	}
	if !push.Android {
		var p struct {
			D struct {
				NS, From, N, C string
				Wake           bool
			}
		}
		if err := json.Unmarshal(push.Payload, &p); err != nil {
			t.Fatalf("push is no JSON: %v", err)
		}
		return pushData(p.D)
	}
	// Skald does not specify the provider's envelope, so search it for the data.
	var found map[string]any
	var search func(v any)
	search = func(v any) {
		if m, ok := v.(map[string]any); ok {
			if _, ok := m["ns"].(string); ok {
				found = m
				return
			}
			for _, inner := range m {
				search(inner)
			}
		}
	}
	var whole any
	if err := json.Unmarshal(push.Payload, &whole); err != nil {
		t.Fatalf("push is no JSON: %v", err)
	}
	search(whole)
	text := func(key string) string { s, _ := found[key].(string); return s }
	return pushData{NS: text("ns"), From: text("from") + text("sender"), N: text("n"), C: text("c"), Wake: text("wake") == "true"}
}

// wantPush waits for exactly n pushes to the token and returns the last.
func (r *relay) wantPush(t *testing.T, token string, n int) Push {
	t.Helper()
	eventually(t, "a push", func() bool { return len(r.pushesTo(token)) >= n })
	got := r.pushesTo(token)
	if len(got) != n {
		t.Fatalf("want %d pushes, got %d", n, len(got))
	}
	return got[n-1]
}

// A client that is not connected is sent a push with the message in it.
func section6PushAway(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	iphone := h.newPhone()
	android := h.newPhone()
	android.Platform = skaldpb.Platform_PLATFORM_ANDROID
	for _, ph := range []*phone{iphone, android} {
		h.pair(agent, ph)
	}
	h.authorize(agent, iphone, android)
	for _, ph := range []*phone{iphone, android} {
		m := r.message("wake up")
		agent.send(m.To(ph.Pub))
		push := r.wantPush(t, ph.Token, 1)
		if push.Android != (ph == android) {
			t.Error("the push went to the wrong provider")
		}
		got := decodePush(t, push)
		content, err := base64.StdEncoding.DecodeString(got.C)
		if got.NS != hexOf(h.ns) || got.From != hexOf(h.agent.Pub) || got.N != hexOf(m.Nonce) ||
			err != nil || !bytes.Equal(content, m.Ciphertext) {
			t.Errorf("the push does not carry the message (wake: %v)", got.Wake)
		}
		// The push does not count as delivery.
		p := ph.dialSeen(agent)
		p.WantMessages(h.agent, m)
		ph.leave(p, agent)
	}
}

// No push is sent for a live message, to a connected client, or to the agent, which has no token. The witness
// is an offline phone that gets the last message: once its push has come, any wrong one would have too.
func section6PushNone(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	ph := all[0]
	witness := all[1]
	agent.send(r.liveMessage("live").To(ph.Pub))
	agent.WantPeerOffline(ph)
	p := ph.dialSeen(agent)
	m := r.message("connected")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
	p.wantConfirmed()
	agent.close()
	p.WantOffline(h.agent)
	p.send(r.message("for the agent").To(h.agent.Pub))
	p.send(r.message("for the witness").To(witness.Pub))
	p.wantNothing()
	r.wantPush(t, witness.Token, 1)
	if n := len(r.pushesTo(ph.Token)); n > 0 {
		t.Errorf("got %d pushes for a live message or a connected phone, want none", n)
	}
	if n := len(r.pushesTo("")); n > 0 {
		t.Errorf("got %d pushes to an empty token, want none", n)
	}
}

// What does not fit into a push wakes the app only.
func section6PushWake(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	m := paddedTo(20_000, r.message("long"))
	agent.send(m.To(ph.Pub))
	got := decodePush(t, r.wantPush(t, ph.Token, 1))
	if !got.Wake || got.C != "" || got.NS != hexOf(h.ns) {
		t.Errorf("want a push that only wakes, got wake=%v and %d characters", got.Wake, len(got.C))
	}
	ph.dialSeen(agent).WantMessages(h.agent, m)
}

// The device token is updated by each authentication: providers rotate it.
func section43Token(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	old := ph.Token
	ph.leave(p, agent)
	ph.Token = newIdentity(r, "rotated").Token
	ph.leave(ph.dialSeen(agent), agent)
	agent.send(r.message("hello").To(ph.Pub))
	r.wantPush(t, ph.Token, 1)
	if n := len(r.pushesTo(old)); n > 0 {
		t.Errorf("%d pushes to the old token, want none", n)
	}
	// A phone that connects before it has its token keeps the one that is stored, also when
	// it pairs again.
	now := ph.Token
	ph.Token = ""
	p = ph.dialSeen(agent)
	p.want("the message")
	p.wantConfirmed()
	ph.leave(p, agent)
	agent.send(r.message("again").To(ph.Pub))
	r.wantPush(t, now, 2)
	pending := h.newPhone()
	h.pair(agent, pending)
	first := pending.Token
	pending.Token = ""
	h.pair(agent, pending)
	h.authorize(agent, ph, pending)
	agent.send(r.message("later").To(pending.Pub))
	r.wantPush(t, first, 1)
	// A phone that has never given one gets no push.
	quiet := h.newPhone()
	witness := h.newPhone()
	quiet.Token = ""
	h.pair(agent, quiet)
	h.pair(agent, witness)
	h.authorize(agent, ph, pending, quiet, witness)
	agent.send(r.message("quiet").To(quiet.Pub))
	agent.send(r.message("loud").To(witness.Pub))
	r.wantPush(t, witness.Token, 1)
	if n := len(r.pushesTo("")); n > 0 {
		t.Errorf("got %d pushes to an empty token, want none", n)
	}
}
