package engine

import (
	"time"

	"blindpost/shared/gateway"
)

// Denied reports whether the front has ever said that it is gone when it was not.
func (k *Socket) Denied() bool { return k.denied }

// Unclosed reports whether the relay has tried to close it, and the front has left it open.
func (k *Socket) Unclosed() bool { return k.unclosed }

// known reports whether the front says that it is open.
func (k *Socket) known() bool {
	return k.Open() && (k.engine.calm || !time.Now().Before(k.deniedTo))
}

// deny has the front say for a while that a connection is gone.
func (e *Engine) deny(id gateway.Conn) {
	if k := e.socks[id]; k != nil && k.Open() {
		k.denied = true
		k.deniedTo = time.Now().Add([]time.Duration{1, 5 * time.Second, 2 * time.Minute}[e.Rand.IntN(3)])
	}
}

// MayBeStranded says that the front has denied it and its close, and that no job may be left for it:
// the queue has not taken that, or all looks came at once by a leap of the clock. It is closed when
// it speaks.
func (k *Socket) MayBeStranded() bool {
	return k.denied && k.unclosed && (k.engine.Excused() || k.engine.Leapt(20*time.Minute))
}
