package backend

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/client/skald"
)

func TestHalfASurrogatePairIsReplaced(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		for sent, wanted := range map[string]string{
			`"Thanks 👍\ud83d"`:         `"Thanks \ud83d\udc4d\ufffd"`,
			`"\uDC4D, the other half"`: `"\ufffd, the other half"`,
			`"\uD83D\uDC4D"`:           `"\uD83D\uDC4D"`,
			`"\ud83d\ud83d\udc4d"`:     `"\ufffd\ud83d\udc4d"`,
			`"\udc4d\ud83d"`:           `"\ufffd\ufffd"`,
			`"\ud83d\u0041\ud7ff"`:     `"\ufffd\u0041\ud7ff"`,
			`"\\ud83d"`:                `"\\ud83d"`,
			`"\\\ud83d"`:               `"\\\ufffd"`,
			`"\\ud83d\udc4d"`:          `"\\ud83d\ufffd"`,
			`["\ud83d","\udc4d"]`:      `["\ufffd","\ufffd"]`,
			`{"\ud83d":1}`:             `{"\ufffd":1}`,
		} {
			must(p.Submit(t.Context(), must(p.NewPayload("answer", json.RawMessage(`{"text":`+sent+`}`)))))
			if got := b.Event(`{"kind":"answer"}`); !strings.Contains(got, `"body":{"text":`+wanted+`}`) {
				t.Errorf("the event for %s is %s, want the text %s", sent, got, wanted)
			}
			b.Ack()
		}
	})
}

func TestAMessageFromTheFutureIsBlamedOnAClock(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		for _, tt := range []struct {
			off         time.Duration
			live        bool
			blamesRelay bool
		}{
			{off: 8 * bubble.Day},
			{off: -8 * bubble.Day, live: true},
			{off: -8 * bubble.Day, blamesRelay: true},
		} {
			if err := p.Send(t.Context(), skald.Payload{Kind: "note", TS: time.Now().Add(tt.off).UnixMilli()}, tt.live); err != nil {
				t.Fatal(err)
			}
			got := b.Event(`{"type":"warning","reason":"dropped"}`)
			if !strings.Contains(got, "clock") || strings.Contains(got, "relay") != tt.blamesRelay {
				t.Errorf("the warning for %+v is %s, want it to name a clock, and the relay only if that can be the cause", tt, got)
			}
		}
	})
}

func TestConnectedListsThePhonesBehindABacklog(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		network := &proxy{w: w}
		b := startWith(w, newState(t), network.options())
		online := pair(w, b)
		pair(w, b).sleep()
		repair := network.fail()
		b.Event(`{"type":"disconnected"}`)
		for n := range 70 {
			b.Request("send", online.numbered(n))
		}
		w.Sleep(time.Minute)
		repair()
		want(t, b.Event(`{"type":"connected"}`), fmt.Sprintf(`{"online":[%q]}`, online.key))
		want(t, b.Call("next", `{"timeout":600}`), `{"result":null}`)
	})
}

// No event would say that the phone is back, because it has never left.
func TestConnectedListsAPhoneWhoseAcknowledgementIsLate(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		b := start(w, state)
		p := pair(w, b)
		repair := p.network.fail()
		want(t, b.Call("send", p.numbered(0)), `{"result":{"id":"?"}}`)
		w.Sleep(15 * time.Second)
		b.Input("").Ends(0)
		want(t, start(w, state).Event(`{"type":"connected"}`), fmt.Sprintf(`{"online":[%q]}`, p.key))
		repair()
	})
}

func TestALateListOfPhonesDelaysNoMessageAndOverridesNoEvent(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		network := &proxy{w: w}
		b := startWith(w, newState(t), network.options())
		stays := pair(w, b)
		leaves := pair(w, b)
		repair := network.fail()
		network.isSlow.Store(true)
		b.Event(`{"type":"disconnected"}`)
		for range 25 {
			b.Request("send", fmt.Sprintf(`{"phone":%q,"kind":"part","body":{"data":%q}}`, stays.key, strings.Repeat("x", 60_000)))
		}
		must(stays.Submit(t.Context(), must(stays.NewPayload("question", nil))))
		w.Settle()
		repair()

		if got := b.Event(`{"type":"connected"}`); !strings.Contains(got, `"online":[]`) {
			t.Fatalf("got %s, want the event before the upload of 25 seconds has let the relay answer", got)
		}
		b.Event(`{"kind":"question"}`)
		b.Ack()
		leaves.sleep()
		want(t, b.Call("next", ""), fmt.Sprintf(`{"result":{"type":"presence","phone":%q,"online":false}}`, leaves.key))
		leaves.wake(w)
		want(t, b.Call("next", ""), fmt.Sprintf(`{"result":{"type":"presence","phone":%q,"online":true}}`, leaves.key))
		want(t, b.Call("next", `{"timeout":600}`), fmt.Sprintf(`{"result":{"type":"presence","phone":%q,"online":true}}`, stays.key))
		// The late list has both phones, and must be silent about the one that has had its own events.
		want(t, b.Call("next", `{"timeout":600}`), `{"result":null}`)
	})
}
