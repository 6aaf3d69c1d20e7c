package wiring_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/suite"
	"blindpost/internal/wire/textframes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
)

// openOrdered is open with ordered dispatch: a textPeer has no acknowledgements, like a published
// app, so it loses what API Gateway reorders or refuses.
func openOrdered(t *testing.T, direct bool, env ...string) *stack {
	h := open(t, false, direct, env...)
	h.SetDispatch(apigwtest.Dispatch{Ordered: true})
	return h
}

// textPeer is a Skald peer that sends base64 in text frames, as API Gateway requires.
type textPeer struct {
	*rawpeer.Peer
	t   *testing.T
	ws  *websocket.Conn
	key *rawpeer.Identity
	// presence is the last reported status of each other peer.
	presence map[string]skaldpb.Status
	ok       *skaldpb.AuthOk
}

// newIdentity returns an agent, or an Android phone with the push token that the tests look for.
func newIdentity(name string) *rawpeer.Identity {
	id := rawpeer.New(name)
	id.Token = "the-phones-token"
	id.Platform = skaldpb.Platform_PLATFORM_ANDROID
	return id
}

// dialAndAnswer dials, waits for the challenge and answers it.
func (h *stack) dialAndAnswer(key *rawpeer.Identity, auth *skaldpb.Auth) *textPeer {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	h.t.Cleanup(cancel)
	ws, _, err := websocket.Dial(ctx, h.URL()+"/v1/ws", &websocket.DialOptions{HTTPClient: h.Client()})
	if err != nil {
		h.t.Fatal(err)
	}
	ws.SetReadLimit(-1)
	h.t.Cleanup(func() { _ = ws.CloseNow() })
	c := &textPeer{t: h.t, ws: ws, key: key, presence: map[string]skaldpb.Status{}}
	c.Peer = rawpeer.Over(h.t, key.Name, c.send, func(string) *skaldpb.RelayFrame { return c.read() })
	c.WantChallenge()
	c.Login(key, auth)
	return c
}

// dialAndAuthenticate is dialAndAnswer for a peer that must be let in.
func (h *stack) dialAndAuthenticate(key *rawpeer.Identity, auth *skaldpb.Auth) *textPeer {
	h.t.Helper()
	c := h.dialAndAnswer(key, auth)
	f := c.read()
	c.ok = f.GetAuthOk()
	if c.ok == nil {
		h.t.Fatalf("Auth was answered with %v, want AuthOk", f)
	}
	return c
}

func (h *stack) agent(key *rawpeer.Identity) *textPeer {
	return h.dialAndAuthenticate(key, key.AsAgent())
}

func (h *stack) client(key *rawpeer.Identity, namespace []byte) *textPeer {
	return h.dialAndAuthenticate(key, key.AsClient(namespace))
}

func (c *textPeer) send(f *skaldpb.RelayFrame) {
	c.t.Helper()
	c.sendText(base64.StdEncoding.EncodeToString(rawpeer.Marshal(f)))
}

func (c *textPeer) sendText(text string) {
	c.t.Helper()
	if err := textframes.Write(c.t.Context(), c.ws, []byte(text)); err != nil {
		c.t.Fatal(err)
	}
}

// read returns the next frame. It skips repeated presence events, because several processes may
// report the same change.
func (c *textPeer) read() *skaldpb.RelayFrame {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	kind, text, err := c.ws.Read(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	data, err := base64.StdEncoding.DecodeString(string(text))
	f := new(skaldpb.RelayFrame)
	if kind != websocket.MessageText || err != nil || proto.Unmarshal(data, f) != nil {
		c.t.Fatalf("got %.60q, want a Skald frame as base64 text", text)
	}
	if e := f.GetPresenceEvent(); e != nil {
		key := string(e.GetPubkey())
		if c.presence[key] == e.GetStatus() {
			return c.read()
		}
		c.presence[key] = e.GetStatus()
	}
	return f
}

func (c *textPeer) message(to *rawpeer.Identity, text string, live bool) {
	c.t.Helper()
	c.send(rawpeer.Message(to.Pub, []byte(text), live))
}

func (c *textPeer) wantMessage(from *rawpeer.Identity, text string) {
	c.t.Helper()
	if m := c.read().GetMessage(); string(m.GetCiphertext()) != text || !bytes.Equal(m.GetPeer(), from.Pub) {
		c.t.Fatalf("received the message %.60q, want %q from the given sender", m.GetCiphertext(), text)
	}
}

// pair pairs a phone with the agent and authorizes it.
func (h *stack) pair(agent *textPeer, phone *rawpeer.Identity) {
	h.t.Helper()
	token := bytes.Repeat([]byte{7}, 32)
	agent.send(rawpeer.PairingStart(token, 60))
	agent.WantPairingReady(60)
	p := h.dialAndAuthenticate(phone, phone.AsPairing(agent.key.Namespace(), token))
	_ = p.ws.Close(websocket.StatusNormalClosure, "")
	agent.WantClientPaired(phone)
	agent.send(rawpeer.Authorize(phone.Pub))
	agent.WantAuthorizeOk(1)
}

// This follows frames through the stack: connect, challenge, Auth, live and stored messages, a push
// to a sleeping phone, and its mailbox when it returns. It runs with and without the ingress queue.
func TestWayOfAFrame(t *testing.T) {
	for _, direct := range []bool{false, true} {
		t.Run(map[bool]string{false: "queue", true: "direct"}[direct], func(t *testing.T) {
			h := openOrdered(t, direct)
			agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
			agent := h.agent(agentKey)
			h.pair(agent, phoneKey)
			phone := h.client(phoneKey, agentKey.Namespace())
			agent.WantOnline(phoneKey)
			agent.message(phoneKey, "live", true)
			phone.wantMessage(agentKey, "live")
			phone.message(agentKey, "stored", false)
			agent.wantMessage(phoneKey, "stored")

			// Bad input: text that is not base64, and a frame that fits API Gateway but is too
			// large for the relay.
			phone.sendText(`{"hello":"there"}`)
			phone.message(agentKey, strings.Repeat("x", 65<<10), false)
			phone.WantError("payload_too_large")

			_ = phone.ws.Close(websocket.StatusNormalClosure, "")
			agent.WantOffline(phoneKey)
			agent.message(phoneKey, "for later", false)
			agent.message(phoneKey, "and this", false)
			agent.message(phoneKey, "lost", true)
			agent.WantPeerOffline(phoneKey)
			h.wantPush("the-phones-token", []byte("for later"))
			phone = h.client(phoneKey, agentKey.Namespace())
			phone.wantMessage(agentKey, "for later")
			phone.wantMessage(agentKey, "and this")
			agent.WantOnline(phoneKey)

			for _, secret := range []string{"the-phones-token", "for later", base64.StdEncoding.EncodeToString([]byte("for later")), edgeSecret} {
				if bytes.Contains(h.log.Bytes(), []byte(secret)) {
					t.Errorf("%q was logged", secret)
				}
			}
			if dead := h.Queues.Dead(cmp.Or(h.Ingress, h.Jobs)); len(dead) > 0 {
				t.Errorf("dead jobs: %v", dead)
			}
		})
	}
}

// wantPush waits for a push with a message in it.
func (h *stack) wantPush(token string, ciphertext []byte) {
	h.t.Helper()
	content := []byte(base64.StdEncoding.EncodeToString(ciphertext))
	h.eventually("a push", func() bool {
		return slices.ContainsFunc(h.SNS.Pushes(), func(p inprocess.Push) bool {
			return p.Token == token && p.Android && bytes.Contains(p.Payload, content)
		})
	})
}

// The scheduled sweep deletes an expired namespace.
func TestScheduleSweeps(t *testing.T) {
	h := openOrdered(t, false, "BLINDPOST_NAMESPACE_TTL=1h")
	key := newIdentity("agent")
	agent := h.agent(key)
	_ = agent.ws.Close(websocket.StatusNormalClosure, "")
	group := "g/skald/" + key.Namespace().Hex()
	h.eventually("the agent to be offline", func() bool {
		it, err := h.Table.Get(t.Context(), table.Key{Partition: group, Sort: "m/" + hexOf(key.Pub)})
		return err == nil && it.Attrs["conn"].Str() == ""
	})
	payload, err := os.ReadFile("../../../functions/sweeper/testdata/schedule.json")
	if err != nil {
		t.Fatal(err)
	}
	for ahead := time.Duration(0); ahead <= 2*time.Hour; ahead += 10 * time.Minute { // a longer gap would count as relay downtime
		h.ahead.Store(int64(ahead))
		if out, err := h.Invoke(wiring.Sweeper, payload); err != nil || string(out) != "{}" {
			t.Fatalf("the scheduled sweep = %s, %v, want {}", out, err)
		}
		items, err := table.QueryAll(t.Context(), h.Table, table.Query{Partition: group})
		left := len(items)
		if err != nil || (ahead < time.Hour && left != 2) || (ahead == 2*time.Hour && left != 0) { // member and root item
			t.Errorf("after %v %d items are left, %v, want 2 within the first hour and 0 after two", ahead, left, err)
		}
	}
}

// If $disconnect is lost, the next post detects that the connection has ended, and its member goes offline.
func TestLostDisconnect(t *testing.T) {
	h := openOrdered(t, false)
	agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
	agent := h.agent(agentKey)
	h.pair(agent, phoneKey)
	phone := h.client(phoneKey, agentKey.Namespace())
	agent.WantOnline(phoneKey)
	h.closeUnnoticed(phone)
	agent.message(phoneKey, "are you there", false)
	agent.WantOffline(phoneKey)
	h.wantPush("the-phones-token", []byte("are you there"))
}

// closeUnnoticed closes the connection of a phone that has just paired, and the functions never hear of that. The end of
// its pairing's connection can be late, and must not be taken for this one.
func (h *stack) closeUnnoticed(phone *textPeer) {
	h.t.Helper()
	h.eventually("the pairing's connection to end", func() bool { return h.disconnects.Load() == 1 })
	h.dropDisconnects.Store(true)
	_ = phone.ws.Close(websocket.StatusNormalClosure, "")
	h.eventually("API Gateway to know", func() bool { return h.disconnects.Load() == 2 })
}

func (h *stack) eventually(what string, ok func() bool) {
	h.t.Helper()
	suite.Eventually(h.t, 20*time.Second, what, ok)
}

func hexOf(b []byte) string { return hex.EncodeToString(b) }
