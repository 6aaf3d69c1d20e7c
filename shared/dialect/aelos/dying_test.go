package aelos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/gateway"
)

// deliver passes a frame to the relay as a queue does: it retries, in any process, until the frame
// has been handled.
func (l *peerLink) deliver(e gateway.FrameEvent) {
	l.w.t.Helper()
	for try := range 12 {
		n := l.w.nodes[l.w.next()%len(l.w.nodes)]
		if _, err := n.core.Frame(context.Background(), e); err == nil {
			return
		}
		time.Sleep(time.Second << min(try, 3))
	}
	l.w.t.Fatal("a frame could not be handled")
}

// While it admits a viewer, a process dies at each write in turn, before or after the write takes
// effect. Then the frame is redelivered, or the connection ends, or nothing happens. In the end all
// peers must know the state of the roster.
func TestDyingWhileAViewerComes(t *testing.T) {
	for _, after := range []string{"again", "disconnect", "nothing"} {
		for _, done := range []bool{false, true} {
			// Fail the n-th write, until n exceeds the number of writes that the handler makes.
			for n := 1; ; n++ {
				died := false
				t.Run(fmt.Sprintf("%s/done=%v/%d", after, done, n), func(t *testing.T) {
					runScenario(t, func(w *world) {
						boat := w.boat(2)
						first := w.viewer(2)
						l := w.dial(1)
						e := l.event(fmt.Appendf(nil, `{"t":"hello","proto":2,"role":"viewer","token":%q}`, mint(t, secretA, viewerClaims("org", "boat"))), true)
						w.crash.At(n, done)
						_, err := l.n.core.Frame(context.Background(), e)
						w.crash.Restart()
						died = err != nil
						if died && !errors.Is(err, faulty.ErrDied) {
							t.Fatal(err)
						}
						switch after {
						case "again":
							l.deliver(e)
							got := l.got()
							if len(got) < 2 || got[0] != welcome2 || got[len(got)-1] != online {
								t.Errorf("the viewer received %q, want welcome first and online last", got)
							}
							if r := w.roster("org", "boat"); len(r.Viewers) != 2 {
								t.Errorf("%d viewers are attached, want 2", len(r.Viewers))
							}
						case "disconnect":
							l.hangUp()
							if r := w.roster("org", "boat"); len(r.Viewers) != 1 {
								t.Errorf("%d viewers are attached, want 1", len(r.Viewers))
							}
						}
						time.Sleep(time.Minute)
						w.wantMatchesRoster(replayFrames(t, boat.got(), false))
						first.want(welcome2, online)
					}, functions)
				})
				if !died || n > 50 {
					if n < 4 || n > 50 {
						t.Errorf("the loop ended at write %d, want 4 to 50", n)
					}
					break
				}
			}
		}
	}
}

// A process dies at each write in turn while a boat connects, replaces its connection or disconnects.
// After the event is redelivered, the viewer must know the boat's true status.
func TestDyingWhileABoatComesOrGoes(t *testing.T) {
	for _, what := range []string{"come", "take over", "go"} {
		for _, done := range []bool{false, true} {
			for n := 1; ; n++ {
				died := false
				t.Run(fmt.Sprintf("%s/done=%v/%d", what, done, n), func(t *testing.T) {
					runScenario(t, func(w *world) {
						v := w.viewer(2)
						old := w.dial()
						if what != "come" {
							old = w.boat(2)
						}
						v.got()
						hello := fmt.Appendf(nil, `{"t":"hello","proto":2,"role":"boat","token":%q}`, mint(t, secretA, boatClaims("org", "boat")))
						time.Sleep(time.Second)
						l := w.dial(1)
						e := l.event(hello, true)
						w.crash.At(n, done)
						var err error
						if what == "go" {
							old.end(gateway.CloseNormal)
							err = old.n.core.Disconnect(context.Background(), gateway.DisconnectEvent{Conn: old.id})
						} else {
							_, err = l.n.core.Frame(context.Background(), e)
						}
						w.crash.Restart()
						died = err != nil
						time.Sleep(time.Second)
						if what == "go" {
							for range 5 { // the queue redelivers the event
								if err = old.n.core.Disconnect(context.Background(), gateway.DisconnectEvent{Conn: old.id}); err == nil {
									break
								}
								time.Sleep(5 * time.Second)
							}
							if err != nil {
								t.Fatal(err)
							}
							if got := v.got(); len(got) == 0 || got[len(got)-1] != offline {
								t.Errorf("the viewer received %q, want offline last", got)
							}
							return
						}
						l.deliver(e)
						w.wantMatchesRoster(replayFrames(t, l.got(), false))
						got := v.got()
						if n := len(got); what == "take over" && (n < 2 || !slices.Equal(got[n-2:], []string{offline, online})) {
							t.Errorf("the viewer received %q, want offline and then online at the end", got)
						}
						if what == "come" && !slices.Contains(got, online) {
							t.Errorf("the viewer received %q, want online among them", got)
						}
						time.Sleep(time.Minute)
						if what == "take over" {
							old.wantClosed(gateway.CloseReplaced)
						}
						l.wantOpen()
						v.wantOpen()
					}, functions)
				})
				if !died || n > 50 {
					break
				}
			}
		}
	}
}
