package conformance

import (
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var section3Hello = []scenario{
	{Name: "Section3_BothProtosAreWelcome", Run: helloProtos},
	{Name: "Section3_HelloOfNoKind", Run: helloOfNoKind},
	{Name: "Section3_HelloComesFirst", Run: helloFirst},
	{Name: "Section3_MalformedControlFrames", Run: malformed},
}

// The relay welcomes each peer with the protocol version that the peer asked for. Handshakes (hs1 and
// hs2) and snapshots pass between a boat and a viewer in every combination of versions.
func helloProtos(t *testing.T, r *relay) {
	for _, boatProto := range []int{1, 2} {
		for _, viewerProto := range []int{1, 2} {
			b := r.boat(t)
			boatConn := b.dialAloneProto(boatProto)
			v := b.viewerProto(viewerProto)
			v.wantStatus(true)
			tag := boatConn.wantAttach(1)
			v.send(wire.Hs1{VS: "", E: "an app's e"})
			if got := wantControl[wire.Hs1](boatConn); got.VS != tag.String() || got.E != "an app's e" {
				t.Errorf("protos %d and %d: hs1 is %+v, want the viewer's tag and its e", boatProto, viewerProto, got)
			}
			boatConn.send(wire.Hs2{VS: tag.String(), E: "a boat's e", S: "s"})
			if got := wantControl[wire.Hs2](v); got.E != "a boat's e" || got.S != "s" {
				t.Errorf("protos %d and %d: hs2 is %+v, want the boat's e and s", boatProto, viewerProto, got)
			}
			body := r.randomPayload(100)
			boatConn.sendPayload(tagged(wire.Snapshot, tag, 1, body))
			v.wantPayload(untagged(wire.Snapshot, 1, body))
			v.close()
			boatConn.wantDetach(tag, 0)
		}
	}
}

// A hello that violates the schema is refused. An unknown proto gets the error proto; other defects
// may get proto or auth.
func helloOfNoKind(t *testing.T, r *relay) {
	b := r.boat(t)
	token := b.mint(wire.BoatClaims(b.org, b.id, inAnHour()))
	for _, proto := range []string{"0", "3", "-1", `"2"`, "1.5", "null", "true", "[2]", "99999999999999999999"} {
		p := r.connect(t, "proto "+proto, dialOptions{})
		p.sendText(fmt.Sprintf(`{"t":"hello","proto":%s,"role":"boat","token":%q}`, proto, token))
		p.wantRefusal(wire.CodeProto)
	}
	for _, text := range []string{
		fmt.Sprintf(`{"t":"hello","role":"boat","token":%q}`, token),
		fmt.Sprintf(`{"t":"hello","proto":2,"token":%q}`, token),
		fmt.Sprintf(`{"t":"hello","proto":2,"role":"captain","token":%q}`, token),
		fmt.Sprintf(`{"t":"hello","proto":2,"role":null,"token":%q}`, token),
		fmt.Sprintf(`{"t":"hello","proto":2,"role":["boat"],"token":%q}`, token),
		`{"t":"hello","proto":2,"role":"boat"}`,
		`{"t":"hello","proto":2,"role":"boat","token":null}`,
		`{"t":"hello","proto":2,"role":"boat","token":7}`,
		fmt.Sprintf(`{"t":"hello","proto":2,"role":"boat","token":[%q]}`, token),
	} {
		p := r.connect(t, text[:30], dialOptions{})
		p.sendText(text)
		p.wantRefusal(wire.CodeProto, wire.CodeAuth)
	}
	b.dialAlone()
}

// Any other frame before hello is refused.
func helloFirst(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, _, tag := b.watched()
	for _, c := range []wire.Control{
		wire.Hs1{VS: tag.String(), E: "x"}, wire.Hs2{VS: tag.String(), E: "x", S: "y"}, wire.Welcome{Proto: 2},
		wire.Viewers{}, wire.BoatStatus{Online: true}, wire.Result{StatusCode: 503}, wire.Error{Code: wire.CodeAuth},
	} {
		p := r.connect(t, fmt.Sprintf("%T first", c), dialOptions{})
		p.send(c)
		p.wantRefusal(wire.CodeProto, wire.CodeAuth)
	}
	for _, frame := range [][]byte{
		tagged(wire.Snapshot, tag, 1, []byte("x")), untagged(wire.Command, 1, []byte("x")), {0x7b},
	} {
		p := r.connect(t, "payload first", dialOptions{})
		p.sendPayload(frame)
		p.wantRefusal(wire.CodeProto, wire.CodeAuth)
	}
	boatConn.wantNothing()
}

// A malformed control frame is a protocol error.
func malformed(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	for _, text := range []string{
		`{`, `{}`, `{"t":null}`, `{"t":7}`, `{"t":"hs3"}`, `{"t":"HS1","vs":"","e":"x"}`, `{"x":"ping"}`, `{"t":["ping"]}`,
		`{"t":"hs1"}`, `{"t":"hs1","vs":"00000000"}`, `{"t":"hs1","vs":"00000000","e":7}`,
		`{"t":"hs1","vs":"00000000","e":null}`, `{"t":"ping"}{"t":"ping"}`, `{"t":"ping"`, "{\"t\":\"ping\"}\x00",
	} {
		v, tag := b.watch(boatConn)
		v.name = text
		v.sendText(text)
		v.wantRefusal(wire.CodeProto)
		boatConn.wantDetach(tag, 0)
	}
	if !r.Base64 { // with Base64, such texts would be payloads
		for _, text := range []string{``, `null `, `[]`, `"ping"`, `ping!`, `[{"t":"ping"}]`} {
			v, tag := b.watch(boatConn)
			v.name = text
			v.sendText(text)
			v.wantRefusal(wire.CodeProto)
			boatConn.wantDetach(tag, 0)
		}
	}
	for _, text := range []string{`{"t":"hs2","vs":"00000000","e":"x"}`, `{"t":"hs2","vs":"00000000","e":"x","s":7}`, `{"t":"hs2","e":"x","s":"y"}`} {
		p := r.boat(t).dialAlone()
		p.sendText(text)
		p.wantRefusal(wire.CodeProto)
	}
	boatConn.wantNothing()
}
