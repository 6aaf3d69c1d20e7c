// Package sim simulates the Skald dialect: agents and their phones, a world of package
// engine. docs/guarantees.md says what has to hold, in which mode, and where the promises
// end.
//
// Phones pair, also two with one token; the agent authorises and revokes them, and they pair
// again. Everybody sends messages, live and stored, over networks that vanish. In some
// schedules frames are so large that a mailbox is emptied in parts, days pass, the clock is
// set, or everybody leaves for good. An operator disconnects, suspends and revokes (operator.go).
// In half of the schedules some or all peers use acknowledged delivery (outbox.go, inbox.go).
//
// # The model
//
// The ghost (ghost.go) mirrors members, mailboxes, windows and groups by watching every
// write as it takes effect. The checks are in commit.go, lanes.go and windows.go (what may
// be written), observe.go (what may be posted), answers.go (what may be said), read.go (what
// a peer may receive), world.go (what may be logged), acks.go (what acknowledged delivery
// promises), rejection.go (which pending phones are announced) and finish.go (what must be
// true when the faults have stopped); excuses.go has the known limits. These files and the
// mutations are the only ones that know how the core lays out its items.
//
// The package is for tests only: nothing in it is part of a binary.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package sim
