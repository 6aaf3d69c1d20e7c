package stories

import (
	"context"
	"fmt"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/proof/agentknock/internal/android"
)

// sync connects the app, lets it synchronize and disconnects it. It returns the longest wait for
// a frame.
func (k *knock) sync(app *android.App) (longest time.Duration) {
	k.w.T.Helper()
	ctx, cancel := context.WithTimeout(k.w.T.Context(), 10*time.Minute)
	defer cancel()
	c, err := k.device.Dial(ctx, knockpeer.Options{})
	k.w.must(err)
	defer c.Close()
	k.w.must(app.Sync(ctx, c, func() (knockpeer.Frame, error) {
		start := time.Now()
		f, err := c.Next(ctx)
		longest = max(longest, time.Since(start))
		return f, err
	}))
	return longest
}

// abandon has a client publish n requests and disconnect, as if it were killed.
func (k *knock) abandon(m *knockpeer.Client, n int) {
	k.w.T.Helper()
	c := k.dial(m)
	for range n {
		c.publish(m.ID, newID())
	}
	c.Drop()
}

// The app resumes the exchanges of a killed client on every connection. They expire all the same,
// and the client gets its capacity back.
func TestKnockAppResumesRenewNothing(t *testing.T) {
	const open = 3
	inBubble(t, func(t *testing.T, w *world) {
		k, dv, m := w.pair()
		dv.Close()
		k.abandon(m, open)
		var app android.App
		for hour := range 4 {
			if k.sync(&app); app.Open() != open {
				t.Fatalf("after %d hours the app has %d exchanges open", hour, app.Open())
			}
			w.Sleep(time.Hour)
		}
		if k.sync(&app); app.Open() != 0 {
			t.Errorf("%d exchanges are open after their deadline", app.Open())
		}
		k.abandon(m, open)
	}, knocking(func(l *agentknock.Limits) { l.ClientOpenExchanges, l.ExchangeTTL = open, 4*time.Hour-time.Minute }))
}

var manyExchanges = knocking(func(l *agentknock.Limits) {
	l.ClientExchangesPerMinute, l.ClientOpenExchanges, l.DeviceExchangesPerMinute = 0, 0, 0
})

// An app that waits for each answer is never left waiting for long, however fast it is.
func TestKnockAppSyncsWithoutAPause(t *testing.T) {
	for _, pace := range []time.Duration{0, knockpeer.Published.Pace} {
		t.Run(fmt.Sprint(pace), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				k, dv, m := w.pair()
				dv.Close()
				k.device.Relay.Inbox.Pace = pace
				k.abandon(m, 200)
				var app android.App
				k.sync(&app)
				for _, what := range []string{"resumes", "responses and resumes"} {
					start := time.Now()
					longest := k.sync(&app)
					t.Logf("%s: %v, longest wait %v", what, time.Since(start), longest)
					if longest > 250*time.Millisecond || app.Open() != 200 {
						t.Errorf("%s: the app waits for %v, and has %d exchanges open", what, longest, app.Open())
					}
					app.RespondToAll([]byte(`1`))
				}
			}, manyExchanges)
		})
	}
}

// The older app sends all resumes before it handles an answer. Its buffer does not overflow,
// whether they arrive at once or one by one, each after the answer to the one before.
func TestKnockOlderAppDoesNotOverflow(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		k, dv, m := w.pair()
		dv.Close()
		k.abandon(m, 200)
		app := android.App{Pipelined: true}
		k.sync(&app)
		start := time.Now()
		if k.sync(&app); app.Open() != 200 {
			t.Errorf("the app has %d exchanges open", app.Open())
		}
		t.Logf("200 resumes at once: %v", time.Since(start))

		for _, gap := range []time.Duration{time.Millisecond, 40 * time.Millisecond, 250 * time.Millisecond} {
			k.device.Relay.Inbox.Pace = 0 // so that Waiting has all that has arrived
			dv, _ := k.open()
			for start := time.Now(); time.Since(start) < min(100*gap, 9*time.Second); w.Sleep(gap) {
				dv.send(resume(m.ID, newID()))
			}
			w.Sleep(500 * time.Millisecond)
			if n := len(dv.Waiting()); n > 32 {
				t.Errorf("with a resume every %v the app is sent %d frames", gap, n)
			}
			dv.Close()
		}
	}, manyExchanges)
}
