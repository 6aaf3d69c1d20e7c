package conformance

import "testing"

var section3Status = []scenario{
	{Name: "Section3_StatusAtOnceAndAtEveryChange", Run: statusChanges},
	{Name: "Section3_StatusGoesToEveryViewer", Run: statusAll},
	{Name: "Section3_StatusOfABoatThatBreaksOff", Run: statusDropped},
}

// A viewer is told whether its boat is online right after the welcome, and again at every change.
func statusChanges(t *testing.T, r *relay) {
	b := r.boat(t)
	v := b.viewer()
	v.wantStatus(false) // the first frame after welcome
	for range 3 {
		boatConn := b.dial()
		boatConn.viewers()
		v.wantStatus(true)
		late := b.viewer()
		late.wantStatus(true)
		boatConn.wantAttach(2)
		late.close()
		boatConn.wantDetach(boatConn.roster[1], 1)
		boatConn.close()
		v.wantStatus(false)
	}
	v.wantNothing()
}

// A change of a boat's status reaches all of its viewers, and no viewer of another boat.
func statusAll(t *testing.T, r *relay) {
	b, o := r.boat(t), r.boat(t)
	var all []*peer
	for range maxViewers {
		v := b.viewer()
		v.wantStatus(false)
		all = append(all, v)
	}
	others := o.viewer()
	others.wantStatus(false)
	boatConn := b.dial()
	for _, v := range all {
		v.wantStatus(true)
	}
	boatConn.close()
	for _, v := range all {
		v.wantStatus(false)
		v.wantNothing()
	}
	others.wantNothing()
}

// A boat whose connection ends without a close frame is reported as offline.
func statusDropped(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, _ := b.watched()
	boatConn.drop()
	v.wantStatus(false)
	v.wantNothing()
}
