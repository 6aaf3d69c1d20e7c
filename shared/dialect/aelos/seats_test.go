package aelos

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
)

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

// crowded tells a story of a boat whose seats are taken, two of them by one user.
func crowded(t *testing.T, tell func(w *world, boat *line, seats [2]*line)) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				boat := w.boat(2)
				var seats [2]*line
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
				tell(w, boat, seats)
			}, front)
		})
	}
}

// answer has a viewer answer pings, as its front wants it.
func (l *line) answer() { l.answerAfter(0) }

// answerAfter is answer with frames that take a while.
func (l *line) answerAfter(while time.Duration) {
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

// A phone has lost its network and comes again: its own ghost makes room, no other viewer.
func TestGhostMakesRoomForItsUser(t *testing.T) {
	crowded(t, func(w *world, boat *line, seats [2]*line) {
		seats[0].answer()
		ghost := w.tagOf(seats[1])
		var again *line
		if took := timed(func() { again = w.guest("user") }); took != probeTimeout {
			t.Errorf("it took %v", took)
		}
		again.want(welcome2, online)
		boat.want(viewers(8, []string{w.tagOf(again)}, []string{ghost}))
		seats[0].want(asks)
		seats[0].wantOpen()
		seats[1].wantClosed(gateway.CloseGoingAway)
		if n := len(w.roster("org", "boat").Viewers); n != 8 {
			t.Errorf("%d viewers", n)
		}
	})
}

// Of two ghosts the older one goes.
func TestOlderGhostGoesFirst(t *testing.T) {
	crowded(t, func(w *world, _ *line, seats [2]*line) {
		w.guest("user").want(welcome2, online)
		seats[0].wantClosed(gateway.CloseGoingAway)
		seats[1].wantOpen()
	})
}

func TestTheLivingKeepTheirSeats(t *testing.T) {
	crowded(t, func(w *world, boat *line, seats [2]*line) {
		seats[0].answer()
		seats[1].answer()
		for range 3 { // each time they are asked again
			var ninth *line
			if took := timed(func() { ninth = w.guest("user") }); took != seatPollInterval {
				t.Errorf("it took %v", took)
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

// Newcomers keep asking while those who are there answer: what one of them has asked is not
// unanswered because another has asked since.
func TestTheLivingKeepTheirSeatsWhileManyAsk(t *testing.T) {
	crowded(t, func(w *world, boat *line, seats [2]*line) {
		seats[0].answerAfter(300 * time.Millisecond)
		seats[1].answerAfter(300 * time.Millisecond)
		var wg sync.WaitGroup
		var newcomers [12]*line
		for i := range newcomers {
			wg.Go(func() { // just before those who came earlier look
				time.Sleep(time.Duration(i)*seatPollInterval - time.Duration(min(i, 1))*100*time.Millisecond)
				if took := timed(func() { newcomers[i] = w.guest("user") }); took != seatPollInterval {
					t.Errorf("number %d has waited for %v", i, took)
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

// A newcomer waits without holding its handler: the answers of those that are asked may have come
// in the same batch.
func TestNewcomerHoldsNoHandler(t *testing.T) {
	crowded(t, func(w *world, _ *line, _ [2]*line) {
		l := w.dial()
		if took := timed(func() { l.hello("viewer", 2, with(viewerClaims("org", "boat"), "sub", "user")) }); took != 0 {
			t.Errorf("its hello was handled for %v", took)
		}
		time.Sleep(probeTimeout)
		l.want(welcome2, online)
	})
}

// Nobody is asked for a user without a seat.
func TestSeatsOfOthersAreNotAsked(t *testing.T) {
	crowded(t, func(w *world, _ *line, seats [2]*line) {
		if took := timed(func() { w.guest("stranger").want(refusal) }); took != 0 {
			t.Errorf("it took %v", took)
		}
		seats[0].want()
		seats[1].want()
	})
}

func TestSeatThatBecomesFree(t *testing.T) {
	crowded(t, func(w *world, _ *line, seats [2]*line) {
		time.AfterFunc(1500*time.Millisecond, func() { seats[1].hangUp() })
		if took := timed(func() { w.guest("user").want(welcome2, online) }); took != 2*time.Second {
			t.Errorf("it took %v", took)
		}
		seats[0].wantOpen()
	})
}

// Two want the seat of one ghost.
func TestOneGhostMakesRoomForOne(t *testing.T) {
	crowded(t, func(w *world, _ *line, seats [2]*line) {
		seats[0].answer()
		var wg sync.WaitGroup
		var both [2]*line
		for i := range both {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Millisecond)
				both[i] = w.guest("user")
			})
		}
		wg.Wait()
		got := strings.Join(append(both[0].got(), both[1].got()...), " ")
		if strings.Count(got, "welcome") != 1 || strings.Count(got, "limit") != 1 {
			t.Errorf("they have got %s", got)
		}
		seats[0].wantOpen()
		if n := len(w.roster("org", "boat").Viewers); n != 8 {
			t.Errorf("%d viewers", n)
		}
	})
}

// The limit of one user is one of seats too.
func TestGhostMakesRoomInThePlacesOfItsUser(t *testing.T) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				w.boat(2)
				ghost := w.guest("user")
				w.guest("user").want(welcome2, online)
				ghost.wantClosed(gateway.CloseGoingAway)
			}, front, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewersPerSub = 1 } })
		})
	}
}

// The answers cost a viewer nothing of its rate.
func TestAnswerOfASeatIsNotCounted(t *testing.T) {
	story(t, func(w *world) {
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
		o.limits = func(l *Limits) { l.MaxViewers, l.ViewerFrames = 1, 2 }
	})
}

// The connection that has lost its seat is closed, though the front has failed to do so at
// first: its peer comes again then, if it is there.
func TestGhostThatCouldNotBeClosed(t *testing.T) {
	for name, front := range fronts {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				ghost := w.guest("user")
				ghost.stick(errDied)
				again := w.guest("user")
				again.want(welcome2, offline)
				ghost.wantOpen()
				ghost.stick(nil)
				time.Sleep(time.Minute)
				ghost.wantClosed(gateway.CloseGoingAway)
				again.wantOpen()
				if r := w.roster("org", "boat"); len(r.Silent) > 0 {
					t.Errorf("%v are still to be closed", r.Silent)
				}
			}, front, func(o *worldOptions) { o.limits = func(l *Limits) { l.MaxViewers = 1 } })
		})
	}
}

// A user whose viewers come again and again asks its own only so often. After that it is
// refused at once, and its viewers are left in peace.
func TestSeatsAreNotAskedAllTheTime(t *testing.T) {
	crowded(t, func(w *world, _ *line, seats [2]*line) {
		seats[0].answer()
		seats[1].answer()
		var wg sync.WaitGroup
		for range 3 * probesPerMinute {
			wg.Go(func() { w.guest("user") })
		}
		wg.Wait()
		// Functions count by themselves.
		if n := len(seats[0].got()); n == 0 || n > len(w.nodes)*probesPerMinute {
			t.Errorf("it was asked %d times", n)
		}
		seats[0].wantOpen()
		time.Sleep(time.Minute)
		w.guest("user").want(refusal)
		if n := len(seats[0].got()); n != 1 {
			t.Errorf("a minute later it is asked %d times", n)
		}
	})
}
