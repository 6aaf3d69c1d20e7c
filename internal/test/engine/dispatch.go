package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Dispatch says how the simulated API Gateway (the "front") treats the frames of one connection. It dispatches
// them concurrently, so they reach the queue in any order; the queue then has them handled one at a time. The
// numbers are probabilities in permille, and the zero value keeps every frame in order. None of this counts
// among [Engine.Faults], and none of it happens while fault injection is off.
type Dispatch struct {
	// Reorder is how often a frame overtakes some of those that no handler has seen yet.
	Reorder int
	// Refuse is how often a frame is dropped and answered with an error frame.
	Refuse int
	// Ambiguous is how often a frame is answered with an error frame although the queue has it.
	Ambiguous int
	// PastEnd is how often the Disconnect overtakes some of the frames that wait.
	PastEnd int
}

// RefusalWatcher is a World that wants to know which frames the front has dropped.
type RefusalWatcher interface {
	// Refused is called within SendAbout, before Watcher.Over.
	Refused(k *Socket, about any)
}

// DispatchConcurrently draws Plan.Dispatch. A world calls it when it is created, and may change the
// result. It does nothing in one process and with Options.Serial.
func (e *Engine) DispatchConcurrently() {
	if e.Plan.Mode != Functions || e.serialFront {
		return
	}
	pick := func(of ...int) int { return of[e.dispatchRand.IntN(len(of))] }
	e.Plan.Dispatch = Dispatch{
		Reorder: pick(100, 500, 900), Refuse: pick(0, 20, 50, 100), Ambiguous: pick(0, 0, 20), PastEnd: pick(0, 300),
	}
}

// Serial reports whether Options.Serial is set.
func (e *Engine) Serial() bool { return e.serialFront }

// newDispatchRand returns a source that is separate from Engine.Rand, so that a seed keeps its
// schedule on a serial front.
func newDispatchRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x6469737061746368)) }

// Overtook reports whether a frame or the end of the connection has overtaken a frame of it.
func (k *Socket) Overtook() bool { return k.overtook }

func (k *Socket) dispatchChance(permille int) bool {
	e := k.engine
	return permille > 0 && !e.calm && !k.Serial && e.dispatchRand.IntN(1000) < permille
}

// dispatch takes a frame from the front to the queue.
func (k *Socket) dispatch(ev *event) {
	e := k.engine
	d := k.engine.Plan.Dispatch
	if k.dispatchChance(d.Refuse) {
		e.tracef("%v: the front refuses that frame", k)
		k.postError(ev, []string{"Too Many Requests", "Internal server error"}[e.dispatchRand.IntN(2)])
		if w, ok := e.world.(RefusalWatcher); ok {
			w.Refused(k, ev.about)
		}
		e.over(ev)
		return
	}
	if k.dispatchChance(d.Ambiguous) {
		e.tracef("%v: the front reports an error for that frame, which the queue has", k)
		k.postError(ev, "Internal server error")
	}
	n := k.drawOvertaken(d.Reorder)
	if n > 0 {
		e.tracef("%v: that frame overtakes %d", k, n)
	}
	k.inbound = slices.Insert(k.inbound, len(k.inbound)-n, ev)
}

// drawOvertaken draws how many of the last frames in the queue are overtaken.
func (k *Socket) drawOvertaken(permille int) int {
	unseen := count(k.inbound, func(ev *event) bool { return ev.attempts == 0 })
	if unseen == 0 || !k.dispatchChance(permille) {
		return 0
	}
	k.overtook = true
	return 1 + k.engine.dispatchRand.IntN(unseen)
}

// postError sends API Gateway's error frame, which does not say which frame it is about.
func (k *Socket) postError(ev *event, message string) {
	data := fmt.Appendf(nil, `{"message":%q,"connectionId":%q,"requestId":"r%d"}`, message, k.ID, ev.id)
	k.outbound = append(k.outbound, Frame{Data: data, Text: true, Step: k.engine.Step, GatewayError: true})
}

// dispatchEnd queues the Disconnect, perhaps before the last frames.
func (k *Socket) dispatchEnd() {
	n := k.drawOvertaken(k.engine.Plan.Dispatch.PastEnd)
	if n > 0 {
		k.engine.tracef("%v: its Disconnect overtakes %d", k, n)
	}
	for _, ev := range k.inbound[len(k.inbound)-n:] {
		ev.pastEnd = true
	}
}

// PastEnd reports whether the Disconnect has overtaken the waiting frame that was sent with about.
func (k *Socket) PastEnd(about any) bool {
	return slices.ContainsFunc(k.inbound, func(ev *event) bool { return ev.pastEnd && ev.about == about })
}

// pastEnd reports whether the next frame comes behind the Disconnect.
func (k *Socket) pastEnd() bool { return len(k.inbound) > 0 && k.inbound[0].pastEnd }

func count[T any](all []T, is func(T) bool) (n int) {
	for _, x := range all {
		if is(x) {
			n++
		}
	}
	return n
}
