// Package agentknock lets a Go program send requests to a phone through an Agentknock v1 relay, or be
// the device that answers them. Both ends reconnect and follow the protocol's recovery rules, so that
// an exchange continues over any number of lost connections. Nothing is encrypted: a payload is any
// JSON value of the caller.
//
// Both ends need a [Relay], which dials and calls endpoints. To ask, make a [Client] with [NewClient],
// start its [Session], and begin an [Exchange] for each request. To answer, make a [Device] with
// [NewDevice], claim it, and start its [Desk], which hands you each request and sends your response.
//
// Below these, [Conn] is one WebSocket of a client or a device, for tests and load generators. It can
// send any frame, even forbidden ones, and checks that the specification allows the received frames
// for its role.
//
// What a relay sends cannot exhaust memory: a message over 1 MiB ends the connection, a [Conn]
// stops reading while 8 MiB wait for Next, and old messages and exchanges are forgotten. The
// caller's own messages are kept until the relay answers it.
//
// Everything is safe for concurrent use. The package is written from the two pages of the specification
// and shares no code with the relay's dialect, so that each checks the other.
package agentknock
