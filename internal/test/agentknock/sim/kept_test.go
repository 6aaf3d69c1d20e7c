package sim

// kept lists the seeds that once failed, which TestKeptSeeds runs again. Each comment describes the
// failure. The schedule of a seed changes with the relay's code, so each bug also has a test of its
// own. The drain sends a device its backlog, and the window limits its unhandled frames. The sweeper
// is the periodic job that finds closed connections. The front (the gateway) "denies" a connection
// when it wrongly reports it as gone.
var kept = []uint64{
	179816046400038, // the record of a replaced connection expires before a job has closed it
	179815803800426, // a response crosses its request, which comes again on a new connection
	179815803801340, // a job says caught_up while the handler of a frame is about to post
	179815716701042, // the error before a close finds no place in the window
	88001511,        // a sweeper that was held up takes for lost a connection that has opened meanwhile
	123000856,       // a Connect fails after it has joined, and the device is not woken
	224001124,       // a connection that was replaced opens after more than 30 s, and is not closed
	325001649,       // a device is found gone and not woken for what has come meanwhile
	1796086652135,   // a join is done and reported as failed, and the connection that it has replaced stays open
	7007099,         // an exchange came back without its payload when the clock was set back
	3234746033,      // a resume was answered with inactive while its request was being stored
	760,             // a resume before the drain posted a request, and caught_up overtook its completion
	6318114850,      // a device that had sent operations without waiting got a probe, and a second window

	1798364857093095, // a handler fails after storing a request, the client reconnects, and the device is not woken
	1798364857309782, // a Disconnect dies between the leave and the wake, and does not come again
	1798364857573659, // caught_up overtakes a completion that a client has sent again

	// In most of these the simulation's checks (the model) were wrong, or met a known limit.
	50192,               // a resume had looked before the call that ended its pairing
	1796088934585,       // a client was suspended for a moment while it dialed
	1796108202485,       // a device that had never connected was deleted after a week, as it should be
	1796131791093,       // a front that called a living connection gone had refused the ack that comes before a receipt
	1796106566204,       // a device asked for more addresses than it may in a minute
	1798167451109359,    // by a clock set back, a paired client may use the id of its pairing again
	1798169325106690,    // the end of a device was not reported, and a clock set back made the sweeper late
	1798170244106472,    // a handler stops in a read while it holds its member, and the next one waits for ever
	1798170920106412,    // a response expired by a jump of the clock while its ack was under way
	9000179818031200667, // a limit: by jumps of the clock all looks for a denied device come while it is denied
	9000179818220900366, // the clock jumps while the ack of a request is under way
	1798193141069,       // a push address is registered while the device is offline
	1798201248200444,    // the model: a device dialled more often in a minute than it may
	1798201093101088,    // two drains at once posted the same messages, beyond the window
	9000000000700002031, // the model: the end of a Connect that dies is not reported either
	1838726128401179,    // a limit: caught_up overtakes a completion that a handler of an older connection posts
	1880727971820341,    // the model: an exchange is forgotten by a jump of the clock while its ack waits for room
	2049230210511972,    // the model: a completion takes the mark of a late request away while caught_up waits for room
	2947237979490723,    // the model: it opened exchanges on a connection for pairing
	2961238228631164,    // a limit: a record expires by a jump, and the clock is set back before the sweeper finds the end
	7015556103,          // the model: a clock set back lets a forgotten exchange begin again, and the device did not respond
	1798364857214940,    // the model: a clock set back lets another client use the id of a forgotten exchange
	1798364857526298,    // the model: a receipt that the device has asked for again is posted by another client's handler
	1798364857636663,    // the model: a client dialed an old address after its pairing attempt had expired
	1798364857664630,    // the model: it checked minutes after an end that only the sweeper finds
}
