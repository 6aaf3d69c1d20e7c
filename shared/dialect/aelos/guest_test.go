package aelos

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// These tests check the limits that protect a boat and its other viewers from one misbehaving viewer.

// guest connects a viewer for the user sub and waits for the reply to its hello, which may be
// delayed if the boat is full.
func (w *world) guest(sub string, node ...int) *peerLink {
	w.t.Helper()
	l := w.dial(node...).hello("viewer", 2, with(viewerClaims("org", "boat"), "sub", sub))
	select {
	case <-l.first:
	case <-time.After(time.Minute):
		w.t.Errorf("%s has no answer", l.id)
	}
	return l
}

// A handshake frame of 4 KiB is forwarded. A larger one is not, and its sender is disconnected.
func TestLargeHandshakesEndWithTheirSender(t *testing.T) {
	const large = `{"t":"error","code":"limit","msg":"the handshake is larger than allowed"}`
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		tag := w.tagOf(v)
		boat.got()
		v.got()
		fit := strings.Repeat("A", 4<<10-len(`{"t":"hs1","vs":"","e":""}`))
		v.say(`{"t":"hs1","vs":"","e":%q}`, fit)
		boat.want(`{"t":"hs1","vs":"` + tag + `","e":"` + fit + `"}`)
		v.say(`{"t":"hs1","vs":"","e":%q}`, fit+"A")
		v.want(large)
		v.wantClosed(gateway.CloseTooLarge)
		boat.want(viewers(0, nil, []string{tag}))
		boat.say(`{"t":"hs2","vs":%q,"e":%q,"s":""}`, tag, fit)
		boat.want(large)
		boat.wantClosed(gateway.CloseTooLarge)
	})
}

// A guest that keeps reconnecting to send handshakes cannot exceed the rate limit, get the boat
// closed for replying, or use up the other viewers' share.
func TestHandshakesOfAllViewersTogether(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		friend := w.guest("friend")
		heard := 0
		answer := func() {
			for _, f := range boat.got() {
				if strings.Contains(f, `"hs1"`) {
					heard++
					boat.say(`{"t":"hs2","vs":%q,"e":"x","s":"y"}`, strings.Split(f, `"`)[7])
				}
			}
		}
		friend.got()
		for range 5 {
			g := w.guest("guest")
			for range 20 {
				g.say(`{"t":"hs1","vs":"","e":"x"}`)
				answer()
			}
			g.wantOpen()
			g.hangUp()
		}
		if heard != 10 { // one user gets a quarter of the limit of 40
			t.Errorf("the boat received %d handshakes, want 10", heard)
		}
		boat.wantOpen()
		friend.say(`{"t":"hs1","vs":"","e":"x"}`)
		answer()
		if got := friend.got(); len(got) != 1 || !strings.Contains(got[0], `"hs2"`) {
			t.Errorf("the friend received %q, want one hs2", got)
		}
		// Many guests together use up the boat's limit.
		for i := range 10 {
			g := w.guest(fmt.Sprint("guest", i))
			for range 10 {
				g.say(`{"t":"hs1","vs":"","e":"x"}`)
				answer()
			}
			if i == 9 {
				got := g.got()
				if last := got[len(got)-1]; last != `{"t":"error","code":"limit","msg":"too many handshakes with this boat"}` {
					t.Errorf("the guest received %q, want a limit error last", got)
				}
				g.wantOpen()
			}
			g.hangUp()
		}
		if heard != 40 {
			t.Errorf("the boat received %d handshakes, want 40", heard)
		}
		boat.wantOpen()
		time.Sleep(time.Minute)
		friend.say(`{"t":"hs1","vs":"","e":"x"}`)
		answer()
		if heard != 41 {
			t.Error("a minute later the friend's handshake did not reach the boat")
		}
	}, func(o *worldOptions) {
		o.limits = func(l *Limits) {
			l.Handshakes = 40
			l.BoatFrames = 5
		}
	})
}

// Commands and identify frames share one limit of bytes per minute for each user.
func TestBytesOfCommands(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		tag := w.tagOf(v)
		boat.got()
		v.got()
		command := append([]byte{2}, make([]byte, 499)...)
		identify := append([]byte{4}, make([]byte, 499)...)
		v.send(command)
		v.send(identify)
		if got := boat.got(); len(got) != 2 || !strings.HasPrefix(got[0], "02"+tag) {
			t.Errorf("the boat received %.20q, want the command and the identify frame", got)
		}
		v.send(command)
		v.send(identify)
		v.want(`{"t":"result","id":0,"statusCode":429,"message":"too many commands"}`)
		boat.want()
		v.hangUp() // reconnecting does not reset the limit
		boat.got()
		v = w.controller()
		boat.got()
		v.got()
		v.send(command)
		v.want(`{"t":"result","id":0,"statusCode":429,"message":"too many commands"}`)
		time.Sleep(time.Minute)
		v.send(command)
		v.want()
		if len(boat.got()) != 1 {
			t.Error("a minute later the command did not reach the boat")
		}
	}, func(o *worldOptions) {
		o.limits = func(l *Limits) {
			l.CommandBytes = 1000
			l.MaxFrame = 1000
		}
	})
}

// A viewer that goes on sending commands over its rate is closed.
func TestEndlessCommands(t *testing.T) {
	runScenario(t, func(w *world) {
		w.boat(2)
		v := w.controller()
		v.got()
		command := append([]byte{2}, make([]byte, 20)...)
		for range 50 {
			v.send(command)
		}
		v.wantOpen()
		v.got()
		v.send(command)
		v.want(`{"t":"error","code":"limit","msg":"too many frames on this connection"}`)
		v.wantClosed(gateway.CloseTryLater)
	}, func(o *worldOptions) { o.limits = func(l *Limits) { l.Commands = 5 } })
}

// A user cannot exceed MaxViewersPerSub, but closed connections do not count, nor do other users.
func TestViewersOfOneSub(t *testing.T) {
	runScenario(t, func(w *world) {
		w.boat(2)
		one, two := w.guest("guest"), w.guest("guest")
		one.answer()
		two.answer()
		third := w.guest("guest")
		third.want(`{"t":"error","code":"limit","msg":"the boat already has the maximum number of viewers"}`)
		third.wantClosed(gateway.CloseTryLater)
		w.guest("friend").want(welcome2, online)
		one.hangUp()
		two.end(gateway.CloseAbnormal) // not reported
		w.guest("guest").want(welcome2, online)
		w.guest("guest").want(welcome2, online)
	}, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewersPerSub = 2 } })
}

// The text that peers exchange is forwarded as it was encoded, and does not grow.
func TestForwardedTextDoesNotGrow(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		tag := w.tagOf(v)
		boat.got()
		v.got()
		for _, e := range []string{strings.Repeat("\u2028", 20000), strings.Repeat("<>&", 20000), `\u003c\/é\ud83d\ude00`, `\"\\`} {
			v.say("%s", `{"t":"hs1","vs":"00000000","e":"`+e+`"}`)
			boat.want(`{"t":"hs1","vs":"` + tag + `","e":"` + e + `"}`)
			boat.say("%s", `{"t":"hs2","vs":"`+tag+`","e":"`+e+`","s":"<"}`)
			v.want(`{"t":"hs2","vs":"` + tag + `","e":"` + e + `","s":"<"}`)
		}
	}, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxHandshake = 0 } })
}

// No text frame that is not UTF-8 leaves the relay.
func TestTextThatIsNoUnicode(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		v.got()
		boat.got()
		if err := v.sendErr(bytes.Join([][]byte{[]byte(`{"t":"hs1","vs":"","e":"`), []byte(`"}`)}, []byte{0xff}), true); err != nil {
			t.Fatal(err)
		}
		v.want(unread)
		for _, f := range boat.got() {
			if strings.Contains(f, "hs1") {
				t.Errorf("the boat received %q, want no hs1", f)
			}
		}
	})
}
