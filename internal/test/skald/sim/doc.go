// Package sim simulates the Skald dialect: it is an engine.World of agents and their phones.
// docs/relay/guarantees.md says what has to hold in which mode, and docs/development/rare-races.md
// says where the promises end.
//
// Phones pair, sometimes two with one token; the agent authorises and revokes them, and they pair
// again. Everybody sends messages, live and stored, over networks that vanish. In some schedules
// frames are so large that a mailbox is emptied in parts, days pass, the clock is set, or everybody
// leaves for good. An operator disconnects, suspends and revokes (operator.go). In half of the
// schedules some or all peers use acknowledged delivery (outbox.go, inbox.go).
//
// # The model
//
// The model (model.go) mirrors members, mailboxes, windows and groups by watching every write as it
// takes effect. The checks are in commit.go, mailboxes.go and windows.go (what may be written),
// observe.go (what may be posted), answers.go (what may be said), read.go (what a peer may
// receive), world.go (what may be logged), acks.go (what acknowledged delivery promises),
// total.go (what is billed), rejection.go (which pending phones are announced) and
// finish.go (what must be true when the
// faults have stopped); excuses.go has the known limits. These files and the mutations are the only
// ones that know how the core lays out its items.
//
// # Terms
//
// A list is the set of clients in an Authorize frame. A plain frame is one without acknowledged
// delivery. A front "denies" a connection when it reports an open one as gone. Throughout, w is
// the world, t a handler's run, and k a connection.
//
// The package is for tests only: nothing in it is part of a binary.
package sim
