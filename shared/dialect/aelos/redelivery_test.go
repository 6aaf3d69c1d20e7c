package aelos

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// sendInBatch sends a payload that has a successor in its batch, and returns it as the queue would deliver it again.
func (l *peerLink) sendInBatch(data []byte) gateway.FrameEvent {
	l.w.t.Helper()
	e := l.event(data, false)
	e.Followed = true
	l.deliver(e)
	e.Redelivered = true
	return e
}

// The boat has never seen the counter of a refused command, so it would carry the command out.
func TestRedeliveredBatchForwardsNoRefusedCommand(t *testing.T) {
	oneCommand := func(o *worldOptions) {
		o.limits = func(l *Limits) { l.Commands = 1 }
	}
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		v.send(unhex(t, "020000000000000001"))
		boat.got()
		v.got()
		again := v.sendInBatch(unhex(t, "020000000000000002"))
		v.want(tooMany)
		time.Sleep(90 * time.Second)
		v.n = w.nodes[1]
		v.deliver(again)
		boat.want()
	}, functions, oneCommand)
}

// The relay's results have no ids, so the viewer would take a refusal for that of a later command.
func TestRedeliveredBatchRefusesNoForwardedCommand(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		boat.got()
		again := v.sendInBatch(unhex(t, "020000000000000001"))
		boat.want("02" + w.tagOf(v) + "0000000000000001")
		boat.hangUp()
		v.got()
		v.n = w.nodes[1]
		v.deliver(again)
		v.want()
	}, functions)
}

// A viewer that the front has wrongly reported as gone loses its seat. It must not get a second welcome and tag.
func TestRedeliveredHelloSeatsNoRemovedViewer(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.dial()
		hello := v.event([]byte(`{"t":"hello","proto":2,"role":"viewer","token":"`+mint(t, secretA, viewerClaims("org", "boat"))+`"}`), true)
		v.deliver(hello)
		v.got()
		v.reportGone(true)
		boat.hangUp()
		v.reportGone(false)
		v.deliver(hello)
		v.want()
		time.Sleep(2 * time.Minute)
		v.wantClosed(gateway.CloseGoingAway)
	}, functions)
}
