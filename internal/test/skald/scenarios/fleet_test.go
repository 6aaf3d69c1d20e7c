package scenarios

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// poll returns the row of a namespace in `admin list`, and checks its total.
func (w *world) poll(h *namespace, total int64) admin.Group {
	w.T.Helper()
	w.Settle()
	all, err := w.operator().List(w.T.Context())
	w.must(err)
	i := slices.IndexFunc(all, func(g admin.Group) bool { return g.ID == id(h) })
	if i < 0 || all[i].MessagesTotal == nil || all[i].Generation == "" {
		w.T.Fatalf("List = %+v, want the namespace with a total and a generation", all)
	}
	if got := *all[i].MessagesTotal; got != total {
		w.T.Errorf("messages_total = %d, want %d", got, total)
	}
	return all[i]
}

func TestFleet_ADeadComputerIsAwayWhileItsPhoneIsConnected(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		died := time.Now()
		agent.Drop()
		w.Sleep(time.Hour)
		h.phones[0].connect()
		who := w.poll(h, 0).Who
		if computer := who[0]; computer.Role != "agent" || computer.Connections != 0 || !computer.Seen.Equal(died) || who[1].Connections != 1 {
			t.Errorf("List has the peers %+v, want a computer that is away since %v, and a connected phone", who, died)
		}
	})
}

func TestFleet_TheTotalCountsEachAcceptedStoredMessageOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		awake := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		w.poll(h, 0)

		live := w.message(10).To(h.phones[0].Pub)
		live.GetMessage().Live = true
		agent.send(live)
		awake.want("a live message")
		w.poll(h, 0)

		awake.post(h.agent, w.message(10))
		agent.want("a message")
		for range 3 {
			agent.post(h.phones[1], w.message(10))
		}
		agent.WantError("queue_full")
		w.poll(h, 3)

		_, err := w.operator().Purge(t.Context(), admin.Request{ID: id(h)})
		w.must(err)
		w.Sleep(26 * time.Hour)
		w.Restart()
		w.poll(h, 3)
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 2 })
}

func TestFleet_AnAlarmCountsWhenItFires(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWithAlarm(15 * time.Minute)
		w.poll(h, 0)
		w.Sleep(time.Hour)
		w.poll(h, 1)
	})
}

func TestFleet_TheTotalKeepsTheCountOfAPhoneThatGoes(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(3)
		phones := slices.Clone(h.phones)
		for _, phone := range phones {
			agent.post(phone, w.message(10))
		}
		before := w.poll(h, 3)

		h.phones = h.phones[1:]
		h.pair(agent, phones[0])
		agent.post(phones[0], w.message(10))
		w.poll(h, 4)

		_, err := w.operator().Revoke(t.Context(), admin.Request{ID: id(h), Peer: phones[1].id()})
		w.must(err)
		w.poll(h, 4)

		h.phones = nil
		h.authorize(agent)
		w.Sleep(2 * time.Hour)
		if after := w.poll(h, 4); after.Peers != 1 || after.Generation != before.Generation {
			t.Errorf("List = %+v, want only the computer, in the generation %s", after, before.Generation)
		}
	})
}

func TestFleet_ACustomerWhoComesBackHasANewGeneration(t *testing.T) {
	inShortDays(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		agent.post(h.phones[0], w.message(10))
		first := w.poll(h, 1).Generation
		_, err := w.operator().Forget(t.Context(), admin.Request{ID: id(h)})
		w.must(err)
		agent.wantEnd(gateway.ClosePolicy)
		h.agent.connect().close()
		second := w.poll(h, 0).Generation
		w.Sleep(w.Cfg.Limits.Skald.NamespaceTTL + time.Second)
		h.agent.connect()
		if third := w.poll(h, 0).Generation; first == second || second == third || first == third {
			t.Errorf("the generations are %s, %s and %s, want three different ones", first, second, third)
		}
		got := slices.DeleteFunc(w.logLines("event", "why"), func(line string) bool { return !strings.Contains(line, "event=deleted") })
		if want := []string{"group erased event=deleted why=erased", "group expired event=deleted why=expired"}; !slices.Equal(got, want) {
			t.Errorf("the log has %q, want %q", got, want)
		}
	})
}

func TestFleet_ForgetLeavesNoItemWithTheID(t *testing.T) {
	for name, deleteFirst := range map[string]bool{"a namespace": false, "one that its computer has deleted": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				w.SetQuota("messages-per-day=100")
				other, itsAgent := w.namespaceWith(0)
				itsAgent.close()
				// The items of two days exist in the first hour of a day.
				w.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(24*time.Hour - time.Minute)))
				h, _ := w.namespaceWithAlarm(time.Hour)
				agent := h.agent.connect()
				for range 2 {
					agent.post(h.phones[0], w.message(10))
					w.Sleep(2 * time.Minute)
				}
				var wantErr error
				if deleteFirst {
					h.agent.askToForget(func(*skaldpb.Auth) {})
					wantErr = admin.ErrNobody
				}
				if _, err := w.operator().Forget(t.Context(), admin.Request{ID: id(h)}); !errors.Is(err, wantErr) {
					t.Fatalf("Forget = %v, want %v", err, wantErr)
				}
				if left := w.ItemsWith(h.ns.Hex()); len(left) > 0 {
					t.Errorf("after Forget, the id is in the items %v, want none", left)
				}
				if kept := w.ItemsWith(other.ns.Hex()); len(kept) != 3 {
					t.Errorf("another namespace has the items %v, want its agent, its root and its sweep", kept)
				}
			})
		})
	}
}
