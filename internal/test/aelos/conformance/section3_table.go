package conformance

import (
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var section3Table = tableScenarios()

// senderRole is a column of the specification's table of who may send which control frame.
type senderRole struct {
	role string
	// takes lists the frames that the relay accepts from this role.
	takes map[string]bool
}

// senderRoles are the table's columns for what boats and viewers may send. Its other two columns say
// what the relay may send to them, which [peer.mayHear] checks for every frame.
var senderRoles = []senderRole{
	{"boat", map[string]bool{"hello": true, "hs2": true, "ping": true, "pong": true}},
	{"viewer", map[string]bool{"hello": true, "hs1": true, "ping": true, "pong": true}},
}

// tableFrames returns a sample frame for each row of the table.
func tableFrames(tag wire.Tag) []struct {
	name  string
	frame wire.Control
} {
	vs := tag.String()
	return []struct {
		name  string
		frame wire.Control
	}{
		{"hello", nil}, // every other test sends it
		{"welcome", wire.Welcome{Proto: 2}},
		{"error", wire.Error{Code: wire.CodeBoatOffline}},
		{"viewers", wire.Viewers{Count: 1, Attach: []string{vs}}},
		{"boat-status", wire.BoatStatus{Online: false}},
		{"hs1", wire.Hs1{VS: vs, E: "x"}},
		{"hs2", wire.Hs2{VS: vs, E: "x", S: "y"}},
		{"result", wire.Result{StatusCode: 503, Message: "not yours to say"}},
		{"ping", wire.Ping{}},
		{"pong", wire.Pong{}},
	}
}

// tableScenarios has one scenario for each cell of these columns and each proto.
func tableScenarios() (all []scenario) {
	for _, l := range senderRoles {
		for i, row := range tableFrames(wire.Tag{}) {
			if row.name == "hello" {
				continue
			}
			for _, proto := range []int{1, 2} {
				all = append(all, scenario{
					Name: fmt.Sprintf("Section3_Table_%s_from_%s_proto%d", row.name, l.role, proto),
					Run:  func(t *testing.T, r *relay) { checkTableCell(t, r, l, i, proto) },
				})
			}
		}
	}
	return all
}

// checkTableCell sends one row's frame from one role, and checks that it is accepted or refused.
func checkTableCell(t *testing.T, r *relay, l senderRole, row, proto int) {
	b := r.boat(t)
	boatConn := b.dialAloneProto(proto)
	v := b.controllerProto(proto)
	v.wantStatus(true)
	tag := boatConn.wantAttach(1)
	sender := boatConn
	other := v
	if l.role == "viewer" {
		sender = v
		other = boatConn
	}
	c := tableFrames(tag)[row]
	sender.send(c.frame)
	switch {
	case !l.takes[c.name] && l.role == "boat":
		sender.wantRefusal(wire.CodeProto)
		other.wantStatus(false)
	case !l.takes[c.name]:
		sender.wantRefusal(wire.CodeProto)
		other.wantDetach(tag, 0)
	case c.name == "ping":
		wantControl[wire.Pong](sender)
	case c.name == "hs1":
		if got := wantControl[wire.Hs1](other); got != c.frame {
			t.Errorf("the boat got %+v, want %+v", got, c.frame)
		}
	case c.name == "hs2":
		if got := wantControl[wire.Hs2](other); got.E != "x" || got.S != "y" {
			t.Errorf("the viewer got %+v, want the e and s of %+v", got, c.frame)
		}
	}
	if l.takes[c.name] {
		sender.wantNothing()
	}
	other.wantNothing() // no other frame was forwarded
}
