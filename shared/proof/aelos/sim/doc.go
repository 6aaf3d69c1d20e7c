// Package sim runs the real core with the Aelos dialect in the deterministic simulation of package
// engine. Simulated boats disconnect, reconnect and replace their own connections. Simulated
// viewers come and go, make handshakes and send commands.
//
// # The model
//
// The roster, which is the stored list of a boat's connections (roster.go), is watched as it is
// written: there are never more viewers than allowed, and a tag belongs to one connection for ever.
// The wire (wire.go) looks at every frame as it is posted: a tag is always that of the sender,
// nothing reaches another viewer, boat or organisation, nobody without the role commands, what a
// boat is told adds up, a viewer hears welcome first, payloads pass as they are, refusals have a
// reason, and between two connections nothing overtakes. finish.go says what must be true when the
// faults have stopped: boats and viewers have a correct view of each other, no peer outlasts its
// token, sessions carry their frames, and the sender of an undeliverable frame is told.
//
// roster.go and the mutations are the only files that know how the dialect lays out its item.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package sim
