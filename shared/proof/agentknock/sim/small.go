package sim

import (
	"fmt"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/proof/engine"
)

// Small are the worlds of which a search runs all schedules.
func Small() []engine.Small {
	return []engine.Small{{Name: "exchange", Make: func(e *engine.Engine) (engine.World, func() []engine.Script) {
		w := newWorld(e)
		w.plan, w.limits, w.diligent = plan{}, agentknock.DefaultLimits(), true
		return w, w.oneExchange
	}}}
}

// oneExchange: a request, its response and its completion. Each side loses its network once, and
// dials again at once.
func (w *world) oneExchange() []engine.Script {
	d := newDevice(w, 0)
	c := newClient(w, d, 0)
	w.devices, w.clients = []*device{d}, []*client{c}
	for _, do := range []func(){
		func() { d.call("claim", fmt.Sprintf(`{"device_token":%q}`, d.token)) },
		func() { d.call("address", fmt.Sprintf(`{"address_id":%q}`, d.address)) },
		d.registerPush, d.dial, c.dial,
		func() {
			for _, l := range c.open() {
				l.sock.HangUp() // it was for the pairing only
			}
		},
		c.dial,
	} {
		do()
		w.e.Rest(0)
	}
	w.e.Rest(time.Second)
	if !c.enrolled || len(c.open()) == 0 || d.line() == nil {
		w.e.Violate(propAdmission, "%v could not be paired in peace", c)
		return nil
	}
	ofClient, ofDevice := c.open()[0], d.line()
	x := w.newDeal(c, w.newID(w.e.Now()))
	c.deals = append(c.deals, x)
	c.send(ofClient, x.frame(peer.Message, peer.Request))
	return []engine.Script{
		{{Do: func() { ofClient.sock.Lose(); c.dial() }}},
		{{Do: func() { ofDevice.sock.Lose(); d.dial() }}},
	}
}
