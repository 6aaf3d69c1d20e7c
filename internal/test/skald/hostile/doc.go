// Package hostile is a malicious Skald relay, with the tests that show that the client library withstands it.
//
// The [Relay] follows the protocol just enough to keep its peers talking. In between it swaps keys,
// replays, splices, reorders, withholds, repeats and forges messages, invents presence, answers and
// clients, floods, redirects, and asks for signatures without end. It remembers everything that it
// was ever sent, and reports an endpoint that reuses a nonce, sends something that the relay can
// read, or follows a redirect.
//
// The tests run an agent and two phones of the library in a synctest bubble. They send, pair,
// revoke, crash, and restart from old copies of their state. A simulated user compares
// fingerprints. Whatever the relay does, an endpoint delivers only what its peer has sent to it,
// each message once, in order. cmd/blindpost/internal/try/chat has the same for its commands.
//
// All choices come from one seed: see the tests for how to replay one. Most seeds do the same each
// time; where goroutines of an endpoint race, a replay may differ.
package hostile
