package engine

import (
	"time"

	"blindpost/shared/gateway"
)

// This file simulates a fault of API Gateway, the "front": for a while it answers 410 Gone for a connection
// that is still open. That is called a denial.

// Denied reports whether the front has ever denied the connection, that is, reported it as gone
// while it was open.
func (k *Socket) Denied() bool { return k.denied }

// Unclosed reports whether the relay has tried to close the connection, but the front has left it open.
func (k *Socket) Unclosed() bool { return k.unclosed }

// reportedOpen reports whether the front currently reports the connection as open.
func (k *Socket) reportedOpen() bool {
	return k.Open() && (k.engine.calm || !time.Now().Before(k.deniedTo))
}

// deny makes the front report an open connection as gone for a while.
func (e *Engine) deny(id gateway.Conn) {
	if k := e.socks[id]; k != nil && k.Open() {
		k.denied = true
		k.deniedTo = time.Now().Add([]time.Duration{1, 5 * time.Second, 2 * time.Minute}[e.Rand.IntN(3)])
	}
}

// MayBeStranded reports whether the connection may stay open until its peer sends a frame. That
// happens when the front has denied both the connection and its close, and no job is left to close
// it: either the queue refused the job, or a clock jump made all its attempts run at once.
func (k *Socket) MayBeStranded() bool {
	return k.denied && k.unclosed && (k.engine.Excused() || k.engine.Leapt(20*time.Minute))
}
