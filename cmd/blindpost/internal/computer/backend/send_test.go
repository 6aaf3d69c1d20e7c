package backend

import (
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/client/skald"
)

func withToken(c *skald.ClientConfig) {
	c.DeviceToken = "token"
	c.Platform = skald.PlatformAndroid
}

func (p *phone) quiet(n int) string {
	return fmt.Sprintf(`{"phone":%q,"kind":"part","body":{"n":%d},"quiet":true}`, p.key, n)
}

func wantPushes(w *bubble.World, count int, after string) {
	w.T.Helper()
	w.Sleep(time.Hour)
	if got := len(w.Pushes.Take()); got != count {
		w.T.Errorf("%d pushes after %s, want %d", got, after, count)
	}
}

func TestQuietMessagesDoNotRing(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		b := start(w, state)
		p := pair(w, b, withToken)
		p.sleep()
		sent := 0
		send := func(params func(int) string) {
			want(t, b.Call("send", params(sent)), `{"result":{"id":"?"}}`)
			sent++
		}
		for range 21 {
			send(p.quiet)
		}
		wantPushes(w, 0, "quiet messages")
		w.Restart()
		send(p.quiet)
		wantPushes(w, 0, "the relay's restart")
		w.Crash()
		w.Open()
		send(p.quiet)
		wantPushes(w, 0, "the relay's crash")
		b.Input("").Ends(0)
		b = start(w, state)
		send(p.quiet)
		wantPushes(w, 0, "the child's restart")

		send(p.numbered)
		send(p.quiet)
		wantPushes(w, 1, "an ordinary message between quiet ones")
		w.Restart()
		wantPushes(w, 0, "another restart")

		// The crash loses the retry of a push, and the newest message is a quiet one.
		w.Pushes.FailNext(bubble.ErrProvider)
		send(p.numbered)
		send(p.quiet)
		w.Pushes.Take()
		w.Crash()
		w.Open()
		wantPushes(w, 1, "a failed push and a crash")

		p.wake(w)
		for n := range sent {
			want(t, string((<-p.messages).Payload.Body), fmt.Sprintf(`{"n":%d}`, n))
		}
	})
}

func TestAFullMailboxDropsOnlyExpendableMessages(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		const mailboxCap = 200
		b := start(w, newState(t))
		p := pair(w, b, withToken)
		p.sleep()
		expendable := func(n int, more string) string {
			return fmt.Sprintf(`{"phone":%q,"kind":"part","body":{"n":%d},"expendable":true%s}`, p.key, n, more)
		}
		wantReason(t, b.Call("send", expendable(0, `,"live":true`)), "invalid")
		want(t, b.Call("send", p.numbered(0)), `{"result":{"id":"?"}}`)
		for n := 1; n < mailboxCap; n++ {
			want(t, b.Call("send", expendable(n, `,"quiet":true`)), `{"result":{"id":"?"}}`)
		}
		wantPushes(w, 1, "an ordinary message and quiet ones")
		wantReason(t, b.Call("send", p.numbered(-1)), "queue_full")
		want(t, b.Call("send", expendable(mailboxCap, "")), `{"result":{"id":"?"}}`)
		wantPushes(w, 1, "an expendable message to a full mailbox")

		p.wake(w)
		for n := range mailboxCap + 1 {
			if n != 1 {
				want(t, string((<-p.messages).Payload.Body), fmt.Sprintf(`{"n":%d}`, n))
			}
		}
	})
}

func TestASendAfterARevocationFails(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		revoked := pair(w, b)
		loggedOut := pair(w, b)
		other := pair(w, b)
		logout := must(loggedOut.NewPayload(skald.KindLogout, nil))
		must(loggedOut.Submit(t.Context(), logout))
		b.Event(`{"kind":"logout"}`)

		// Without a connection pair waits, and holds up the revocations behind it.
		w.Shutdown(0)
		b.Request("pair", "")
		b.Request("revoke", fmt.Sprintf(`{"phone":%q}`, revoked.key))
		b.Request("ack", fmt.Sprintf(`{"id":%q}`, logout.ID))
		asked := time.Now()
		for _, p := range []*phone{revoked, loggedOut} {
			wantReason(t, b.Call("send", p.live()), "unknown_phone")
			wantReason(t, b.Call("send", p.numbered(0)), "unknown_phone")
		}
		if took := time.Since(asked); took != 0 {
			t.Errorf("the sends failed after %v, want before the revocations are stored", took)
		}
		w.Open()
		want(t, b.Call("send", other.numbered(0)), `{"result":{"id":"?"}}`)
	})
}

func TestARevokedPhoneCanPairAgain(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		store := &skald.MemoryStore{}
		sameKeys := func(c *skald.ClientConfig) { c.Store = store }
		p := pair(w, b, sameKeys)
		b.Request("revoke", fmt.Sprintf(`{"phone":%q}`, p.key))
		wantReason(t, b.Call("send", p.numbered(0)), "unknown_phone")
		want(t, b.Response(), `{"result":{"confirmed":true}}`)
		p.sleep()
		if n := len(p.messages); n != 0 {
			t.Errorf("the revoked phone got %d messages, want none", n)
		}

		again := pair(w, b, sameKeys)
		want(t, b.Call("send", p.numbered(1)), `{"result":{"id":"?"}}`)
		want(t, string((<-again.messages).Payload.Body), `{"n":1}`)
	})
}
