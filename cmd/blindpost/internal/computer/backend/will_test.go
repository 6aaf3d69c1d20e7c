package backend

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/harness"
	"blindpost/shared/client/skald"
)

func startWithWill(w *bubble.World, state string) *harness.Backend {
	will := &skald.Will{After: 3 * time.Minute, Body: json.RawMessage(`{"text":"offline"}`)}
	return startChild(w, Options{State: state, Dial: dialOptions(w), Will: will})
}

func TestThePhonesGetTheWillAndItsEnd(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		b := startWithWill(w, state)
		p := pair(w, b)
		b.CloseInput()
		b.Ends(0)
		left := time.Now()
		w.Sleep(7 * time.Minute)
		startWithWill(w, state)
		w.Sleep(time.Second)
		for _, want := range []string{`will {"text":"offline"}`, fmt.Sprintf(`will_end {"offline_since":%d}`, left.UnixMilli())} {
			if len(p.messages) == 0 {
				t.Fatalf("the phone has no further message, want %s", want)
			}
			if m := (<-p.messages).Payload; fmt.Sprintf("%s %s", m.Kind, m.Body) != want {
				t.Errorf("the phone got %s %s, want %s", m.Kind, m.Body, want)
			}
		}
	})
}

func TestARefusedWillIsAWarning(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		w.Loud = true // the relay warns of the quota
		w.SetQuota("messages-per-day=1")
		b := startWithWill(w, newState(t))
		pair(w, b)
		pair(w, b)
		b.Event(`{"type":"warning","reason":"no_will"}`)
		w.SetQuota("") // the final checks compare the day's count with the stored one, which lags
	})
}
