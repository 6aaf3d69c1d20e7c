package conformance

import (
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

// section3Tags lists the scenarios about tags and handshakes. A tag is the id that the relay assigns
// to a viewer's connection. A handshake is an hs1 frame from the viewer and an hs2 frame from the
// boat. Their field vs holds the tag, and e and s are opaque to the relay.
var section3Tags = []scenario{
	{Name: "Section3_TagsAreRandom", Run: tagsRandom},
	{Name: "Section3_Hs1IsGivenItsSendersTag", Run: tagsHs1},
	{Name: "Section3_Hs2GoesToViewersOfThisBoat", Run: tagsHs2},
	{Name: "Section3_HandshakesPassUnchanged", Run: tagsBlobs},
	{Name: "Section3_Hs1WhileTheBoatIsAway", Run: tagsAway},
}

// Tags are four random bytes: none comes twice, and every bit is sometimes set and
// sometimes not, which for 64 of them fails by chance once in 10^17 runs.
func tagsRandom(t *testing.T, r *relay) {
	seen := map[wire.Tag]bool{}
	var ones, zeros wire.Tag
	for range 8 {
		b := r.boat(t)
		boatConn := b.dialAlone()
		for range maxViewers {
			_, tag := b.watch(boatConn)
			if seen[tag] {
				t.Errorf("tag %s is given out twice", tag)
			}
			seen[tag] = true
			for i, v := range tag {
				ones[i] |= v
				zeros[i] |= ^v
			}
		}
	}
	if full := (wire.Tag{0xff, 0xff, 0xff, 0xff}); ones != full || zeros != full {
		t.Errorf("some bits of the tags are always the same: %s, %s", ones, zeros)
	}
}

// The relay overwrites the vs field of an hs1 with the sender's real tag.
func tagsHs1(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	v, tag := b.watch(boatConn)
	_, other := b.watch(boatConn)
	for i, vs := range []string{tag.String(), other.String(), "", "00000000", "ffffffff", "no tag at all", `"}`} {
		e := fmt.Sprint("e", i)
		v.send(wire.Hs1{VS: vs, E: e})
		if got := wantControl[wire.Hs1](boatConn); got.VS != tag.String() || got.E != e {
			t.Errorf("vs %q becomes %+v, want the tag %s and e %q", vs, got, tag, e)
		}
	}
	boatConn.wantNothing()
}

// hs2 reaches only the viewer that it names. It is dropped if the tag is unknown, belongs to
// another boat's viewer, or to one that has left.
func tagsHs2(t *testing.T, r *relay) {
	b, o := r.boat(t), r.boat(t)
	boatConn := b.dialAlone()
	v1, tag1 := b.watch(boatConn)
	v2, tag2 := b.watch(boatConn)
	gone, goneTag := b.watch(boatConn)
	gone.close()
	boatConn.wantDetach(goneTag, 2)
	others := o.dialAlone()
	foreign, foreignTag := o.watch(others)

	for _, tag := range []wire.Tag{foreignTag, goneTag, {0, 0, 0, 0}, {0xff, 0xff, 0xff, 0xff}} {
		boatConn.send(wire.Hs2{VS: tag.String(), E: "for nobody", S: "s"})
	}
	boatConn.send(wire.Hs2{VS: tag1.String(), E: "e1", S: "s1"})
	boatConn.send(wire.Hs2{VS: tag2.String(), E: "e2", S: "s2"})
	if got := wantControl[wire.Hs2](v1); got.E != "e1" || got.S != "s1" {
		t.Errorf("the first viewer got %+v, want e1 and s1", got)
	}
	if got := wantControl[wire.Hs2](v2); got.E != "e2" || got.S != "s2" {
		t.Errorf("the second viewer got %+v, want e2 and s2", got)
	}
	boatConn.wantNothing()
	for _, p := range []*peer{v1, v2, foreign, others} {
		p.wantNothing()
	}
}

// The relay does not look into e and s, whatever is in them.
func tagsBlobs(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn, v, tag := b.watched()
	long := make([]byte, 1500)
	for i := range long {
		long[i] = 'A' + byte(i%26)
	}
	for _, blob := range []string{
		"", " ", "plain", "+/+/AA==", "-_-_AA", `quotes " and \ and / `, "<&>", "ünïcödé ⛵", "\u2028 \u0000 \t\n", string(long),
	} {
		v.send(wire.Hs1{E: blob})
		if got := wantControl[wire.Hs1](boatConn); got.E != blob {
			t.Errorf("e %.40q becomes %.40q, want it unchanged", blob, got.E)
		}
		boatConn.send(wire.Hs2{VS: tag.String(), E: blob, S: "s" + blob})
		if got := wantControl[wire.Hs2](v); got.E != blob || got.S != "s"+blob {
			t.Errorf("e %.40q becomes %.40q, s %.40q, want both unchanged", blob, got.E, got.S)
		}
	}
}

// An hs1 to an offline boat is answered with an error. The viewer stays connected and can try again.
func tagsAway(t *testing.T, r *relay) {
	b := r.boat(t)
	v := b.viewer()
	v.wantStatus(false)
	for range 3 {
		v.send(wire.Hs1{E: "too early"})
		v.wantError(wire.CodeBoatOffline)
	}
	v.wantNothing()
	boatConn := b.dial()
	boatConn.viewers()
	v.wantStatus(true)
	v.send(wire.Hs1{E: "now"})
	if got := wantControl[wire.Hs1](boatConn); got.E != "now" || len(boatConn.roster) != 1 || got.VS != boatConn.roster[0].String() {
		t.Errorf("the boat got %+v, want the latest hs1 with its only viewer's tag", got)
	}
	boatConn.close()
	v.wantStatus(false)
	v.send(wire.Hs1{E: "too late"})
	v.wantError(wire.CodeBoatOffline)
	v.wantNothing()
}
