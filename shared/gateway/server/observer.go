package server

import (
	"time"

	"blindpost/shared/gateway"
)

// Observer receives what happens, for metrics. The server calls its methods on the
// hot path, from many goroutines at once, sometimes while it holds the lock of a
// connection: they must be quick and must not call back into the server.
type Observer interface {
	// Opened and Closed are called once each for every accepted connection.
	Opened()
	Closed(code gateway.CloseCode)
	// Refused is an upgrade request that was answered with this HTTP status.
	Refused(status int)
	// Frames returns the observer for the frames of a new connection on a path.
	Frames(path string) FrameObserver
	// Confirmed reports how many messages a pong has confirmed, and how long after its ping was
	// queued.
	Confirmed(marks int, latency time.Duration)
	// SlowReader is a connection closed because its peer read too slowly.
	SlowReader()
	// Failed is an event ("connect", "frame", "confirmed", "disconnect") whose
	// handler has failed.
	Failed(event string)
	// Panicked is a panic in a handler.
	Panicked()
	// Limited reports that one of the limits below has refused or closed something.
	Limited(limit string)
	// Buffered is a change of the bytes that wait to be written, over all
	// connections.
	Buffered(delta int)
	// PipeOpened and PipeEnded are called once each for every pipe, which begins with its first
	// side. PipeRefused reports a pipe over its group's limit. PipeBytes reports forwarded payload.
	PipeOpened()
	PipeEnded(PipeEnd)
	PipeRefused()
	PipeBytes(n int)
}

// FrameObserver counts the frames of a connection. bytes is the size of the payload.
type FrameObserver interface {
	// FrameIn is a message that a handler is about to see, FrameOut one that was posted.
	FrameIn(bytes int)
	FrameOut(bytes int)
}

// The metric labels of the front's limits, each with what it refuses or closes.
const (
	LimitOrigin       = "origin"         // an upgrade of a web page that is not allowed
	LimitPings        = "pings"          // a peer that sends too many frames that carry nothing
	LimitSockets      = "sockets"        // a socket over the server's limit
	LimitSocketsPerIP = "sockets_per_ip" // a socket over its address's limit
	LimitUnsent       = "unsent"         // the slowest reader, when all together have too much unsent
	LimitHandshakes   = "handshakes"     // a TLS handshake over its address's limit
)

// NopObserver ignores everything. Embed it to observe only a part.
type NopObserver struct{}

var _ Observer = NopObserver{}

func (NopObserver) Opened()                      {}
func (NopObserver) Closed(gateway.CloseCode)     {}
func (NopObserver) Refused(int)                  {}
func (NopObserver) Frames(string) FrameObserver  { return nopFrames{} }
func (NopObserver) Confirmed(int, time.Duration) {}
func (NopObserver) SlowReader()                  {}
func (NopObserver) Failed(string)                {}
func (NopObserver) Panicked()                    {}
func (NopObserver) Limited(string)               {}
func (NopObserver) Buffered(int)                 {}
func (NopObserver) PipeOpened()                  {}
func (NopObserver) PipeEnded(PipeEnd)            {}
func (NopObserver) PipeRefused()                 {}
func (NopObserver) PipeBytes(int)                {}

type nopFrames struct{}

func (nopFrames) FrameIn(int)  {}
func (nopFrames) FrameOut(int) {}
