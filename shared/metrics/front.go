package metrics

import (
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/gateway/server"
)

// Front records the metrics of the built-in WebSocket server, which the relay calls its front.
type Front struct {
	m         *Metrics
	dialectOf func(path string) string
}

// Front returns the observer for a server. dialectOf names the protocol at a path. It is nil for a server that only
// forwards to Lambda and knows no protocol.
func (m *Metrics) Front(dialectOf func(path string) string) Front { return Front{m, dialectOf} }

// Opened counts an upgrade that was accepted.
func (f Front) Opened() {
	f.m.accepted.Inc()
	f.m.sockets.Inc()
}

// Closed counts the end of an accepted connection.
func (f Front) Closed(code gateway.CloseCode) {
	f.m.sockets.Dec()
	f.m.closes.with(code).Inc()
}

// Refused counts an upgrade that the front or the relay refused with this HTTP status.
func (f Front) Refused(status int) { f.m.upgrades.with(status).Inc() }

// Frames returns the counters for the frames of the protocol at a path.
func (f Front) Frames(path string) server.FrameObserver {
	if f.dialectOf == nil {
		return f.m.traffic.with(other)
	}
	return f.m.traffic.with(f.dialectOf(path))
}

// Confirmed records the time from the ping that follows a delivered message to the pong that confirms it.
func (f Front) Confirmed(_ int, latency time.Duration) {
	f.m.confirmSeconds.Observe(latency.Seconds())
}

// SlowReader counts a connection that was closed because its peer read too slowly.
func (f Front) SlowReader() { f.m.slowReaders.Inc() }

// Failed counts an event ("connect", "frame", "confirmed", "disconnect") whose handler
// failed.
func (f Front) Failed(event string) { f.m.errors.with(event).Inc() }

// Panicked counts a panic in a handler.
func (f Front) Panicked() { f.m.panics.with("front").Inc() }

// Limited counts a request or connection that one of the server's limits has refused or closed.
func (f Front) Limited(limit string) { f.m.frontLimits.with(limit).Inc() }

// Buffered notes a change of the bytes that wait to be written.
func (f Front) Buffered(delta int) { f.m.sendBuffers.Add(float64(delta)) }

// PipeOpened counts a pipe, a relayed byte stream between two peers, when its first side connects.
func (f Front) PipeOpened() { f.m.pipes.Inc() }

// PipeEnded counts the end of a pipe.
func (f Front) PipeEnded(why server.PipeEnd) {
	f.m.pipes.Dec()
	f.m.pipesEnded.with(string(why)).Inc()
}

// PipeRefused counts a pipe that was refused because of a limit.
func (f Front) PipeRefused() { f.m.pipesRefused.Inc() }

// PipeBytes counts payload that a pipe has passed on.
func (f Front) PipeBytes(n int) { f.m.pipeBytes.Add(float64(n)) }
