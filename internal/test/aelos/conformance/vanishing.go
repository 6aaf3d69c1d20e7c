package conformance

import (
	"testing"
	"time"

	wire "blindpost/shared/client/aelos"
)

// vanishing lists the scenarios in which a connection ends without the relay being notified.
var vanishing = []scenario{
	{Name: "Vanish_AViewerWithoutAFIN", Run: vanishViewer, Own: &shortTimeouts, Needs: pings},
	{Name: "Vanish_ABoatWithoutAFIN", Run: vanishBoat, Own: &shortTimeouts, Needs: pings},
	{Name: "Vanish_TheLastViewerFreesItsPlace", Run: vanishPlace, Own: &shortTimeouts, Needs: pings},
	{Name: "Vanish_AnEndThatIsNeverTold", Run: vanishUntold, Own: &noRateLimits, Needs: mute},
}

var restarts = []scenario{
	{Name: "Restart_EverybodyComesBack", Run: func(t *testing.T, r *relay) { comeBack(t, r, r.Restart) }, Own: &noRateLimits, Needs: restart},
	{Name: "Kill_EverybodyComesBack", Run: func(t *testing.T, r *relay) { comeBack(t, r, r.Kill) }, Own: &noRateLimits, Needs: kill},
}

// When a viewer silently loses its network, the boat is told, even if it was the last one.
func vanishViewer(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	proxy := r.proxy(t)
	b.viewer(dialOptions{through: proxy}).wantStatus(true)
	tag := boatConn.wantAttach(1)
	proxy.Freeze()
	boatConn.wantDetach(tag, 0)
	boatConn.wantNothing()
}

// When a boat silently loses its network, its viewers are told after the idle timeout, or as soon as
// the boat reconnects.
func vanishBoat(t *testing.T, r *relay) {
	b := r.boat(t)
	proxy := r.proxy(t)
	boatConn := b.dialAlone(dialOptions{through: proxy})
	v, tag := b.watch(boatConn)
	proxy.Freeze()
	back := b.dial()
	back.wantRoster(tag)
	v.wantTakeover()
	o := r.boat(t)
	otherProxy := r.proxy(t)
	other := o.dialAlone(dialOptions{through: otherProxy})
	w, _ := o.watch(other)
	otherProxy.Freeze()

	// The timeout of the replaced connection is not reported to the viewer.
	time.Sleep(shortTimeouts.IdleTimeout + shortTimeouts.PingInterval) // nobody is told: there is nothing to wait for
	v.wantNothing()
	back.wantNothing()
	w.wantStatus(false)
	w.wantNothing()
}

// If the WebSocket server never reports the end of a connection, the relay notices it when it next
// sends a frame to that connection, and then tells the other side.
func vanishUntold(t *testing.T, r *relay) {
	b, o := r.boat(t), r.boat(t)
	boatConn, gone, tag := b.watched()
	boat, v, _ := o.watched()
	r.Mute()
	gone.drop()
	// Send snapshots to the lost viewer until the boat is told that it has detached.
	for deadline := time.Now().Add(stepTimeout); len(boatConn.roster) > 0; {
		if time.Now().After(deadline) {
			t.Fatal("the boat is not told that its viewer has gone")
		}
		boatConn.sendPayload(tagged(wire.Snapshot, tag, 1, r.randomPayload(60)))
		boatConn.syncRoster()
	}
	boat.drop()
	// Send handshakes to the lost boat until one is refused. The pong marks the end of each attempt's
	// answers.
	for deadline := time.Now().Add(stepTimeout); ; {
		if time.Now().After(deadline) {
			t.Fatal("the viewer is not told that the boat has gone")
		}
		v.send(wire.Hs1{E: "anybody there"})
		v.send(wire.Ping{})
		refused := false
		told := false
		ponged := false
		for !ponged {
			e := v.frame("boat-offline, boat-status or pong")
			switch c := e.control.(type) {
			case wire.Pong:
				ponged = true
			case wire.Error:
				refused = c.Code == wire.CodeBoatOffline
			case wire.BoatStatus:
				told = !c.Online
			default:
				v.failUnexpected("boat-offline, boat-status or pong", e)
			}
		}
		if refused && !told {
			v.wantStatus(false)
		}
		if refused {
			break
		}
	}
	v.wantNothing()
	v.sendPayload(untagged(wire.Command, 1, r.randomPayload(60)))
	v.wantResult()
}

// Viewers that have lost their network stop counting towards the boat's limit of viewers.
func vanishPlace(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	proxy := r.proxy(t)
	for i := range maxViewers {
		b.viewer(dialOptions{through: proxy}).wantStatus(true)
		boatConn.wantAttach(i + 1)
	}
	proxy.Freeze()
	for len(boatConn.roster) > 0 {
		boatConn.viewers()
	}
	for range maxViewers {
		b.watch(boatConn)
	}
	boatConn.wantNothing()
}

// After a restart the relay remembers no boat and no viewer, and all of them can reconnect.
func comeBack(t *testing.T, r *relay, again func(*testing.T)) {
	b, o := r.boat(t), r.boat(t)
	boatConn, v, tag := b.watched()
	stale, _ := b.watch(boatConn)
	other := o.dialAlone()
	again(t)
	for _, p := range []*peer{boatConn, v, stale, other} {
		p.wantEnd()
	}
	back := b.viewer()
	back.wantStatus(false)
	newBoatConn := b.dial()
	if c := newBoatConn.viewers(); c.Count != 1 || len(c.Attach) != 1 || tagOf(c.Attach[0]) == tag {
		t.Fatalf("the boat is told %+v, want one viewer with a new tag", c)
	}
	back.wantStatus(true)
	body := r.randomPayload(60)
	newBoatConn.sendPayload(tagged(wire.Snapshot, newBoatConn.roster[0], 1, body))
	back.wantPayload(untagged(wire.Snapshot, 1, body))
	lonely := o.viewer()
	lonely.wantStatus(false)
	newBoatConn.wantNothing()
	back.wantNothing()
}
