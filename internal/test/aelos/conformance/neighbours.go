package conformance

import (
	"testing"

	wire "blindpost/shared/client/aelos"
)

// neighbours lists the scenarios that check that boats on one relay are isolated from each other.
var neighbours = []scenario{
	{Name: "Neighbours_NeverMix", Run: neighboursMany},
	{Name: "Neighbours_TwoOrgsOneBoatID", Run: neighboursOrgs},
	{Name: "Neighbours_IDsThatLookAlike", Run: neighboursAlike},
}

// With many boats in session at once, each viewer receives only its own boat's frames.
func neighboursMany(t *testing.T, r *relay) {
	var groups []*sessionGroup
	for range 12 {
		groups = append(groups, r.boat(t).newSessionGroup(2))
	}
	for i := range 8 {
		var texts [][]byte
		for _, c := range groups {
			texts = append(texts, r.plain("snapshot %d of %s of %s", i, c.id, c.org))
			c.send(texts[len(texts)-1])
		}
		for k, c := range groups {
			c.read(texts[k])
		}
		for _, c := range groups {
			c.command(c.viewers[i%2], r.plain("command %d to %s of %s", i, c.id, c.org))
		}
	}
	for _, c := range groups {
		c.boatConn.wantNothing()
		for _, w := range c.viewers {
			w.wantNothing()
		}
	}
}

// The same boat id in two organisations is two boats.
func neighboursOrgs(t *testing.T, r *relay) {
	wantIsolated(t, r, func(mine, other *boat) { other.id = mine.id })
}

// Boats stay separate even if their names would collide when concatenated or normalized.
func neighboursAlike(t *testing.T, r *relay) {
	for _, c := range []struct{ org, id, otherOrg, otherID string }{
		{"a", "b/c", "a/b", "c"}, {"a", "b:c", "a:b", "c"}, {"a", "b|c", "a|b", "c"}, {"ab", "c", "a", "bc"},
		{"a#", "b", "a", "#b"}, {"a", "b\x00c", "a\x00b", "c"}, {"a", "B", "a", "b"}, {"a", "b ", "a", "b"},
		{"a.", "b", "a", ".b"}, {"a%2F", "b", "a/", "b"}, {"a", "%62", "a", "b"},
		{"a", "\u00e9", "a", "e\u0301"},
	} {
		wantIsolated(t, r, func(mine, other *boat) {
			// The unique id keeps the cases apart. It goes on the outside of both pairs of names, so
			// they still collide when they are joined.
			n := mine.id
			mine.org = n + c.org
			mine.id = c.id + n
			other.org = n + c.otherOrg
			other.id = c.otherID + n
		})
	}
}

// wantIsolated makes two boats, lets name set their ids, and checks that no frame crosses between them.
func wantIsolated(t *testing.T, r *relay, name func(mine, other *boat)) {
	t.Helper()
	mine, other := r.boat(t), r.boat(t)
	name(mine, other)
	boatConn, v, tag := mine.watched()
	waiting := other.controller()
	waiting.wantStatus(false) // the first boat's connection does not count for the other boat
	theirs := other.dial()
	theirs.viewers()
	waiting.wantStatus(true)
	if len(theirs.roster) != 1 {
		t.Fatalf("the other boat is told of %d viewers, want 1", len(theirs.roster))
	}
	v.wantNothing()
	boatConn.wantNothing() // the other boat has not replaced this connection
	body, theirBody := r.randomPayload(60), r.randomPayload(60)
	boatConn.sendPayload(tagged(wire.Snapshot, tag, 1, body))
	boatConn.sendPayload(tagged(wire.Snapshot, theirs.roster[0], 1, body))
	theirs.sendPayload(tagged(wire.Snapshot, theirs.roster[0], 2, theirBody))
	v.wantPayload(untagged(wire.Snapshot, 1, body))
	waiting.wantPayload(untagged(wire.Snapshot, 2, theirBody))
	v.sendPayload(untagged(wire.Command, 1, body))
	boatConn.wantPayload(tagged(wire.Command, tag, 1, body))
	theirs.close()
	waiting.wantStatus(false)
	for _, p := range []*peer{boatConn, v, waiting} {
		p.wantNothing()
	}
}
