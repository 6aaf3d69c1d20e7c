package sim

import (
	"strings"
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/shared/table"
)

// revokedAndPairedAgain is a world that begins with a scripted race. The operator revokes a phone, whose key stays on
// the agent's list. The agent sends that list, and its network vanishes. The phone pairs again before the relay handles
// the list, so the agent never reads the ClientPaired.
type revokedAndPairedAgain struct {
	*world
	listsBetween int // how often the agent also sends its list between the revocation and the race
}

func (w revokedAndPairedAgain) Begin() {
	w.e.Quickly(w.pairAll)
	agent := w.spaces[0].agent.connection
	phone := w.spaces[0].phones[0]
	w.revoke(phone)
	w.e.Rest(0)
	for range w.listsBetween {
		agent.sendAuthorize(agent.peer.list)
		w.e.Rest(0)
	}
	agent.sendPairingStart(0)
	w.e.Rest(0)

	w.e.Hold(func(t *engine.Task, _ []byte) bool { return connectionOf(t) == agent })
	agent.sendAuthorize(agent.peer.list)
	w.e.Rest(0)
	agent.sock.Lose()
	phone.pair()
	w.e.Rest(0)
	w.releaseHeld()
}

// The model excuses the loss of a ClientPaired if the operator has revoked its phone since the agent's previous list.
// After an earlier revocation the relay knows that the key was listed without a member, so no excuse applies.
func TestListAfterARevocation(t *testing.T) {
	run := func(listsBetween int, m *engine.Mutation) engine.Report {
		scripted := func(e *engine.Engine) engine.World {
			w := newWorld(e, false)
			e.Plan.Steps = 0
			w.plan.expiry = false
			return revokedAndPairedAgain{w, listsBetween}
		}
		return engine.Run(t, engine.Options{World: scripted, Start: 1, Seeds: 10, FunctionsOnly: true, Mutation: m})
	}

	if r := run(0, nil); r.Failure != nil || r.Excuses[excuseListed] == 0 {
		t.Errorf("revoked since the previous list: the failure is %v, with the excuses %v; want none, with %q", r.Failure, r.Excuses, excuseListed)
	}
	if r := run(1, nil); r.Failure != nil || r.Excuses[excuseListed] > 0 {
		t.Errorf("revoked before the previous list: the failure is %v, with the excuses %v; want none, without %q", r.Failure, r.Excuses, excuseListed)
	}

	const want = "has deleted ClientPaired"
	forgetful := &engine.Mutation{Table: onRecord(func(read table.Attrs) { delete(read, "x.early") })}
	if f := run(1, forgetful).Failure; f == nil || !strings.Contains(f.Detail, want) {
		t.Errorf("a relay that forgets the keys without a member: the failure is %v, want one with %q", f, want)
	}
}
