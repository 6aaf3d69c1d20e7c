// Package core is the part of the relay that knows neither a wire protocol nor AWS. A protocol
// (package dialect/...; its interface is [Dialect]) owns identities, frames and its own rules, and
// calls the core. It gets the parts below from relay.Relay. docs/development/glossary.md defines the terms.
//
// # Parts and their files
//
// [New] (core.go) builds the parts. Each has one responsibility, and uses only those listed before it:
//
//   - [Env]: the table, front, clock, log, ids and limits that all share (env.go, limits.go, log.go,
//     observer.go).
//   - [Protocols]: the registered protocols (protocols.go), and the interfaces that they implement
//     and list in their [Features] (protocol.go, messagestore.go, message.go).
//   - [Jobs]: sends jobs, and maps a kind of job to its handler (jobs.go, job_kinds.go).
//   - [Members]: reads, creates and locks member items (member*.go).
//   - [Conns]: connection records and their rate limits (conn.go, conn_record.go, conns*.go). Nothing
//     else closes a connection (close.go, closenotice.go).
//   - [Runtime]: the steps of the core that differ between one process (local*.go) and Lambda
//     (lambda*.go). One process also has a [Memory].
//   - [Sessions]: the handler of a front's events (sessions.go), in the order of a connection's life:
//     connect.go, join.go, presence*.go, lost.go and leave.go.
//   - [Uptime]: when the relay itself was down, which does not count towards an expiry (uptime.go).
//   - [Groups]: expiry and deletion (groups.go), the removal of members (removal.go), suspension
//     (operator.go), the sweep (sweep.go, pool.go) and the start after a crash (recovery.go).
//
// attributes.go names all that is stored, and check.go verifies that it is consistent.
//
// # One item decides
//
// Everything that decides about delivery to a member is in its member item: the current connection,
// whether that is still draining or open, and the counters of its [MessageStore]. So every decision is
// one conditional write, on DynamoDB as on bbolt, and two handlers cannot disagree. A member that
// has just connected is draining: its message store posts the backlog in order, and then sets it to open
// on condition that nothing was added meanwhile.
//
// The item therefore has several writers, each with attributes of its own: [Sessions] writes the
// connection and the epoch, [Groups] the suspension and the removal, the message store its counters and
// fences, package wake the push state, and the protocol the token and its own attributes.
//
// Within one process the frames of a member are also handled one at a time ([Members.Lock]). That
// closes the window between reading the member item and posting a live message, which no condition
// can. On Lambda a connection instead waits for the frames of the one that it has replaced.
//
// # Retries
//
// A handler may die between any two steps, or lose the answer to a write, and is then called again
// with the same event or job. So each write is idempotent, or leaves an attribute by which a second
// run knows to continue after it. What the first run told other members may be out of date, so the
// second run announces the current state. If another handler may delete the connection's record before
// that run, a job does so instead (presence_repair.go).
//
// sometimes.True(cond, name) returns cond. It names a branch that only a race or a fault reaches, so
// that the simulations can show that they reach it.
//
// # What differs on Lambda
//
// [Runtime] holds only the core's own differences. The protocols, the mailbox and package wake test
// Env.Distributed themselves. Their branches answer seven hazards:
//
//  1. A handler dies, and its event comes again. The second run has to finish the work of the first
//     without doing it twice. In one process no event is redelivered.
//  2. Handlers overlap without a lock, because [Members.Lock] holds only within a process. An item
//     that a handler has read may have changed by its next step.
//  3. The front confirms nothing. API Gateway hides pongs, so receipt is inferred from later activity.
//  4. A read costs money and a round trip, so reads are combined or avoided. In one process a
//     read is cheap.
//  5. Frames are reordered. API Gateway may queue two frames of one connection in either order.
//  6. The front wrongly reports a connection as gone. Its peer then misses a frame, and no Disconnect
//     follows.
//  7. The process has just started. For the binary that means that the relay was down. On Lambda it
//     means nothing, because processes start all the time.
//
// # How a connection ends
//
//	connected --Join--> draining <--------> open
//	    |                  |                 |
//	    |                  +-- newer Join ---+--> replaced
//	    |                  +-- found gone ---+--> lost
//	    |                  |                 |      |
//	    +------ end -------+------ end ------+-----end----> ended: no record
//
// A connection ends when its front reports a Disconnect, or when jobEnd runs in its place. Its
// member leaves when the member item is written without it; pushes, dropped frames and presence
// follow.
//
//   - Join writes the record, then the member item. A crash in between leaves a record whose end
//     changes no member. After a later crash the frame is redelivered and presence is sent again.
//   - Draining to open is the message store's step. A failed post turns it back; the job that drains again
//     is sent before the item is written.
//   - Replaced: Join closes the old connection and, on Lambda, sends jobEnd, which closes it if
//     Join could not. After a crash in between, it is closed by the redelivered frame, by the next
//     frame or the end of the new connection (closePredecessor), or by a removal (attrPrevious).
//   - Lost: a post that finds the connection gone sends jobLost, which takes the member offline.
//     The record stays, because frames may still be queued. The sweeper, and a post to a connection
//     without a member, send jobEnd. The front may be wrong, so jobEnd also closes it.
//   - Ended: the member leaves, unless it has left already (recLeft) or has a newer connection.
//     Then the protocol's Disconnected runs and the record is deleted. After a crash in between,
//     attrLeft tells the second run that the item was written.
//
// Closing is not an arrow in the diagram: it asks the front for a Disconnect.
//
// In one process no event is redelivered after a crash. All connections die with the process, and
// [Recovery] takes their members offline at the next start.
//
// # Tests
//
// The tests in package core_test drive a whole relay, which internal/test/relaytest builds. Those in shared/relay cover
// what involves several packages, such as a fault at each table operation.
package core
