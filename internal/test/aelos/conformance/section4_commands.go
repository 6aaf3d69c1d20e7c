package conformance

import (
	"fmt"
	"testing"

	wire "blindpost/shared/client/aelos"
)

var section4Commands = []scenario{
	{Name: "Section4_OnlyAControllerCommands", Run: commandRole},
	{Name: "Section4_CommandWhileTheBoatIsAway", Run: commandAway},
	{Name: "Section4_NoCommandToAProto1Boat", Run: commandToProto1},
	{Name: "Section4_NoCommandFromAProto1Viewer", Run: commandFromProto1},
	{Name: "Section4_EveryCommandArrivesOrIsAnswered", Run: commandMany},
}

// The commands of a read-only viewer never reach the boat, however its token imitates the ctl
// claim. The answer to that viewer is unspecified, and other peers are unaffected. Any viewer may
// send identify.
func commandRole(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	controller := b.controller()
	controller.wantStatus(true)
	controllerTag := boatConn.wantAttach(1)
	look := wire.ViewerClaims(b.org, "guest", b.id, inAnHour())
	for i, claims := range []wire.Claims{
		look, look.With("ctl", false), look.With("ctl", "true"), look.With("ctl", 1),
		look.With("ctl", map[string]any{"ctl": true}), look.With("CTL", true), look.With("Ctl", true),
		look.With("role2", "controller"), look.With("controller", true),
	} {
		guest := b.hello(fmt.Sprint("guest ", i), 2, "viewer", claims)
		guest.wantWelcome(2)
		guest.wantStatus(true)
		tag := boatConn.wantAttach(2)
		body := r.randomPayload(60)
		guest.sendPayload(untagged(wire.Identify, 1, body))
		boatConn.wantPayload(tagged(wire.Identify, tag, 1, body))
		guest.sendPayload(untagged(wire.Command, 2, body))
		guest.wantDenied()
		guest.close()
		boatConn.wantDetach(tag, 1)
	}
	controller.sendPayload(untagged(wire.Command, 1, []byte("mine")))
	boatConn.wantPayload(tagged(wire.Command, controllerTag, 1, []byte("mine")))
	boatConn.wantNothing()
	controller.wantNothing()
}

// wantDenied reads what a viewer is told whose command is not forwarded: an error,
// the relay's own answer, or nothing, and perhaps the end of the connection.
func (p *peer) wantDenied() {
	p.t.Helper()
	p.sendText(`{"t":"ping"}`)
	for {
		e, err := p.next(stepTimeout)
		if err != nil || e.fault != nil {
			p.t.Fatalf("%s wants to be denied: %v, %v", p.name, err, e.fault)
		}
		if e.end != nil {
			return
		}
		switch e.control.(type) {
		case wire.Pong:
			return
		case wire.Error, wire.Result:
		default:
			p.failUnexpected("to be denied", e)
		}
	}
}

// A command to a boat that is not there is answered, by the relay.
func commandAway(t *testing.T, r *relay) {
	b := r.boat(t)
	v := b.controller()
	v.wantStatus(false)
	for _, ty := range []wire.Type{wire.Command, wire.Identify, wire.Command} {
		v.sendPayload(untagged(ty, 1, r.randomPayload(60)))
		if ty == wire.Command {
			v.wantResult()
		} else {
			v.wantDenied()
		}
	}
	v.wantNothing()
	boatConn := b.dial()
	boatConn.viewers()
	v.wantStatus(true)
	boatConn.wantNothing() // the commands were not stored for the boat
	boatConn.close()
	v.wantStatus(false)
	v.sendPayload(untagged(wire.Command, 2, r.randomPayload(60)))
	v.wantResult()
	v.wantNothing()
}

// A command to a boat of proto 1 is answered by the relay. When the boat reconnects with proto 2,
// it gets the next command.
func commandToProto1(t *testing.T, r *relay) {
	b := r.boat(t)
	old := b.dialAloneProto(1)
	v := b.controller()
	v.wantStatus(true)
	tag := old.wantAttach(1)
	v.sendPayload(untagged(wire.Command, 1, r.randomPayload(60)))
	v.wantResult()
	v.sendPayload(untagged(wire.Identify, 2, r.randomPayload(60)))
	v.wantDenied()
	old.wantNothing()
	body := r.randomPayload(60)
	old.sendPayload(tagged(wire.Snapshot, tag, 1, body))
	v.wantPayload(untagged(wire.Snapshot, 1, body))
	old.close()
	v.wantStatus(false)
	boatConn := b.dial()
	boatConn.wantRoster(tag)
	v.wantStatus(true)
	v.sendPayload(untagged(wire.Command, 3, body))
	boatConn.wantPayload(tagged(wire.Command, tag, 3, body))
}

// Proto 1 has no command: what a viewer of proto 1 sends does not arrive, even
// if its token would allow it.
func commandFromProto1(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	for _, ty := range []wire.Type{wire.Command, wire.Identify} {
		v := b.controllerProto(1)
		v.wantStatus(true)
		tag := boatConn.wantAttach(1)
		v.sendPayload(untagged(ty, 1, r.randomPayload(60)))
		v.wantDenied()
		v.close()
		boatConn.wantDetach(tag, 0)
	}
	boatConn.wantNothing()
}

// When several viewers send many commands, each viewer's commands arrive in order, and carry the tag
// that identifies its connection.
func commandMany(t *testing.T, r *relay) {
	b := r.boat(t)
	boatConn := b.dialAlone()
	const senders, commands = 4, 50
	var all []*peer
	for range senders {
		v := b.controller()
		v.wantStatus(true)
		boatConn.wantAttach(len(boatConn.roster) + 1)
		all = append(all, v)
	}
	for i := range uint64(commands) {
		for _, v := range all {
			v.sendPayload(untagged(wire.Command, i, []byte(v.name)))
		}
	}
	next := map[wire.Tag]uint64{}
	whose := map[wire.Tag]string{}
	for range senders * commands {
		e := boatConn.frame("a command")
		ty, tag, counter, body, err := wire.SplitTagged(e.message.Data)
		if e.message.Text || err != nil || ty != wire.Command {
			boatConn.failUnexpected("a command", e)
		}
		if whose[tag] == "" {
			whose[tag] = string(body)
		}
		if counter != next[tag] || whose[tag] != string(body) {
			t.Fatalf("command %d of %s comes under the tag of %s, who is at %d", counter, body, whose[tag], next[tag])
		}
		next[tag]++
	}
	if len(whose) != senders {
		t.Errorf("the commands arrived under %d tags, want %d", len(whose), senders)
	}
	for _, v := range all {
		v.wantNothing() // no answer of the relay: they all arrived
	}
}
