package conformance

import (
	"sync"
	"testing"
	"time"

	wire "blindpost/shared/client/aelos"
)

// The limits that the relay enforces.
const (
	maxPayload   = 64 << 10
	maxViewers   = 8
	helloTimeout = 5 * time.Second
)

var section2 = []scenario{
	{Name: "Section2_HelloInTime", Run: section2Hello},
	{Name: "Section2_PayloadOfTheBoat", Run: section2Boat},
	{Name: "Section2_PayloadOfAViewer", Run: section2Viewer},
	{Name: "Section2_EightViewers", Run: section2Eight},
	{Name: "Section2_EightViewersInARace", Run: section2Race, Alone: true}, // twenty dials within the hello timeout
	{Name: "Section2_LivenessSweep", Run: section2Sweep, Own: &shortTimeouts, Needs: pings},
}

// The relay closes a connection that sends no hello within 5 s. One that has sent hello stays open.
func section2Hello(t *testing.T, r *relay) {
	boatConn := r.boat(t).dialAlone()
	began := time.Now()
	silent := r.connect(t, "silent", dialOptions{})
	silent.wantEnd()
	if took := time.Since(began); took < helloTimeout*9/10 || took > 3*helloTimeout {
		t.Errorf("the silent peer was closed after %v, want about %v", took, helloTimeout)
	}
	boatConn.wantNothing()
}

// A payload of 64 KiB passes. One more byte closes the boat's connection, but not the viewer's.
func section2Boat(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	body := r.randomPayload(maxPayload - wire.TaggedHeader)
	boatConn.sendPayload(tagged(wire.Snapshot, tag, 1, body))
	v.wantPayload(untagged(wire.Snapshot, 1, body))
	boatConn.wantNothing()
	boatConn.sendPayload(tagged(wire.Snapshot, tag, 2, append(body, 0)))
	boatConn.wantEnd()
	v.wantStatus(false)
	v.wantNothing()
}

// An oversized payload from a viewer closes the viewer's connection, but not the boat's.
func section2Viewer(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	body := r.randomPayload(maxPayload - wire.TaggedHeader)
	v.sendPayload(untagged(wire.Command, 1, body))
	boatConn.wantPayload(tagged(wire.Command, tag, 1, body))
	v.sendPayload(untagged(wire.Command, 2, make([]byte, maxPayload+1-wire.UntaggedHeader)))
	v.wantEnd()
	boatConn.wantDetach(tag, 0)
	boatConn.wantNothing()
}

// A boat's ninth viewer is refused until another one leaves.
func section2Eight(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	var all []*peer
	for range maxViewers {
		v, _ := b.watch(boatConn)
		all = append(all, v)
	}
	ninth := b.hello("ninth", 2, "viewer", wire.ControllerClaims(b.org, "ninth", b.id, inAnHour()))
	ninth.wantRefusal(wire.CodeLimit)
	for _, v := range all {
		v.wantNothing()
	}
	boatConn.wantNothing()

	// The limit is per boat.
	other := r.boat(t)
	others := other.dialAlone()
	other.watch(others)

	left := boatConn.roster[3]
	all[3].close()
	boatConn.wantDetach(left, maxViewers-1)
	b.watch(boatConn)
	again := b.hello("tenth", 2, "viewer", wire.ViewerClaims(b.org, "tenth", b.id, inAnHour()))
	again.wantRefusal(wire.CodeLimit)
	boatConn.wantNothing()
}

// Of twenty viewers that connect at once, exactly eight are admitted. See seats.go for a user who
// reconnects while all eight slots are taken.
func section2Race(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	var all []*peer
	for range 20 {
		all = append(all, r.connect(t, "one of twenty", dialOptions{}))
	}
	var wg sync.WaitGroup
	for _, p := range all {
		token := b.mint(wire.ViewerClaims(b.org, "one of twenty", b.id, inAnHour()))
		p.role.Store("viewer")
		hello := wire.Message{Text: true, Data: wire.Encode(wire.Hello{Proto: 2, Role: "viewer", Token: token})}
		wg.Go(func() {
			if err := p.post(hello); err != nil {
				t.Errorf("failed to say hello: %v", err)
			}
		})
	}
	wg.Wait()
	in := 0
	for _, p := range all {
		e := p.frame("welcome or limit")
		switch c := e.control.(type) {
		case wire.Welcome:
			in++
			p.wantStatus(true)
		case wire.Error:
			if c.Code != wire.CodeLimit {
				t.Errorf("a viewer was refused with %q, want %q", c.Code, wire.CodeLimit)
			}
			p.wantClosed()
		default:
			p.failUnexpected("welcome or limit", e)
		}
	}
	if in != maxViewers {
		t.Errorf("%d viewers were admitted, want %d", in, maxViewers)
	}
	boatConn.syncRoster()
	if len(boatConn.roster) != in {
		t.Errorf("the boat is told of %d viewers, want %d", len(boatConn.roster), in)
	}
}

// The relay sends WebSocket pings periodically. An idle peer that answers them stays connected. One
// that does not is disconnected, and the other side is told.
func section2Sweep(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	quiet, _ := b.watch(boatConn)
	began := time.Now()
	deaf := b.viewer(dialOptions{ignorePings: true})
	deaf.wantStatus(true)
	tag := boatConn.wantAttach(2)
	other := r.boat(t)
	other.dialAlone(dialOptions{ignorePings: true})
	watching := other.viewer()
	watching.wantStatus(true)

	boatConn.wantDetach(tag, 1)
	if took := time.Since(began); took < shortTimeouts.IdleTimeout*9/10 {
		t.Errorf("the viewer that ignores pings was dropped after %v, want about %v", took, shortTimeouts.IdleTimeout)
	}
	deaf.wantEnd()
	quiet.wantNothing()
	for deadline := time.Now().Add(stepTimeout); quiet.pings.Load() < 3; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("pings do not come at their interval")
		}
	}
	quiet.wantNothing()
	watching.wantStatus(false)
	watching.wantNothing()
}
