package conformance

import (
	"testing"
	"time"

	wire "blindpost/shared/client/aelos"
)

var section4Slow = []scenario{
	{Name: "Section4_SlowViewerLosesSnapshots", Run: slowViewer, Own: &longTimeouts, Needs: droppable},
	{Name: "Section4_SlowBoatLosesNoCommandInSilence", Run: slowBoat, Needs: droppable},
}

// These frames together exceed the buffers of the network and of the relay.
const (
	floodFrame  = 60 << 10
	floodFrames = 800
)

// The relay drops snapshots for a viewer that has stopped reading, so that the boat and other viewers
// are not slowed down. It must not drop the outcome of a command, which the viewer receives when it
// reads again.
func slowViewer(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	good, goodTag := b.watch(boatConn)
	proxy := r.proxy(t)
	slow := b.controller(dialOptions{through: proxy})
	slow.wantStatus(true)
	slowTag := boatConn.wantAttach(2)
	proxy.Freeze()
	body := r.randomPayload(floodFrame)
	began := time.Now()
	sent := uint64(0)
	flood := func(frames, size int) {
		for range frames {
			sent++
			boatConn.sendPayload(tagged(wire.Snapshot, slowTag, sent, body[:size]))
			if sent%20 == 0 { // the other one keeps up, as it is not flooded
				boatConn.sendPayload(tagged(wire.Snapshot, goodTag, sent, body[:100]))
				good.wantPayload(untagged(wire.Snapshot, sent, body[:100]))
			}
		}
	}
	flood(floodFrames, floodFrame)
	// Fill the remaining space with ever smaller frames, until not even the outcome would fit.
	for size := floodFrame; size > 16; size /= 4 {
		flood(20, size)
	}
	flood(200, 16)
	boatConn.sendPayload(tagged(wire.Outcome, slowTag, sent+1, []byte("anchor watch is armed")))
	boatConn.wantNothing()
	t.Logf("the boat sent %d MB past it in %v", floodFrames*floodFrame>>20, time.Since(began).Round(time.Millisecond))
	proxy.Thaw()
	got, last := uint64(0), uint64(0)
	for {
		e := slow.frame("snapshots, then the outcome")
		ty, counter, rest, err := wire.SplitUntagged(e.message.Data)
		if e.message.Text || err != nil || (got > 0 && counter <= last) {
			slow.failUnexpected("snapshots in their order", e)
		}
		last = counter
		if ty == wire.Outcome {
			if string(rest) != "anchor watch is armed" {
				slow.failUnexpected("the outcome", e)
			}
			break
		}
		got++
	}
	if got == 0 || got == sent {
		t.Errorf("the slow viewer got %d of %d snapshots, want some but not all", got, sent)
	}
	// The viewer has fully recovered.
	boatConn.sendPayload(tagged(wire.Snapshot, slowTag, sent+2, body))
	slow.wantPayload(untagged(wire.Snapshot, sent+2, body))
	slow.wantNothing()
	good.wantNothing()
	boatConn.wantNothing()
}

// A viewer sends commands to a boat that has stopped reading, until the buffers overflow. No command
// may be lost silently: it arrives later, or the relay answers it with a failure, or the relay
// disconnects the boat and tells the viewer.
func slowBoat(t *testing.T, r *relay) {
	b := r.boat(t)
	proxy := r.proxy(t)
	boatConn := b.dialAlone(dialOptions{through: proxy})
	v := b.controller()
	v.wantStatus(true)
	boatConn.wantAttach(1)
	proxy.Freeze()
	body := r.randomPayload(floodFrame)
	sent := 0
	answered := 0
	lost := false
	for sent < floodFrames && !lost {
		for range 20 {
			v.sendPayload(untagged(wire.Command, uint64(sent), body))
			sent++
		}
		v.send(wire.Ping{})
		for done := false; !done; {
			e := v.frame("pong, results, the boat's end")
			switch c := e.control.(type) {
			case wire.Pong:
				done = true
			case wire.Result:
				answered++
			case wire.BoatStatus:
				lost = !c.Online
			default:
				v.failUnexpected("pong, results, the boat's end", e)
			}
		}
	}
	if answered == 0 && !lost {
		t.Fatalf("all %d commands of %d KB were buffered, want the buffers to overflow", sent, floodFrame>>10)
	}
	proxy.Thaw()
	arrived := 0
	if !lost {
		boatConn.send(wire.Ping{})
		for {
			e := boatConn.frame("commands, then pong")
			if _, ok := e.control.(wire.Pong); ok {
				break
			}
			if _, _, _, _, err := wire.SplitTagged(e.message.Data); e.message.Text || err != nil {
				boatConn.failUnexpected("commands", e)
			}
			arrived++
		}
		if arrived+answered != sent {
			t.Errorf("of %d commands %d arrived and %d were answered, want each to arrive or be answered", sent, arrived, answered)
		}
	}
	t.Logf("of %d commands %d arrived, %d were answered by the relay; the boat was given up: %v", sent, arrived, answered, lost)
	v.wantNothing()
}
