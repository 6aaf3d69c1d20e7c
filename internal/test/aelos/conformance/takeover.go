package conformance

import (
	"crypto/rand"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var takeovers = []scenario{
	{Name: "Takeover_ViewersShakeHandsAgain", Run: takeoverTold},
	{Name: "Takeover_WithoutSessionKeys", Run: takeoverKeyless},
	{Name: "Takeover_AgainAndAgain", Run: takeoverOften},
	{Name: "Takeover_TheOldConnectionIsHistory", Run: takeoverOld},
	{Name: "Takeover_KeepsSessions", Run: takeoverSessions},
	{Name: "Takeover_ByAnotherProto", Run: takeoverProto},
}

// A boat that reconnects while its old connection is still open takes over, and is told of its
// viewers. The viewers hear that it was away and is back, for it may have lost their session keys.
func takeoverTold(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	w, other := b.watch(boatConn)
	again := b.dial()
	again.wantRoster(tag, other)
	boatConn.wantEnd()
	v.wantTakeover()
	w.wantTakeover()
	body := r.randomPayload(60)
	again.sendPayload(tagged(wire.Snapshot, tag, 1, body))
	v.wantPayload(untagged(wire.Snapshot, 1, body))
	v.sendPayload(untagged(wire.Command, 1, body))
	again.wantPayload(tagged(wire.Command, tag, 1, body))
	again.wantNothing()
	v.wantNothing()
	w.wantNothing()
}

// wantTakeover expects the boat's status to go offline and then online.
func (p *peer) wantTakeover() {
	p.t.Helper()
	p.wantStatus(false)
	p.wantStatus(true)
}

// Twenty takeovers in a row leave the viewer connected, with the same tag (its connection's id).
func takeoverOften(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	for i := range uint64(20) {
		again := b.dial()
		again.wantRoster(tag)
		v.wantTakeover()
		body := r.randomPayload(60)
		again.sendPayload(tagged(wire.Snapshot, tag, i, body))
		v.wantPayload(untagged(wire.Snapshot, i, body))
		boatConn.wantEnd()
		boatConn = again
	}
	v.wantNothing()
	late, lateTag := b.watch(boatConn)
	late.close()
	boatConn.wantDetach(lateTag, 1)
	boatConn.close()
	v.wantStatus(false)
}

// Frames on the replaced connection are ignored, and its end changes nothing.
func takeoverOld(t *testing.T, r *relay) {
	b := r.boat(t)
	proxy := r.proxy(t)
	boatConn := b.dialAlone(dialOptions{through: proxy})
	v, tag := b.watch(boatConn)
	proxy.Freeze()
	again := b.dial()
	again.wantRoster(tag)
	v.wantTakeover()
	// These are on the way when the network comes back.
	boatConn.sendPayload(tagged(wire.Snapshot, tag, 1, []byte("from the past")))
	boatConn.send(wire.Hs2{VS: tag.String(), E: "from the past", S: "s"})
	proxy.Thaw()
	boatConn.wantEnd()
	body := r.randomPayload(60)
	again.sendPayload(tagged(wire.Snapshot, tag, 2, body))
	v.wantPayload(untagged(wire.Snapshot, 2, body))
	v.wantNothing()
	again.wantNothing()
}

// After a takeover all viewers repeat their handshakes, and the new sessions work.
func takeoverSessions(t *testing.T, r *relay) {
	c := r.boat(t).newSessionGroup(2)
	c.publish(r.plain("before, on %s", c.id))
	c.takeOver()
}

// The same for a boat that comes back as a process that knows no session keys.
func takeoverKeyless(t *testing.T, r *relay) {
	c := r.boat(t).newSessionGroup(3)
	c.publish(r.plain("before, on %s", c.id))
	c.boatEnd = wire.NewBoat(wire.BoatConfig{Keys: c.keys, Apps: c.apps, Random: rand.Reader})
	c.takeOver()
}

// takeOver replaces the boat's connection, and checks that all sessions work again.
func (c *sessionGroup) takeOver() {
	c.t.Helper()
	old := c.boatConn
	c.connectBoat()
	old.wantEnd()
	if c.boatEnd.Watchers() != len(c.viewers) {
		c.t.Fatalf("the boat is told of %d viewers, want %d", c.boatEnd.Watchers(), len(c.viewers))
	}
	for _, w := range c.viewers {
		for _, there := range []bool{false, true} {
			if e := wantEvent[wire.BoatIs](w.peer, w.end); e.Online != there {
				c.t.Fatalf("%s got the boat status online=%v, want %v", w.name, e.Online, there)
			}
		}
		wantEvent[wire.Secured](c.boatConn, c.boatEnd)
		wantEvent[wire.Secured](w.peer, w.end)
	}
	c.publish(c.r.plain("after, on %s", c.id))
	for _, w := range c.viewers {
		c.command(w, c.r.plain("a command to %s", c.id))
		w.wantNothing()
	}
}

// After a takeover the relay uses the proto of the new connection.
func takeoverProto(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	old := b.dialProto(1)
	old.wantRoster(tag)
	boatConn.wantEnd()
	v.wantTakeover()
	v.sendPayload(untagged(wire.Command, 1, r.randomPayload(60)))
	v.wantResult()
	old.wantNothing()
	again := b.dial()
	again.wantRoster(tag)
	old.wantEnd()
	v.wantTakeover()
	body := r.randomPayload(60)
	v.sendPayload(untagged(wire.Command, 2, body))
	again.wantPayload(tagged(wire.Command, tag, 2, body))
	v.wantNothing()
}
