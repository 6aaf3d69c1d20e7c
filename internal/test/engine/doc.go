// Package engine is a deterministic simulator for the relay. A seed decides everything that
// happens: the order of all effects, what fails, what crashes, and what peers do. One such run is
// called a schedule. The engine knows the core but no protocol. A [World] supplies the protocol's
// dialect, its peers, and the model that checks every write, post and log record.
//
// # How a schedule runs
//
// A handler of the relay is a [Task]. Each of its operations on the table, the front (the WebSocket
// gateway), the queue and the push provider waits until the scheduler releases it, so at any moment
// at most one of them has an effect, and the order of all effects is a function of the seed. A
// handler may have several operations waiting at once. The scheduler picks among them, frames that
// have arrived, frames that a peer has not read yet, disconnects, jobs, what peers want to do, and
// the passing of time; and it may let an operation fail, apply it but report a failure, or stop the
// handler or the whole process before or after it. A schedule is "calm" while no faults are
// injected and peers only react.
//
// # Two modes
//
// In [OneProcess] all handlers share a relay, a crash loses connections, jobs and memory, and the
// front confirms deliveries. In [Functions] each handler has a process of its own, which is reused
// after the handler returns. A crash kills only that process, and its event is redelivered. Events
// may come twice, a disconnect may never come, and the front knows nothing of its peers. If the
// world asks for it, that front also reorders and refuses the frames of a connection; see
// [Dispatch].
//
// # Tables and clocks
//
// The same seed makes the same schedule over any table that keeps the contract: in memory, in the
// database file, which is closed and opened again at every crash, or in DynamoDB. In some schedules
// the relay's clock is set; timers, fronts, waiting jobs and peers are not affected.
//
// # Scripts
//
// Peers act at random, so a particular race is rare. With [Engine.Follow] they follow a [Script]
// each, and the seed decides only the order and the faults.
//
// # Mutations
//
// A [Mutation] injects a known bug between a relay and its table, front or queue. A test shows that
// the world's checks find each of them within a short budget.
//
// A run takes place in a testing/synctest bubble, so its time is fake. The package is for tests
// only: nothing in it is part of a binary.
package engine
