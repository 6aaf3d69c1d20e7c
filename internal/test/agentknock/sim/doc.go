// Package sim runs the real core with the Agentknock dialect in the deterministic simulation of
// package engine. Simulated devices sleep, lose their connections and come back. Simulated clients
// pair, and publish, resume and complete exchanges over several connections. Both sometimes violate
// the protocol.
//
// # The model
//
// store.go checks every write to a device's items. Exchanges only move forward through valid states,
// the first payload wins, the index of open exchanges is accurate, and counters are never too low.
// wire.go checks every frame that the relay sends, and client.go and device.go what the peers read. An
// acknowledged message is stored. An ack precedes its receipt, a request its completion, and the
// backlog precedes caught_up. No frame reaches the wrong client or follows a revocation. finish.go
// checks the state after the faults have stopped and all peers have reconnected.
//
// store.go and the mutations are the only files that know how the dialect lays out its items.
package sim
