package sim

import (
	"testing"

	"blindpost/internal/test/engine"
)

func TestTakeoverWhileAViewerArrives(t *testing.T) {
	suite.HoldScripted(t, func(e *engine.Engine) engine.World {
		w := newWorld(e)
		w.plan = plan{boats: 1, viewers: 2, seats: 2}
		w.wellBehaved = true
		e.Follow(w.oneTakeover)
		return w
	}, "roster-without-version")
}

// oneTakeover sets up a boat that connects again while its old connection is open. One viewer is
// there and shakes hands, the other one arrives.
func (w *world) oneTakeover() []engine.Script {
	w.Begin()
	b := w.boats[0]
	there := b.viewers[0]
	arrives := b.viewers[1]
	there.ctl = true
	for _, p := range []*peer{b.peer, there} {
		p.dial()
		w.e.Rest(0)
		if p.newest() == nil {
			w.e.Violate(propSessions, "%v could not connect in a calm world", p)
			return nil
		}
	}
	there.newest().handshake()
	return []engine.Script{{{Do: b.dial}}, {{Do: arrives.dial}}}
}
