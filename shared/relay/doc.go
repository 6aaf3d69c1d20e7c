// Package relay is the core of Blindpost, free of any dialect and of AWS. It
// knows connections and the members behind them, groups of members and their
// presence, limits, jobs and push intents. A dialect (package dialect/...) knows
// identities, admission, frames and its own rules, and calls the core. What waits for
// members is kept by a dialect itself, or by package mailbox, which stands above the core;
// the core calls both as a [Keeper].
//
// # Terms
//
// A group is a set of members that may know of each other (a Skald namespace, an
// Agentknock device with its clients, an Aelos boat with its viewers). A member
// has at most one connection at a time; a newer one replaces the older. Each
// connection of a member has an epoch. Each incarnation of a member has a lane, the name
// of what is kept for it.
//
// # One item decides
//
// Everything that decides about delivery to a member stands in one item of the
// table, the member item: its current connection, whether that connection is
// still draining or open, and what the keeper counts. So every decision is one
// conditional write, on DynamoDB as on bbolt, and no two handlers can disagree. A member
// that has just connected is draining: its keeper posts what waits, in order, and turns the
// member open on condition that nothing came meanwhile.
//
// Within one process the frames of one member, over all its connections, are
// also handled one after another (see Hold); that closes the window between
// looking at the member item and posting a live message, which no condition can.
// Where every handler has a process of its own (see Options.Distributed), a connection
// waits for the frames of the one that it has replaced.
//
// # Retries
//
// Every handler may die between any two steps, or lose the answer to a write, and is
// then called again with the same event or job. So each write may be done twice, or
// leaves a trace by which a second run finds it; that run does the steps after it (see
// package table). What a handler has told the others before it died may have been old;
// the run that does its work again tells them the present state.
//
// # How a connection ends
//
//	connected --Join--> draining <-keeper-> open
//	    |                  |                 |
//	    |                  +-- newer Join ---+--> replaced
//	    |                  +-- found gone ---+--> lost
//	    |                  |                 |      |
//	    +------ end -------+------ end ------+-----end----> ended: no record
//
// A connection ends when its front says so (Disconnect), or when a job does in its place
// (jobEnd). Its member leaves when the member item is written without it; what follows
// are pushes, dropped frames and presence (afterLeave). A connection is lost when a
// post or the sweeper finds it gone, and replaced when its member joins with a newer one.
//
//   - Join: the dialect, with the member held. It writes the record, then the item. A crash
//     before the item leaves a record without a member: its end has nobody to take out. After
//     a crash behind the item the admission comes again and tells the others again.
//   - draining to open: the keeper. Back: a post that has failed; the job that drains again
//     is sent before the item is written.
//   - replaced: Join writes the item, closes the old connection and sends jobEnd for it,
//     which closes it if Join could not. After a crash in between the admission comes again
//     and closes it (Conn.after); if it does not, the next frame or the end of the new one
//     does (closeBefore), and a removal too (attrPrevious). Frames of the new one wait at
//     most turnWait, and if that was in vain, as long again behind each fence (AwaitOverdue).
//   - lost: a post sends jobLost, with which the member leaves; the record stays, because
//     frames of the connection may still wait. The sweeper sends jobEnd. A job that is not
//     sent is left to the next post (reportLostAgain) and to the sweeper. A connection without
//     a member gets jobEnd at once (EndLost). The front may be wrong, so jobEnd closes it too.
//   - ended: the member leaves, unless it has left already (recLeft) or has joined with a
//     newer connection. Then the dialect's Disconnected is called and the record is deleted.
//     After a crash in between the event or job comes again, and attrLeft says that the
//     item was written.
//
// A close is no arrow: it asks the front for the Disconnect. Beside the dialects, the core closes
// a connection that is replaced, is lost, has no record (CloseUnknown), was denied an answer
// (AnswerDenied), or takes no posts (CloseSlowReader).
//
// In one process no event comes again after a crash: all connections are lost with it,
// and Recovery lets their members leave at the next start.
package relay
