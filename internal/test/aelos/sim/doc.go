// Package sim runs the real core with the Aelos dialect in the deterministic simulation of package
// engine. Simulated boats disconnect, reconnect and replace their own connections. Simulated
// viewers come and go, make handshakes and send commands.
//
// # The model
//
// roster.go checks every write to a roster, which is the stored list of a boat's connections. A boat
// never has too many viewers, and a tag, the id of a viewer's connection, is never reused. wire.go
// checks every frame that the relay sends. Frames carry their sender's tag, reach only their
// recipient, and arrive unchanged and in order. Only controllers send commands, viewer counts match
// the listed tags, welcome comes first, and every refusal is justified. finish.go checks the state
// after the faults have stopped: boats and viewers have a correct view of each other, no peer outlasts
// its token, sessions carry their frames, and the sender of an undeliverable frame is told.
//
// roster.go and the mutations are the only files that know how the dialect lays out its item.
package sim
