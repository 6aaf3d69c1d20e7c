package sim

import "blindpost/shared/proof/engine"

// Small are the worlds of which a search runs all schedules.
func Small() []engine.Small {
	return []engine.Small{{Name: "takeover", Make: func(e *engine.Engine) (engine.World, func() []engine.Script) {
		w := newWorld(e)
		w.plan, w.diligent = plan{boats: 1, viewers: 2, seats: 2}, true
		return w, w.oneTakeover
	}}}
}

// oneTakeover: a boat connects again while its old connection is open. One viewer is there and
// shakes hands, the other one arrives.
func (w *world) oneTakeover() []engine.Script {
	w.Begin()
	b := w.boats[0]
	there, arrives := b.viewers[0], b.viewers[1]
	there.ctl = true
	for _, p := range []*end{b.end, there} {
		p.dial()
		if w.e.Rest(0); p.newest() == nil {
			w.e.Violate(propSessions, "%v could not connect in a calm world", p)
			return nil
		}
	}
	there.newest().handshake()
	return []engine.Script{{{Do: b.dial}}, {{Do: arrives.dial}}}
}
