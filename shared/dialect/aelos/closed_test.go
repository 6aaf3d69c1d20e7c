package aelos

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// When the relay closes a peer, the others learn of it at once. The front may report the disconnect
// much later, because the peer can keep its end open.
func TestClosedIsGoneAtOnce(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		tag := w.tagOf(v)
		boat.got()
		v.say(`{"t":"viewers"}`)
		v.want(welcome2, online, wrong)
		v.wantClosed(gateway.ClosePolicy)
		boat.want(viewers(0, nil, []string{tag}))

		other := w.viewer(2)
		other.got()
		boat.say(`{"t":"welcome"}`)
		boat.wantClosed(gateway.ClosePolicy)
		other.want(offline)
		boat.hangUp()
		v.hangUp()
		other.want()

		time.Sleep(time.Hour + time.Second)
		other.wantClosed(gateway.ClosePolicy)
		if r := w.roster("org", "boat"); !r.empty() {
			t.Errorf("roster is %+v, want it empty", r)
		}
	})
}
