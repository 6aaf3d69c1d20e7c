package scenarios

import (
	"context"
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/agentknock/internal/android"
	"blindpost/internal/test/util/shortform"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
)

// sync connects the app, lets it synchronize and disconnects it. It returns the longest wait for
// a frame.
func (device *testDevice) sync(app *android.App) (longest time.Duration) {
	device.w.T.Helper()
	ctx, cancel := context.WithTimeout(device.w.T.Context(), 10*time.Minute)
	defer cancel()
	c, err := device.peer.Dial(ctx, knockpeer.Options{})
	device.w.must(err)
	defer c.Close()
	device.w.must(app.Sync(ctx, c, func() (knockpeer.Frame, error) {
		start := time.Now()
		f, err := c.Next(ctx)
		longest = max(longest, time.Since(start))
		return f, err
	}))
	return longest
}

// abandon has a client publish n requests and disconnect, as if it were killed.
func (device *testDevice) abandon(m *knockpeer.Client, n int) {
	device.w.T.Helper()
	c := device.dial(m)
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
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		device.abandon(m, open)
		var app android.App
		for hour := range 4 {
			device.sync(&app)
			if app.Open() != open {
				t.Fatalf("after %d hours the app has %d exchanges open, want %d", hour, app.Open(), open)
			}
			w.Sleep(time.Hour)
		}
		device.sync(&app)
		if app.Open() != 0 {
			t.Errorf("%d exchanges are open after their deadline", app.Open())
		}
		device.abandon(m, open)
	}, withLimits(func(l *agentknock.Limits) {
		l.ClientOpenExchanges = open
		l.ExchangeTTL = 4*time.Hour - time.Minute
	}))
}

// manyExchanges lifts the limits that would keep a client from opening 200 exchanges at once.
var manyExchanges = withLimits(func(l *agentknock.Limits) {
	l.ClientExchangesPerMinute = 0
	l.ClientOpenExchanges = 0
	l.DeviceExchangesPerMinute = 0
})

// An app that waits for each answer is never left waiting for long, however fast it is.
func TestKnockAppSyncsWithoutAPause(t *testing.T) {
	shortform.Skip(t)
	for _, pace := range []time.Duration{0, knockpeer.Published.Pace} {
		t.Run(fmt.Sprint(pace), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				device, deviceConn, m := w.pair()
				deviceConn.Close()
				device.peer.Relay.Inbox.Pace = pace
				device.abandon(m, 200)
				var app android.App
				device.sync(&app)
				for _, what := range []string{"resumes", "responses and resumes"} {
					start := time.Now()
					longest := device.sync(&app)
					t.Logf("%s: %v, longest wait %v", what, time.Since(start), longest)
					if longest > 250*time.Millisecond || app.Open() != 200 {
						t.Errorf("%s: the app waits for %v, and has %d exchanges open, want at most 250ms and 200", what, longest, app.Open())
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
		device, deviceConn, m := w.pair()
		deviceConn.Close()
		device.abandon(m, 200)
		app := android.App{Pipelined: true}
		device.sync(&app)
		start := time.Now()
		device.sync(&app)
		if app.Open() != 200 {
			t.Errorf("the app has %d exchanges open, want 200", app.Open())
		}
		t.Logf("200 resumes at once: %v", time.Since(start))

		for _, gap := range []time.Duration{time.Millisecond, 40 * time.Millisecond, 250 * time.Millisecond} {
			device.peer.Relay.Inbox.Pace = 0 // so that Waiting has all that has arrived
			deviceConn, _ := device.open()
			for start := time.Now(); time.Since(start) < min(100*gap, 9*time.Second); w.Sleep(gap) {
				deviceConn.send(resume(m.ID, newID()))
			}
			w.Sleep(500 * time.Millisecond)
			if n := len(deviceConn.Waiting()); n > 32 {
				t.Errorf("with a resume every %v the app is sent %d frames, want at most 32", gap, n)
			}
			deviceConn.Close()
		}
	}, manyExchanges)
}
