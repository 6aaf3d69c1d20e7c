package sim

import (
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/engine"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
)

func TestExchangeWhileBothReconnect(t *testing.T) {
	suite.HoldScripted(t, func(e *engine.Engine) engine.World {
		w := newWorld(e)
		w.plan = plan{}
		w.limits = agentknock.DefaultLimits()
		w.wellBehaved = true
		e.Follow(w.oneExchange)
		return w
	}, "lost-update")
}

// oneExchange sets up a request, its response and its completion. Each side loses its network once,
// and dials again at once.
func (w *world) oneExchange() []engine.Script {
	d := newDevice(w, 0)
	c := newClient(w, d, 0)
	w.devices = []*device{d}
	w.clients = []*client{c}
	// Register the device and pair the client, letting each step finish before the next.
	for _, do := range []func(){
		func() { d.call("claim", fmt.Sprintf(`{"device_token":%q}`, d.token)) },
		func() { d.call("address", fmt.Sprintf(`{"address_id":%q}`, d.address)) },
		d.registerPush, d.dial, c.dial,
		func() {
			for _, conn := range c.open() {
				conn.sock.HangUp() // it was for the pairing only
			}
		},
		c.dial,
	} {
		do()
		w.e.Rest(0)
	}
	w.e.Rest(time.Second)
	if !c.enrolled || len(c.open()) == 0 || d.currentConn() == nil {
		w.e.Violate(propAdmission, "%v could not be paired without faults", c)
		return nil
	}
	ofClient := c.open()[0]
	ofDevice := d.currentConn()
	x := w.newExchange(c, w.newID(w.e.Now()))
	c.exchanges = append(c.exchanges, x)
	c.send(ofClient, x.frame(peer.Message, peer.Request))
	return []engine.Script{
		{{Do: func() { ofClient.sock.Lose(); c.dial() }}},
		{{Do: func() { ofDevice.sock.Lose(); d.dial() }}},
	}
}
