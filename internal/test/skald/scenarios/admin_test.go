package scenarios

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
	"blindpost/shared/table/bolt"
)

// operator returns the relay's admin API.
func (w *world) operator() *admin.Admin { return w.Node.Admin(nil) }

// wantNoSecrets checks that an admin call has succeeded, and that its answer contains no token or
// payload. Member keys are allowed, because the operator has no other name for members.
func (w *world) wantNoSecrets(answer any, err error) {
	w.T.Helper()
	b, failed := json.Marshal(answer)
	if err != nil || failed != nil {
		w.T.Fatalf("the admin call or the encoding of its answer failed: %v", errors.Join(err, failed))
	}
	for _, kind := range []string{"a token", "a payload"} {
		if of := w.Secrets.Find(b, kind); of != "" {
			w.T.Errorf("an admin answer leaks %s", of)
		}
	}
}

func id(h *namespace) string { return "skald/" + h.ns.Hex() }

func (m *member) id() string { return hex.EncodeToString(m.Pub) }

// Overview, List and Show report consistent counts of peers, connections and waiting messages.
func TestAdmin_Sees(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		other, _ := w.namespaceWith(1)
		awake := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		agent.post(h.phones[1], w.message(100))
		agent.post(h.phones[1], w.message(100))
		w.Sleep(time.Hour)
		o, err := w.operator().Overview(t.Context())
		w.wantNoSecrets(o, err)
		if p := o.Protocols[0]; p.Name != "skald" || p.Groups != 2 || p.Online != 2 || p.Peers != 5 || p.Connections != 3 || p.Waiting != 2 || p.WaitingBytes < 200 || p.Oldest == nil || time.Since(*p.Oldest) < time.Hour {
			t.Errorf("Overview = %+v, want 2 groups online, 5 peers, 3 connections and 2 messages that are an hour old", p)
		}
		all, err := w.operator().List(t.Context())
		w.wantNoSecrets(all, err)
		if len(all) != 2 {
			t.Errorf("List returned %d groups, want 2", len(all))
		}
		g, err := w.operator().Show(t.Context(), admin.Request{ID: id(h)[:20], Addresses: true})
		w.wantNoSecrets(g, err)
		if len(g.Who) != 3 || g.Who[0].Role != "agent" || len(g.Who[0].Addresses) != 1 || g.Who[0].Since == nil {
			t.Fatalf("Show = %+v, want 3 members, first the connected agent with its address", g)
		}
		for _, p := range g.Who[1:] {
			if sleeps := p.ID == h.phones[1].id(); p.State != "authorised" || (p.Waiting == 2) != sleeps || (p.Connections == 0) != sleeps || (p.Seen != nil) != sleeps || p.Push == "" {
				t.Errorf("Show lists %+v, want an authorised phone with a push token (offline with 2 messages: %t)", p, sleeps)
			}
		}
		if g, err = w.operator().Show(t.Context(), admin.Request{ID: id(h)}); err != nil || len(g.Who[0].Addresses) > 0 {
			t.Errorf("Show without Addresses = %+v, %v, want no addresses", g, err)
		}
		if _, err := w.operator().Show(t.Context(), admin.Request{ID: "skald/"}); !errors.Is(err, admin.ErrNobody) {
			t.Errorf("Show of a bare protocol name = %v, want ErrNobody", err)
		}
		twin := w.namespace()
		for twin.ns.Hex()[0] != h.ns.Hex()[0] {
			twin = w.namespace()
		}
		twin.agent.connect()
		if _, err := w.operator().Show(t.Context(), admin.Request{ID: "skald/" + h.ns.Hex()[:1]}); !errors.Is(err, admin.ErrMany) {
			t.Errorf("Show of an ambiguous prefix = %v, want ErrMany", err)
		}
		if _, err := w.operator().Revoke(t.Context(), admin.Request{ID: id(other), Peer: h.phones[0].id()}); !errors.Is(err, admin.ErrNobody) {
			t.Errorf("Revoke of another namespace's phone = %v, want ErrNobody", err)
		}
		awake.wantNothing()
	})
}

// A client that the operator revokes is out as if its agent had done so, and the next list of the agent
// does not bring it back.
func TestAdmin_Revokes(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		bad := h.phones[0]
		good := h.phones[1]
		p := bad.connect()
		q := good.connect()
		agent.WantOnline(bad)
		agent.WantOnline(good)
		p.WantOnline(good)
		done, err := w.operator().Revoke(t.Context(), admin.Request{ID: id(h), Peer: bad.id()[:10]})
		if err != nil || done.Peer != bad.id() || done.Count != 1 {
			t.Fatalf("Revoke = %+v, %v, want count 1 for %s", done, err, bad.id())
		}
		p.wantEnd(gateway.ClosePolicy)
		agent.WantOffline(bad)
		q.WantOffline(bad)
		agent.send(rawpeer.Authorize(bad.Pub, good.Pub))
		agent.WantAuthorizeOk(1)
		bad.authenticate().wantRefusal("unauthorized")
		agent.post(good, w.message(10))
		q.want("a message")
		if _, err := w.operator().Revoke(t.Context(), admin.Request{ID: id(h), Peer: h.agent.id()}); !errors.Is(err, core.ErrCannot) {
			t.Errorf("Revoke of the agent = %v, want ErrCannot", err)
		}
	})
}

// A suspended namespace is refused, even after a restart and past its TTL. Its stored messages are
// delivered once it is resumed.
func TestAdmin_Suspends(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		msg := w.message(50)
		agent.post(phone, msg)
		done, err := w.operator().Suspend(t.Context(), admin.Request{ID: id(h)})
		if err != nil || done.Count != 1 {
			t.Fatalf("Suspend = %+v, %v, want count 1", done, err)
		}
		agent.wantEnd(gateway.ClosePolicy)
		h.agent.authenticate().wantRefusal("rate_limited")
		phone.authenticate().wantRefusal("rate_limited")
		w.Restart()
		h.agent.authenticate().wantRefusal("rate_limited")
		w.Sleep(time.Hour)
		g, err := w.operator().Show(t.Context(), admin.Request{ID: id(h)})
		if err != nil || !g.Suspended {
			t.Fatalf("Show = %+v, %v, want a suspended namespace", g, err)
		}
		if _, err := w.operator().Resume(t.Context(), admin.Request{ID: id(h)}); err != nil {
			t.Fatal(err)
		}
		p := phone.connect()
		p.WantMessages(h.agent, msg)
		h.agent.connect()
		p.WantOnline(h.agent)
		if _, err := w.operator().Suspend(t.Context(), admin.Request{ID: id(h)}); err != nil {
			t.Fatal(err)
		}
		w.Sleep(8 * 24 * time.Hour)
		h.agent.authenticate().wantRefusal("rate_limited")
	})
}

// A suspended namespace takes no new phone. The token is not used up, so it works once the namespace is resumed.
func TestAdmin_SuspendsPairing(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		token := h.openWindow(agent, 300, 300)
		if _, err := w.operator().Suspend(t.Context(), admin.Request{ID: id(h)}); err != nil {
			t.Fatal(err)
		}
		w.Sleep(time.Minute)
		phone := h.phone()
		phone.dialPairing(token).wantRefusal("rate_limited")
		phone.dialPairing(rawpeer.Random(32)).wantRefusal("rate_limited")
		if _, err := w.operator().Resume(t.Context(), admin.Request{ID: id(h)}); err != nil {
			t.Fatal(err)
		}
		agent = h.agent.connect()
		agent.wantNothing()
		phone.dialPairing(token).WantAuthOk(h.ns)
		agent.WantClientPaired(phone)
	})
}

// Purged messages are not delivered, and they make room for later ones.
func TestAdmin_Purges(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		phone := h.phones[0]
		for range 200 {
			agent.post(phone, w.message(10))
			w.Sleep(time.Second)
		}
		kept := w.message(10)
		agent.post(h.phones[1], kept)
		agent.post(phone, w.message(10))
		agent.WantError("queue_full")
		done, err := w.operator().Purge(t.Context(), admin.Request{ID: id(h), Peer: phone.id()})
		if err != nil || done.Count != 200 {
			t.Fatalf("Purge = %+v, %v, want count 200", done, err)
		}
		later := w.message(10)
		w.Sleep(time.Minute)
		agent.post(phone, later)
		phone.connect().WantMessages(h.agent, later)
		agent.WantOnline(phone)
		h.phones[1].connect().WantMessages(h.agent, kept)
		w.WantAgrees()
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}

// A namespace that is forgotten is gone with everybody in it, connected or not; its agent starts over,
// and its phones have to pair again.
func TestAdmin_Forgets(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(3)
		p := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		agent.post(h.phones[1], w.message(10))
		if _, err := w.operator().Forget(t.Context(), admin.Request{ID: id(h)}); err != nil {
			t.Fatal(err)
		}
		agent.wantEnd(gateway.ClosePolicy)
		p.wantEnd(gateway.ClosePolicy)
		left, err := w.operator().List(t.Context())
		if err != nil || len(left) > 0 {
			t.Errorf("List after Forget = %v, %v, want none", left, err)
		}
		h.phones[0].authenticate().wantRefusal("not_found")
		h.agent.connect().wantNothing()
		h.phones[0].authenticate().wantRefusal("unauthorized")
		w.WantAgrees()
	})
}

// Disconnected peers may come again at once.
func TestAdmin_Disconnects(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		p := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		if done, err := w.operator().Disconnect(t.Context(), admin.Request{ID: id(h), Peer: h.phones[0].id()}); err != nil || done.Count != 1 {
			t.Fatalf("Disconnect of a phone = %+v, %v, want count 1", done, err)
		}
		p.wantEnd(gateway.CloseGoingAway)
		agent.WantOffline(h.phones[0])
		h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		if done, err := w.operator().Disconnect(t.Context(), admin.Request{ID: id(h)}); err != nil || done.Count != 2 {
			t.Fatalf("Disconnect of the namespace = %+v, %v, want count 2", done, err)
		}
		agent.wantEnd(gateway.CloseGoingAway)
	})
}

// Check finds a counter that is wrong, a member whose connection is unknown and orphaned messages.
func TestAdmin_CheckFinds(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		agent.post(h.phones[0], w.message(10))
		w.WantAgrees()
		phone := table.Key{Partition: "g/" + id(h), Sort: "m/" + h.phones[0].id()}
		awake := table.Key{Partition: "g/" + id(h), Sort: "m/" + h.agent.id()}
		was, err := w.Node.Database().Get(t.Context(), awake)
		if err != nil {
			t.Fatal(err)
		}
		msg := table.Key{Partition: "l/nobody", Sort: "0000000000000001"}
		for _, corruption := range []struct {
			say      string
			op, undo table.Op
		}{
			{"counts 0 stored", table.Op{Action: table.Update, Key: phone, Add: map[string]int64{"n": -1}}, table.Op{Action: table.Update, Key: phone, Add: map[string]int64{"n": 1}}},
			{"whose record is missing or does not match", table.Op{Action: table.Update, Key: awake, Set: table.Attrs{"conn": table.String("other")}}, table.Op{Action: table.Put, Key: awake, Set: was.Attrs}},
			{"belongs to no member", table.Op{Action: table.Put, Key: msg, Set: table.Attrs{"at": table.Number(1)}}, table.Op{Action: table.Delete, Key: msg}},
		} {
			for _, step := range []struct {
				op   table.Op
				want int
			}{{corruption.op, 1}, {corruption.undo, 0}} {
				if _, err := w.Node.Database().Write(t.Context(), step.op); err != nil {
					t.Fatal(err)
				}
				c, err := w.operator().Check(t.Context())
				if err != nil || min(len(c.Faults), 1) != step.want || (step.want > 0 && !strings.Contains(strings.Join(c.Faults, "\n"), corruption.say)) {
					t.Errorf("case %q: Check = %v, %v, want this fault: %t", corruption.say, c.Faults, err, step.want > 0)
				}
			}
		}
	})
}

// Backups are taken under load, every third one during a compaction. Each restored database is
// consistent, and has every message that was stored before its backup began.
func TestAdmin_Backups(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		phone := h.phones[0]
		busy, sender := w.namespaceWith(1)
		reader := busy.phones[0].connect()
		folder := rig.DataDir(t)
		for i := range 50 {
			msg := w.message(20)
			agent.post(phone, msg)
			path := filepath.Join(folder, fmt.Sprint(i), standalone.DatabaseFile)
			if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
			if err != nil {
				t.Fatal(err)
			}
			load := w.messages(8, 2000)
			begun := make(chan struct{}, 8)
			var work sync.WaitGroup
			work.Go(func() {
				for _, m := range load {
					if err := sender.trySend(m.To(busy.phones[0].Pub)); err != nil {
						t.Error(err)
					}
					begun <- struct{}{}
				}
			})
			for range 1 + i%7 {
				<-begun
			}
			if i%3 == 0 {
				work.Go(func() {
					if _, err := w.operator().Compact(t.Context()); err != nil && !strings.Contains(err.Error(), "a backup is under way") {
						t.Error(err)
					}
				})
			}
			_, err = w.operator().Storage.Backup(t.Context(), f)
			work.Wait()
			w.Settle()
			reader.WantMessages(busy.agent, load...)
			if err := errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			if _, err := bolt.Verify(path); err != nil {
				t.Fatal(err)
			}
			cfg := w.Cfg
			cfg.DataDir = filepath.Dir(path)
			n, err := standalone.Open(cfg)
			if err != nil {
				t.Fatal(err)
			}
			c, err := n.Admin(nil).Check(t.Context())
			if err != nil || len(c.Faults) > 0 {
				t.Errorf("Check of backup %d = %v, %v, want no faults", i, c.Faults, err)
			}
			g, err := n.Admin(nil).Show(t.Context(), admin.Request{ID: id(h)})
			if err != nil || g.Waiting != i+1 {
				t.Errorf("%d messages wait in backup %d: %v; want %d", g.Waiting, i, err, i+1)
			}
			if err := n.Shutdown(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			w.Sleep(time.Second)
		}
		w.Loud = true // a relay that starts from a backup warns of an unclean shutdown
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}
