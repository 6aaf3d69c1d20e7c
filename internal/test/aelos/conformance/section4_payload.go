package conformance

import (
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var section4 = []scenario{
	{Name: "Section4_TagIsSplicedAndStripped", Run: payloadTags},
	{Name: "Section4_EachCopyToItsViewer", Run: payloadCopies},
	{Name: "Section4_Order", Run: payloadOrder},
	{Name: "Section4_AFrameIsRepeated", Run: payloadAgain},
	{Name: "Section4_TagOfNoViewer", Run: payloadNoViewer},
	{Name: "Section4_TypesOfTheOtherLeg", Run: payloadWrongLeg},
	{Name: "Section4_UnknownTypes", Run: payloadUnknown},
	{Name: "Section4_ShortFrames", Run: payloadShort},
}

// A tag identifies a viewer's connection. The relay strips it from a boat's payload frames, inserts it
// into a viewer's, and changes no other byte.
func payloadTags(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	for i, body := range [][]byte{
		{}, {0}, r.randomPayload(16), r.randomPayload(17), r.randomPayload(1000), r.randomPayload(32 << 10), []byte(`{"t":"ping"}`), make([]byte, 64),
	} {
		counter := uint64(i) << 56 // the relay does not look at counters
		for _, ty := range []wire.Type{wire.Snapshot, wire.Outcome} {
			boatConn.sendPayload(tagged(ty, tag, counter, body))
			v.wantPayload(untagged(ty, counter, body))
		}
		for _, ty := range []wire.Type{wire.Command, wire.Identify} {
			v.sendPayload(untagged(ty, counter, body))
			boatConn.wantPayload(tagged(ty, tag, counter, body))
		}
	}
	boatConn.wantNothing()
	v.wantNothing()
}

// A boat's frame reaches only the viewer whose tag it carries.
func payloadCopies(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	var all []*peer
	for range maxViewers {
		v, _ := b.watch(boatConn)
		all = append(all, v)
	}
	for round := range uint64(5) {
		bodies := make([][]byte, maxViewers)
		for i, tag := range boatConn.roster {
			bodies[i] = r.randomPayload(200 + i)
			boatConn.sendPayload(tagged(wire.Snapshot, tag, round, bodies[i]))
		}
		for i, v := range all {
			v.wantPayload(untagged(wire.Snapshot, round, bodies[i]))
		}
	}
	for i, v := range all {
		body := []byte(fmt.Sprint("outcome ", i))
		boatConn.sendPayload(tagged(wire.Outcome, boatConn.roster[i], 9, body))
		v.wantPayload(untagged(wire.Outcome, 9, body))
		v.wantNothing()
	}
	boatConn.wantNothing()
}

// The relay does not deduplicate. A repeated frame arrives again, and the recipient recognizes it
// by its counter, or by the handshake that it answers.
func payloadAgain(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	body := r.randomPayload(20)
	for range 2 {
		for _, ty := range []wire.Type{wire.Snapshot, wire.Outcome} {
			boatConn.sendPayload(tagged(ty, tag, 7, body))
			v.wantPayload(untagged(ty, 7, body))
		}
		for _, ty := range []wire.Type{wire.Command, wire.Identify} {
			v.sendPayload(untagged(ty, 7, body))
			boatConn.wantPayload(tagged(ty, tag, 7, body))
		}
		v.send(wire.Hs1{E: "the same"})
		if got := wantControl[wire.Hs1](boatConn); got.E != "the same" {
			t.Errorf("the boat gets %+v, want the hs1 unchanged", got)
		}
		boatConn.send(wire.Hs2{VS: tag.String(), E: "the same", S: "s"})
		if got := wantControl[wire.Hs2](v); got.E != "the same" {
			t.Errorf("the viewer gets %+v, want the hs2 unchanged", got)
		}
		for _, p := range []*peer{boatConn, v} {
			p.send(wire.Ping{})
			wantControl[wire.Pong](p)
			p.send(wire.Pong{})
		}
	}
	boatConn.wantNothing()
	v.wantNothing()
}

// The frames of a boat or a viewer arrive in order, payload and control frames alike.
func payloadOrder(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	const rounds = 40
	for i := range uint64(rounds) {
		boatConn.sendPayload(tagged(wire.Snapshot, tag, 2*i, r.randomPayload(20)))
		boatConn.send(wire.Hs2{VS: tag.String(), E: fmt.Sprint(i), S: "s"})
		boatConn.sendPayload(tagged(wire.Outcome, tag, 2*i+1, r.randomPayload(20)))
	}
	for i := range uint64(rounds) {
		v.wantCounter(wire.Snapshot, 2*i)
		if got := wantControl[wire.Hs2](v); got.E != fmt.Sprint(i) {
			t.Fatalf("the viewer got hs2 number %s, want %d", got.E, i)
		}
		v.wantCounter(wire.Outcome, 2*i+1)
	}
	for i := range uint64(rounds) {
		v.sendPayload(untagged(wire.Command, 2*i, r.randomPayload(20)))
		v.send(wire.Hs1{E: fmt.Sprint(i)})
		v.sendPayload(untagged(wire.Identify, 2*i+1, r.randomPayload(20)))
	}
	for i := range uint64(rounds) {
		boatConn.wantCounter(wire.Command, 2*i)
		if got := wantControl[wire.Hs1](boatConn); got.E != fmt.Sprint(i) {
			t.Fatalf("the boat got hs1 number %s, want %d", got.E, i)
		}
		boatConn.wantCounter(wire.Identify, 2*i+1)
	}
}

// wantCounter wants a payload of this type with this counter, on either side of
// the relay.
func (p *peer) wantCounter(ty wire.Type, counter uint64) {
	p.t.Helper()
	what := fmt.Sprintf("payload %#02x number %d", byte(ty), counter)
	e := p.frame(what)
	gotType, got, _, err := wire.SplitUntagged(e.message.Data)
	if len(p.roster) > 0 {
		gotType, _, got, _, err = wire.SplitTagged(e.message.Data)
	}
	if e.message.Text || err != nil || gotType != ty || got != counter {
		p.failUnexpected(what, e)
	}
}

// A frame for an unknown tag is dropped without an error, because its viewer may just have left.
// The tag of another boat's viewer counts as unknown.
func payloadNoViewer(t *testing.T, r *relay) {
	b, o := r.boat(t), r.boat(t)
	boatConn, v, tag := b.watched()
	gone, goneTag := b.watch(boatConn)
	gone.close()
	boatConn.wantDetach(goneTag, 1)
	others := o.dialAlone()
	foreign, foreignTag := o.watch(others)
	for _, ty := range []wire.Type{wire.Snapshot, wire.Outcome} {
		for _, nobody := range []wire.Tag{foreignTag, goneTag, {}, {0xff, 0xff, 0xff, 0xff}, {1, 2, 3, 4}} {
			boatConn.sendPayload(tagged(ty, nobody, 1, r.randomPayload(50)))
		}
	}
	body := r.randomPayload(50)
	boatConn.sendPayload(tagged(wire.Snapshot, tag, 2, body))
	v.wantPayload(untagged(wire.Snapshot, 2, body))
	boatConn.wantNothing()
	for _, p := range []*peer{v, foreign, others} {
		p.wantNothing()
	}
}

// payloadRefused sends a frame from a boat or a controller, and checks that it does not reach the
// other side. refused checks what the sender is told.
func payloadRefused(t *testing.T, r *relay, fromBoat bool, refused func(*peer), frame func(tag wire.Tag) []byte) {
	t.Helper()
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	bad := frame(tag)
	boatConn.name = fmt.Sprintf("%s (%.8x)", boatConn.name, bad)
	v.name = fmt.Sprintf("%s (%.8x)", v.name, bad)
	if fromBoat {
		boatConn.sendPayload(bad)
		refused(boatConn)
		boatConn.close()
		v.wantStatus(false)
		v.wantNothing()
	} else {
		v.sendPayload(bad)
		refused(v)
		v.close()
		boatConn.wantDetach(tag, 0)
		boatConn.wantNothing()
	}
}

// protoError wants the peer to be told of a protocol error and hung up on.
func protoError(p *peer) { p.t.Helper(); p.wantRefusal(wire.CodeProto) }

// protoErrorOrNothing is like protoError, but also allows the relay to ignore the frame.
func protoErrorOrNothing(p *peer) {
	p.t.Helper()
	p.sendText(`{"t":"ping"}`)
	e := p.frame("pong or a protocol error")
	switch c := e.control.(type) {
	case wire.Pong:
		return
	case wire.Error:
		if c.Code == wire.CodeProto {
			p.wantClosed()
			return
		}
	}
	p.failUnexpected("pong or a protocol error", e)
}

// It is a protocol error for a boat to send a viewer's payload type, or the reverse.
func payloadWrongLeg(t *testing.T, r *relay) {
	for _, ty := range []wire.Type{wire.Command, wire.Identify} {
		payloadRefused(t, r, true, protoError, func(tag wire.Tag) []byte { return tagged(ty, tag, 1, r.randomPayload(50)) })
	}
	for _, ty := range []wire.Type{wire.Snapshot, wire.Outcome} {
		payloadRefused(t, r, false, protoError, func(tag wire.Tag) []byte { return untagged(ty, 1, r.randomPayload(50)) })
		payloadRefused(t, r, false, protoError, func(tag wire.Tag) []byte { return tagged(ty, tag, 1, r.randomPayload(50)) })
	}
}

// A payload of an unknown type is not forwarded, and neither is a control frame in a binary
// message. The sender may or may not get an error.
func payloadUnknown(t *testing.T, r *relay) {
	for _, ty := range []wire.Type{0x00, 0x05, 0x10, '{', 0x80, 0x81, 0xff} {
		payloadRefused(t, r, true, protoErrorOrNothing, func(tag wire.Tag) []byte { return tagged(ty, tag, 1, r.randomPayload(50)) })
		payloadRefused(t, r, false, protoErrorOrNothing, func(tag wire.Tag) []byte { return untagged(ty, 1, r.randomPayload(50)) })
	}
	payloadRefused(t, r, false, protoErrorOrNothing, func(wire.Tag) []byte { return []byte(`{"t":"hs1","vs":"","e":"x"}`) })
	payloadRefused(t, r, true, protoErrorOrNothing, func(tag wire.Tag) []byte {
		return []byte(`{"t":"hs2","vs":"` + tag.String() + `","e":"x","s":"y"}`)
	})
}

// A frame that is too short for its type or tag is not forwarded. The sender may or may not get an error.
func payloadShort(t *testing.T, r *relay) {
	for size := range 5 {
		if size == 0 && r.Base64 {
			continue // no text at all
		}
		for _, ty := range []wire.Type{wire.Snapshot, wire.Outcome} {
			payloadRefused(t, r, true, protoErrorOrNothing, func(tag wire.Tag) []byte { return tagged(ty, tag, 1, nil)[:size] })
		}
	}
	if !r.Base64 {
		payloadRefused(t, r, false, protoErrorOrNothing, func(wire.Tag) []byte { return nil })
	}
}
