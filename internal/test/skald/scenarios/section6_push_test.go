package scenarios

import (
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/push"
)

// Section 6.3: a stored message for a client with a token causes a push, with the message in it if it fits.
func TestSection6_Push(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		ios := h.phones[0]
		android := h.phones[1]
		none := h.phone()
		none.Token = "" // it has never given one
		h.pair(agent, none)
		android.Platform = 2 // changes when it connects
		android.connect().close()
		agent.WantOnline(android)
		agent.WantOffline(android)
		for _, c := range []struct {
			name string
			to   *member
			size int
			want push.Kind
			on   push.Platform
		}{
			{"small to iOS", ios, 1000, push.Content, push.IOS},
			{"large to iOS", ios, 5000, push.Wake, push.IOS},
			{"small to Android", android, 1000, push.Content, push.Android},
			{"large to Android", android, 60_000, push.Wake, push.Android},
			{"no token", none, 1000, 0, 0},
			{"the agent to itself", h.agent, 1000, 0, 0},
		} {
			agent.post(c.to, w.message(c.size))
			got := w.Pushes.Take()
			switch {
			case c.want == 0 && len(got) != 0:
				t.Errorf("%s: %d pushes, want none", c.name, len(got))
			case c.want == 0:
			case len(got) != 1:
				t.Errorf("%s: %d pushes, want one", c.name, len(got))
			case got[0].Kind != c.want || got[0].Platform != c.on || got[0].Token != c.to.Token:
				t.Errorf("%s: got the push %v, want a %v push on %v to the phone's token", c.name, got[0], c.want, c.on)
			case len(got[0].Payload) == 0 || len(got[0].Payload) > push.MaxPayload:
				t.Errorf("%s: payload of %d bytes, want 1 to %d", c.name, len(got[0].Payload), push.MaxPayload)
			}
		}
		live := w.message(10)
		live.Live = true
		agent.want("its message to itself")
		agent.post(ios, live)
		agent.want("PeerOffline")
		if got := w.Pushes.Take(); len(got) != 0 {
			t.Error("a live message was pushed")
		}
	})
}

// A token that the provider does not know is forgotten, until the phone brings
// one again; any other failure is tried again.
func TestSection6_PushFailures(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		w.Pushes.FailNext(bubble.ErrProvider, bubble.ErrProvider)
		start := time.Now()
		agent.post(phone, w.message(10))
		w.Sleep(time.Minute)
		got := w.Pushes.Take()
		if len(got) != 3 || got[2].Err != nil {
			t.Fatalf("%d attempts, want 3", len(got))
		}
		if d := got[2].At.Sub(start); d > 10*time.Second {
			t.Errorf("the third attempt came after %v, want at most 10s", d)
		}

		w.Pushes.FailNext(bubble.ErrProvider)
		agent.post(phone, w.message(10))
		p := phone.connect(dialOptions{mode: unresponsive}) // before the second attempt: there is nothing to wake
		agent.WantOnline(phone)
		w.Sleep(9 * time.Second) // later it would be woken because it does not answer
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d attempts for a phone that came by itself, want 1", len(got))
		}
		p.Drop() // but it has confirmed nothing
		agent.WantOffline(phone)
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d pushes for a phone that went without confirming, want 1", len(got))
		}

		w.Pushes.FailNext(push.ErrTokenGone)
		agent.post(phone, w.message(10))
		agent.post(phone, w.message(10))
		w.Sleep(time.Hour)
		if got := w.Pushes.Take(); len(got) != 1 || got[0].Err != push.ErrTokenGone {
			t.Errorf("%d pushes to a token that is gone, want 1", len(got))
		}

		phone.Token = "device-another-token"
		phone.connect().close()
		agent.WantOnline(phone)
		agent.WantOffline(phone)
		agent.post(phone, w.message(10))
		if got := w.Pushes.Take(); len(got) != 1 || got[0].Token != phone.Token {
			t.Errorf("%d pushes to the new token, want 1", len(got))
		}
	})
}

// A provider's late report that the old token is gone does not delete the new token.
func TestSection6_TokenIsReplacedDuringThePush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		w.Pushes.FailNext(push.ErrTokenGone)
		w.Pushes.Delay.Store(int64(5 * time.Second))
		agent.post(phone, w.message(10))
		w.Sleep(time.Second)
		phone.Token = "device-another-token"
		phone.connect().close()
		agent.WantOnline(phone)
		agent.WantOffline(phone)
		w.Sleep(time.Minute)
		if got := w.Pushes.Take(); len(got) != 1 || got[0].Err == nil {
			t.Fatalf("%d pushes, want the one that fails", len(got))
		}
		agent.post(phone, w.message(10))
		w.Sleep(time.Minute)
		if got := w.Pushes.Take(); len(got) != 1 || got[0].Token != phone.Token {
			t.Errorf("%d pushes to the new token, want 1", len(got))
		}
	})
}
