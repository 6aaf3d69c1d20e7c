package conformance

import (
	"fmt"
	"testing"
	"time"

	wire "blindpost/shared/client/aelos"
)

// seats lists the scenarios about a boat's limited viewer slots, which are called seats.
var seats = []scenario{
	{Name: "Seats_AGhostMakesRoomForItsUser", Run: seatsStaleViewer},
	{Name: "Seats_TheLivingStay", Run: seatsLiveViewer},
}

// seatsTime is how long a newcomer may have to wait for a seat, or for a refusal.
const seatsTime = 5*time.Second + stepTimeout

// fill takes all seats but one, each for a user of its own.
func (b *boat) fill(boatConn *peer) (all []*peer) {
	b.t.Helper()
	for range maxViewers - 1 {
		v, _ := b.watch(boatConn)
		all = append(all, v)
	}
	return all
}

// user connects a viewer of a user.
func (b *boat) user(name string, opts ...dialOptions) *peer {
	b.t.Helper()
	return b.hello(name, 2, "viewer", wire.ControllerClaims(b.org, name, b.id, inAnHour()), opts...)
}

// A viewer silently loses its network, and reconnects while all seats are taken. It gets the seat
// of its own stale connection, and no other viewer is affected.
func seatsStaleViewer(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	others := b.fill(boatConn)
	proxy := r.proxy(t)
	name := fmt.Sprint("user-", r.number())
	stale := b.user(name, dialOptions{through: proxy})
	stale.wantWelcome(2)
	stale.wantStatus(true)
	tag := boatConn.wantAttach(maxViewers)
	proxy.Freeze()
	again := b.user(name)
	e, err := again.next(seatsTime)
	if _, ok := e.control.(wire.Welcome); err != nil || !ok {
		t.Fatalf("the returning viewer got %v, %v, want a welcome", e, err)
	}
	again.wantStatus(true)
	for fresh := tag; boatConn.has(tag) || fresh == tag; { // told in one frame or in two
		if c := boatConn.viewers(); len(c.Attach) == 1 {
			fresh = tagOf(c.Attach[0])
		}
	}
	body := r.randomPayload(60)
	again.sendPayload(untagged(wire.Command, 1, body))
	boatConn.wantPayload(tagged(wire.Command, boatConn.roster[len(boatConn.roster)-1], 1, body))
	for _, v := range others {
		v.wantNothing()
	}
	boatConn.wantNothing()
}

// A live viewer keeps its seat, even if the same user connects again.
func seatsLiveViewer(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	others := b.fill(boatConn)
	name := fmt.Sprint("user-", r.number())
	stays := b.user(name)
	stays.wantWelcome(2)
	stays.wantStatus(true)
	boatConn.wantAttach(maxViewers)
	for range 2 {
		ninth := b.user(name)
		e, err := ninth.next(seatsTime)
		if c, ok := e.control.(wire.Error); err != nil || !ok || c.Code != wire.CodeLimit {
			t.Fatalf("the ninth viewer got %v, %v, want the error limit", e, err)
		}
		ninth.wantClosed()
	}
	for _, v := range append(others, stays) {
		v.wantNothing()
	}
	boatConn.wantNothing()
}
