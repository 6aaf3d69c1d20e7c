package conformance

import (
	"testing"

	wire "blindpost/shared/client/aelos"
)

// section3Viewers lists the scenarios about the viewers frame, which tells a boat who is watching. The
// frame names each viewer's connection by a tag, an id that the relay assigns.
var section3Viewers = []scenario{
	{Name: "Section3_ViewersOnEveryChange", Run: viewersChanges},
	{Name: "Section3_ViewersWithoutAGoodbye", Run: viewersDropped},
	{Name: "Section3_ViewersBeforeTheBoat", Run: viewersFirst},
	{Name: "Section3_BoatHearsWhoIsLeft", Run: viewersLeft},
	{Name: "Section3_BoatHearsThatNobodyIsLeft", Run: viewersNone},
	{Name: "Section3_ARefusedViewerIsNoViewer", Run: viewersRefused},
	{Name: "Section3_SameUserTwice", Run: viewersTwice},
}

// The boat is told of each viewer that attaches or detaches, with its tag and the new count.
func viewersChanges(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	seen := map[wire.Tag]bool{}
	watch := func(count int) (*peer, wire.Tag) {
		v := b.viewer()
		v.wantStatus(true)
		tag := boatConn.wantAttach(count)
		if seen[tag] {
			t.Errorf("tag %s is given out again", tag)
		}
		seen[tag] = true
		return v, tag
	}
	leave := func(v *peer, tag wire.Tag, count int) {
		v.close()
		boatConn.wantDetach(tag, count)
	}
	first, firstTag := watch(1)
	second, secondTag := watch(2)
	leave(first, firstTag, 1)
	third, thirdTag := watch(2)
	leave(second, secondTag, 1)
	leave(third, thirdTag, 0)
	boatConn.wantNothing()
	watch(1)
	boatConn.wantNothing()
}

// A viewer whose connection breaks off is gone as well.
func viewersDropped(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	stays, _ := b.watch(boatConn)
	v, tag := b.watch(boatConn)
	v.drop()
	boatConn.wantDetach(tag, 1)
	stays.wantNothing()
}

// A boat that connects after its viewers is told of all of them.
func viewersFirst(t *testing.T, r *relay) {
	b := r.boat(t)
	var all []*peer
	for range 3 {
		v := b.viewer()
		v.wantStatus(false)
		all = append(all, v)
	}
	boatConn := b.dial()
	for len(boatConn.roster) < 3 {
		boatConn.viewers()
	}
	for i, v := range all {
		v.wantStatus(true)
		body := r.randomPayload(40)
		boatConn.sendPayload(tagged(wire.Snapshot, boatConn.roster[i], 1, body))
	}
	// The test does not know which tag is whose, but each viewer must get exactly one snapshot.
	for _, v := range all {
		if e := v.frame("a snapshot"); e.message.Text {
			v.failUnexpected("a snapshot", e)
		}
	}
	boatConn.wantNothing()
	for _, v := range all {
		v.wantNothing()
	}
}

// A boat that reconnects is told of exactly the current viewers. Those that stayed keep their tags.
func viewersLeft(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	a, _ := b.watch(boatConn)
	c, cTag := b.watch(boatConn)
	boatConn.close()
	a.wantStatus(false)
	c.wantStatus(false)
	a.close()
	d := b.viewer()
	d.wantStatus(false)
	back := b.dial()
	for len(back.roster) != 2 {
		back.viewers() // the detach of a may still be on its way
	}
	c.wantStatus(true)
	d.wantStatus(true)
	if back.roster[0] != cTag && back.roster[1] != cTag {
		t.Errorf("the roster is %v, want the viewer that stayed to keep its tag %s", back.roster, cTag)
	}
	body := r.randomPayload(40)
	back.sendPayload(tagged(wire.Snapshot, cTag, 1, body))
	c.wantPayload(untagged(wire.Snapshot, 1, body))
	d.wantNothing()
}

// If the last viewer left while the boat was offline, the boat gets an explicit count of 0 when it
// reconnects.
func viewersNone(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, _ := b.watched()
	boatConn.close()
	v.wantStatus(false)
	v.close()
	back := b.dial()
	for {
		if c := back.viewers(); c.Count == 0 {
			break
		}
	}
	back.wantNothing()
}

// The boat hears nothing of a refused viewer.
func viewersRefused(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	for _, c := range []wire.Claims{
		wire.ViewerClaims(b.org, "late", b.id, inAnHour().Add(-2*60*60*1e9)),
		wire.ViewerClaims("another org", "stranger", b.id, inAnHour()).With("role", "boat"),
	} {
		p := b.hello("refused", 2, "viewer", c)
		p.wantRefusal(wire.CodeAuth)
	}
	// A viewer of another organisation is admitted, but to that organisation's boat.
	p := b.hello("elsewhere", 2, "viewer", wire.ViewerClaims("another org", "stranger", b.id, inAnHour()))
	p.wantWelcome(2)
	p.wantStatus(false)
	boatConn.wantNothing()
}

// A tag identifies a connection, so a user who connects twice counts twice.
func viewersTwice(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	claims := wire.ViewerClaims(b.org, "somebody", b.id, inAnHour())
	tags := map[wire.Tag]bool{}
	var all []*peer
	for i := range 3 {
		v := b.hello("somebody", 2, "viewer", claims)
		v.wantWelcome(2)
		v.wantStatus(true)
		tags[boatConn.wantAttach(i+1)] = true
		all = append(all, v)
	}
	if len(tags) != 3 {
		t.Errorf("three connections of one user got %d tags, want 3", len(tags))
	}
	for _, v := range all {
		v.wantNothing()
	}
}
