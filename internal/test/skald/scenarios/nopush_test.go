package scenarios

import (
	"testing"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// withdrawToken makes the handshake of a phone that unpairs.
func (m *member) withdrawToken() {
	m.Token = "no-push"
	m.Platform = skaldpb.Platform_PLATFORM_IOS
	m.connect().close()
}

func TestNoPush_SilencesTheAlarmOfADeadComputer(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(2)
		staying := h.phones[1]
		agent.setAlarm(w.repeatingAlarm(1, h.phones...), "ok")
		agent.close()
		h.phones[0].withdrawToken()
		w.Sleep(24 * time.Hour)
		pushes := w.Pushes.Take()
		if len(pushes) != 11 {
			t.Errorf("%d pushes, want the alarm and its ten repeats for one phone", len(pushes))
		}
		for _, p := range pushes {
			if p.Token != staying.Token {
				t.Fatal("a push went to the phone that has withdrawn its token")
			}
		}
	})
}

func TestNoPush_LastsUntilTheNextToken(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		for _, c := range []struct {
			token  string
			pushes int
		}{{"no-push", 0}, {"", 0}, {"no-push", 0}, {phone.Token, 1}, {"", 1}} {
			phone.Token = c.token
			phone.connect().close()
			agent.WantOnline(phone)
			agent.WantOffline(phone)
			w.Sleep(time.Minute)
			w.Pushes.Take()
			agent.post(phone, w.message(10))
			w.wantPushesIn(time.Minute, c.pushes)
		}
	})
}

func TestNoPush_InAPairing(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		again := h.phones[0]
		h.phones = nil // pair lists it anew
		for _, phone := range []*member{again, h.phone()} {
			phone.Token = "no-push"
			h.pair(agent, phone)
			agent.post(phone, w.message(10))
			w.wantPushesIn(time.Minute, 0)
		}
	})
}

func TestNoPush_OfAPendingClient(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		phone := h.phone()
		p := phone.dialPairing(h.openWindow(agent, 0, 300))
		p.WantAuthOk(h.ns)
		p.close()
		agent.WantClientPaired(phone)
		phone.Token = "no-push"
		phone.authenticate().wantRefusal("unauthorized")
		h.phones = append(h.phones, phone)
		h.authorize(agent)
		agent.post(phone, w.message(10))
		w.wantPushesIn(time.Minute, 0)
	})
}
