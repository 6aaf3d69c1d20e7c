package history

import (
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// aelosWorkload drives and checks the Aelos protocol, in which a boat streams snapshots to viewers. It has a
// boat, a second boat with the same token (the twin), and one viewer more than the relay admits. A seat is one
// of a boat's viewer slots. A plan is "calm" if it injects no fault into the relay.
type aelosWorkload struct {
	h          *History
	boat, twin *boat
	viewers    []*viewer
	guest      *viewer // whose token is about to expire
	visits     []*visit
	handshakes map[string]*handshake // by the e of hs1
	payloads   []*payloadFrame       // by their counter
	since      moment                // if not 0, each viewer waits for a snapshot sent after this
}

func signToken(life time.Duration, claims jwt.MapClaims) string {
	claims["org"] = "club"
	claims["exp"] = time.Now().Add(life).Unix()
	signed, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(AelosSecret)) // cannot fail with bytes
	return signed
}

func newAelosWorkload(h *History) workload {
	a := &aelosWorkload{h: h, handshakes: map[string]*handshake{}}
	boat := signToken(24*time.Hour, jwt.MapClaims{"sub": "ada", "role": "boat"})
	a.boat = a.newBoat("boat", boat)
	a.twin = a.newBoat("twin", boat)
	a.twin.asleep = 1
	a.boat.connect()
	for i := range Seats + 1 {
		name := fmt.Sprint("viewer", i)
		user := name
		if h.OneUser {
			user = "ada"
		}
		v := a.newViewer(name, i > 0, signToken(24*time.Hour, jwt.MapClaims{"sub": user, "boat": "ada", "role": "viewer", "ctl": i > 0}))
		a.viewers = append(a.viewers, v)
		v.connect()
	}
	return a
}

func (a *aelosWorkload) victim(s Step) *peer {
	switch {
	case s.Do == "twin":
		return a.twin.peer
	case s.Who%3 == 0:
		return a.boat.peer
	}
	return a.viewers[s.Who%len(a.viewers)].peer
}

func (a *aelosWorkload) do(s Step) {
	v := a.viewers[s.Who%len(a.viewers)]
	v.connect() // a user who looks at the app does not wait for its backoff
	for range 1 + s.N%3 {
		switch s.Do {
		case "publish":
			a.boat.publish()
			a.twin.publish()
		case "command":
			v.command()
		case "leave":
			a.h.leave(a.viewers[Seats].peer)
		case "boat leaves":
			a.h.leave(a.boat.peer)
		case "rekey":
			v.startHandshake()
		case "ping":
			if v.online {
				v.sock.json(control{T: "ping"})
			}
		}
	}
}

func (a *aelosWorkload) finalActions() []func() {
	var stream func()
	stream = func() {
		a.boat.publish()
		a.h.after(time.Second+(a.h.now()-a.since)/4, stream)
	}
	return []func(){
		func() {
			a.since = a.h.now()
			stream()
		},
		a.boat.sleep,
		func() {
			for _, v := range a.viewers {
				v.sendToAbsentBoat()
			}
		},
		a.boat.wake,
		func() {
			for _, v := range a.viewers {
				v.sleep()
			}
		},
		func() {
			a.guest = a.newViewer("guest", false, signToken(2*time.Second, jwt.MapClaims{"sub": "guest", "boat": "ada", "role": "viewer"}))
			a.guest.connect()
			a.guest.asleep = 1
		},
	}
}

func (a *aelosWorkload) waitingFor() string {
	b := a.boat
	seated := 0
	awake := 0
	if a.guest != nil && a.guest.sock != nil {
		return "a viewer outlives its token"
	}
	if b.asleep > 0 {
		for _, v := range a.viewers {
			if v.visit != nil && v.online {
				return v.who + " believes that the boat is online"
			}
			if v.sock.healthy() && (v.visit.wantsResult || v.visit.wantsOffline) {
				return v.who + " is not told that its frame has not reached the boat"
			}
		}
		return ""
	}
	if !b.sock.healthy() || !b.welcome {
		return "the boat is not connected"
	}
	for _, v := range a.viewers {
		if v.asleep == 0 {
			awake++
		}
		if !v.sock.healthy() || v.visit.verdict != "welcome" {
			continue
		}
		switch seated++; {
		case v.handshake == nil || !v.handshake.done || b.sessions[v.visit.tag] != v.handshake:
			return v.who + " has no session with the boat"
		case !b.roster[v.visit.tag]:
			return "the boat was not told of " + v.who
		case v.fresh < a.since:
			return v.who + " gets no snapshot"
		}
	}
	if seated < min(awake, Seats) {
		return fmt.Sprintf("only %d viewers have a seat", seated)
	}
	if b.watchers != seated || len(b.roster) != seated {
		return fmt.Sprintf("the boat counts %d viewers and knows %d, but there are %d", b.watchers, len(b.roster), seated)
	}
	for _, p := range a.payloads {
		if a.h.calm() && !p.forbidden && p.arrivals == 0 && p.handshake.visit.healthy() && p.handshake.boat.healthy() {
			return fmt.Sprintf("payload %d has not arrived", p.n)
		}
	}
	return ""
}

// seats is the model of a boat's viewer slots. The relay does not announce when it frees one, so it may do so
// at any time after the viewer's last frame got through.
type seats struct {
	taken, maybeGone int // seats that are certainly occupied, and seats that may have been freed
	unsure           int // hellos without an answer
}

// check verifies that some order of the hellos and departures explains each welcome and each refusal.
func (a *aelosWorkload) check() {
	var ops []op[seats]
	for _, v := range a.visits {
		a.checkSeat(v)
		if v.verdict == "" || (v.verdict == "limit" && a.h.repeats()) { // a refused hello may be handled again
			at := max(v.call, v.done+1)
			ops = append(ops, op[seats]{at, at, v.name + " may sit down", func(s seats) []seats {
				s.unsure++
				return []seats{s}
			}})
		}
		switch v.verdict {
		case "limit":
			ops = append(ops, op[seats]{v.call, v.done, v.name + " finds no seat", func(s seats) []seats {
				return only(s.taken+s.maybeGone+s.unsure >= Seats, s)
			}})
		case "welcome":
			ops = append(ops, op[seats]{v.call, v.done, v.name + " sits down", func(s seats) []seats {
				free := s.taken < Seats
				s.maybeGone = min(s.maybeGone, Seats-1-s.taken)
				if v.alive == 0 {
					s.maybeGone++
				} else {
					s.taken++
				}
				return only(free, s)
			}})
			if v.alive != 0 {
				ops = append(ops, op[seats]{v.alive, v.alive, v.name + " may leave", func(s seats) []seats {
					return []seats{{s.taken - 1, s.maybeGone + 1, s.unsure}}
				}})
			}
		}
	}
	linearize(a.h, "seats", "the boat", seats{}, ops)
}

// checkSeat checks that a responsive viewer keeps its seat, and that a silent one yields it to
// another viewer of the same user.
func (a *aelosWorkload) checkSeat(v *visit) {
	if !a.h.calm() || a.h.House == Process || (a.guest != nil && v.peer == a.guest.peer) {
		return
	}
	if v.verdict == "welcome" && v.dismissed && v.faultAt == 0 {
		a.h.fail("seats", "%v loses its seat, and nothing is broken", v)
	}
	if v.verdict != "limit" || !a.h.OneUser {
		return
	}
	living, newcomers := 0, 0
	for _, o := range a.visits {
		// A viewer may rightly hold a seat if it has just sent a frame, or has just arrived: a newcomer waits 5 s for
		// a silent viewer's seat, and the relay does not probe it meanwhile.
		if o.call < v.done && o.verdict != "limit" && (o.lastSentAt > v.call-time.Second || o.call > v.call-7*time.Second) {
			living++
		}
		if o.call < v.done && o.call > v.call-2*time.Minute {
			newcomers++
		}
	}
	if living < Seats && newcomers <= 20 { // the relay probes a user's viewers at most 20 times a minute
		a.h.fail("seats", "%v finds no seat, and only %d viewers of its user answer", v, living)
	}
}
