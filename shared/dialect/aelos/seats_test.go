package aelos

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/gateway"
)

// A boat has eight seats (viewer slots). If all are taken when a user connects, the relay probes that
// user's other viewers with a ping, and evicts one that does not answer.

const (
	asks    = `{"t":"ping"}`
	refusal = `{"t":"error","code":"limit","msg":"the boat already has the maximum number of viewers"}`
)

// fronts are the two kinds of fronts: one that sees the pongs of WebSocket, and one that sees
// frames only.
var fronts = map[string]func(*worldOptions){
	"our own front": func(o *worldOptions) { o.pongs = true },
	"functions":     functions,
}

// withFullBoat runs a scenario behind both kinds of front, for a boat that has its maximum of
// viewers. Two of the seats (viewer slots) belong to one user.
func withFullBoat(t *testing.T, test func(w *world, boat *peerLink, seats [2]*peerLink)) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				boat := w.boat(2)
				var seats [2]*peerLink
				for i := range 8 {
					if v := w.guest("friend" + fmt.Sprint(i)); i == 3 || i == 5 {
						v.hangUp()
						v = w.guest("user")
						seats[i/4] = v
					}
				}
				boat.got()
				for _, v := range seats {
					v.got()
				}
				test(w, boat, seats)
			}, front)
		})
	}
}

// answer makes a viewer answer the kind of ping that its front uses.
func (l *peerLink) answer() { l.answerAfter(0) }

// answerAfter is like answer, but delays each pong frame.
func (l *peerLink) answerAfter(while time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.w.front.pongs {
		l.alive = true
		return
	}
	l.posted = func(m gateway.Message) {
		if bytes.Equal(m.Data, []byte(asks)) {
			time.AfterFunc(while, func() { l.say(`{"t":"pong"}`) })
		}
	}
}

// timed returns how long something took.
func timed(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

// A phone loses its network and reconnects. Its own stale connection is evicted, and no other viewer.
func TestStaleViewerMakesRoomForItsUser(t *testing.T) {
	withFullBoat(t, func(w *world, boat *peerLink, seats [2]*peerLink) {
		seats[0].answer()
		stale := w.tagOf(seats[1])
		var again *peerLink
		if took := timed(func() { again = w.guest("user") }); took != probeTimeout {
			t.Errorf("joining took %v, want %v", took, probeTimeout)
		}
		again.want(welcome2, online)
		boat.want(viewers(8, []string{w.tagOf(again)}, []string{stale}))
		seats[0].want(asks)
		seats[0].wantOpen()
		seats[1].wantClosed(gateway.CloseGoingAway)
		if n := len(w.roster("org", "boat").Viewers); n != 8 {
			t.Errorf("the roster has %d viewers, want 8", n)
		}
	})
}

// Of two stale connections, the older one is evicted.
func TestOlderStaleViewerGoesFirst(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, seats [2]*peerLink) {
		w.guest("user").want(welcome2, online)
		seats[0].wantClosed(gateway.CloseGoingAway)
		seats[1].wantOpen()
	})
}

// Viewers that answer the probe stay connected, and the new viewer is refused.
func TestTheLivingKeepTheirSeats(t *testing.T) {
	withFullBoat(t, func(w *world, boat *peerLink, seats [2]*peerLink) {
		seats[0].answer()
		seats[1].answer()
		for range 3 { // each attempt probes them again
			var ninth *peerLink
			if took := timed(func() { ninth = w.guest("user") }); took != seatPollInterval {
				t.Errorf("the refusal took %v, want %v", took, seatPollInterval)
			}
			ninth.want(refusal)
			ninth.wantClosed(gateway.CloseTryLater)
			for _, v := range seats {
				v.want(asks)
				v.wantOpen()
			}
		}
		boat.want()
	})
}

// New viewers keep triggering probes while the connected ones answer. A later probe must not make
// an earlier one look unanswered.
func TestTheLivingKeepTheirSeatsWhileManyAsk(t *testing.T) {
	withFullBoat(t, func(w *world, boat *peerLink, seats [2]*peerLink) {
		seats[0].answerAfter(300 * time.Millisecond)
		seats[1].answerAfter(300 * time.Millisecond)
		var wg sync.WaitGroup
		var newcomers [12]*peerLink
		for i := range newcomers {
			wg.Go(func() { // just before the earlier newcomers poll
				time.Sleep(time.Duration(i)*seatPollInterval - time.Duration(min(i, 1))*100*time.Millisecond)
				if took := timed(func() { newcomers[i] = w.guest("user") }); took != seatPollInterval {
					t.Errorf("newcomer %d waited %v, want %v", i, took, seatPollInterval)
				}
			})
		}
		wg.Wait()
		for _, one := range newcomers {
			one.want(refusal)
		}
		seats[0].wantOpen()
		seats[1].wantOpen()
		boat.want()
	})
}

// A new viewer waits without blocking its handler, because the replies to its probes may be in the
// same batch.
func TestNewcomerHoldsNoHandler(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, _ [2]*peerLink) {
		l := w.dial()
		if took := timed(func() { l.hello("viewer", 2, with(viewerClaims("org", "boat"), "sub", "user")) }); took != 0 {
			t.Errorf("handling the hello took %v, want 0", took)
		}
		time.Sleep(probeTimeout)
		l.want(welcome2, online)
	})
}

// A user who has no seat triggers no probes.
func TestSeatsOfOthersAreNotAsked(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, seats [2]*peerLink) {
		if took := timed(func() { w.guest("stranger").want(refusal) }); took != 0 {
			t.Errorf("the refusal took %v, want 0", took)
		}
		seats[0].want()
		seats[1].want()
	})
}

// A waiting viewer gets a seat at the next poll after another viewer leaves.
func TestSeatThatBecomesFree(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, seats [2]*peerLink) {
		time.AfterFunc(1500*time.Millisecond, func() { seats[1].hangUp() })
		if took := timed(func() { w.guest("user").want(welcome2, online) }); took != 2*time.Second {
			t.Errorf("joining took %v, want 2s", took)
		}
		seats[0].wantOpen()
	})
}

// Two new viewers compete for the seat of one stale connection.
func TestOneStaleViewerMakesRoomForOne(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, seats [2]*peerLink) {
		seats[0].answer()
		var wg sync.WaitGroup
		var both [2]*peerLink
		for i := range both {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Millisecond)
				both[i] = w.guest("user")
			})
		}
		wg.Wait()
		got := strings.Join(append(both[0].got(), both[1].got()...), " ")
		if strings.Count(got, "welcome") != 1 || strings.Count(got, "limit") != 1 {
			t.Errorf("the two viewers received %s, want one welcome and one limit error", got)
		}
		seats[0].wantOpen()
		if n := len(w.roster("org", "boat").Viewers); n != 8 {
			t.Errorf("the roster has %d viewers, want 8", n)
		}
	})
}

// A stale connection is also evicted at the per-user limit.
func TestStaleViewerIsEvictedAtTheUserLimit(t *testing.T) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				w.boat(2)
				stale := w.guest("user")
				w.guest("user").want(welcome2, online)
				stale.wantClosed(gateway.CloseGoingAway)
			}, front, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewersPerSub = 1 } })
		})
	}
}

// Replies to probes do not count against a viewer's rate limit.
func TestAnswerOfASeatIsNotCounted(t *testing.T) {
	runScenario(t, func(w *world) {
		v := w.guest("user")
		v.got()
		v.answer()
		for range 5 {
			w.guest("user").want(refusal)
		}
		synctest.Wait()
		v.got()
		v.say(`{"t":"ping"}`)
		v.want(`{"t":"pong"}`)
		v.wantOpen()
	}, functions, func(o *worldOptions) {
		o.limits = func(l *Limits) {
			l.MaxViewers = 1
			l.ViewerFrames = 2
		}
	})
}

// If the front fails to close an evicted connection, the relay retries, so that the peer reconnects
// if it is still alive.
func TestStaleViewerThatCouldNotBeClosed(t *testing.T) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				stale := w.guest("user")
				stale.failCloses(faulty.ErrDied)
				again := w.guest("user")
				again.want(welcome2, offline)
				stale.wantOpen()
				stale.failCloses(nil)
				time.Sleep(time.Minute)
				stale.wantClosed(gateway.CloseGoingAway)
				again.wantOpen()
				if r := w.roster("org", "boat"); len(r.Silent) > 0 {
					t.Errorf("%v are still to be closed", r.Silent)
				}
			}, front, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewers = 1 } })
		})
	}
}

// The probes that one user can trigger are rate-limited. Beyond the limit, new viewers are refused
// at once and the connected ones are not probed.
func TestSeatsAreNotAskedAllTheTime(t *testing.T) {
	withFullBoat(t, func(w *world, _ *peerLink, seats [2]*peerLink) {
		seats[0].answer()
		seats[1].answer()
		var wg sync.WaitGroup
		for range 3 * probesPerMinute {
			wg.Go(func() { w.guest("user") })
		}
		wg.Wait()
		// Each function instance has its own counter.
		if n := len(seats[0].got()); n == 0 || n > len(w.nodes)*probesPerMinute {
			t.Errorf("the viewer was probed %d times, want 1 to %d", n, len(w.nodes)*probesPerMinute)
		}
		seats[0].wantOpen()
		time.Sleep(time.Minute)
		w.guest("user").want(refusal)
		if n := len(seats[0].got()); n != 1 {
			t.Errorf("a minute later the viewer was probed %d times, want 1", n)
		}
	})
}

// A viewer whose ping fails keeps its seat, unless the front says that its connection is gone.
func TestViewerThatCannotBePinged(t *testing.T) {
	for _, tt := range []struct {
		pingErr   error
		keepsSeat bool
	}{{faulty.ErrDied, true}, {gateway.ErrGone, false}} {
		runScenario(t, func(w *world) {
			first := w.guest("user")
			first.mu.Lock()
			first.broken = tt.pingErr
			first.mu.Unlock()
			w.guest("user")
			time.Sleep(2 * probeTimeout)
			if got := w.roster("org", "boat").byConn(first.id) != nil; got != tt.keepsSeat {
				t.Errorf("after a ping that fails with %q, the viewer has its seat: %t, want %t", tt.pingErr, got, tt.keepsSeat)
			}
		}, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewers = 1 } })
	}
}
