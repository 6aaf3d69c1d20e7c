package sim

// kept lists the seeds that once failed, which TestKeptSeeds runs again. Each comment describes the
// failure. The schedule of a seed changes with the relay's code, so each bug also has a test of its
// own. The front (the gateway) "denies" a connection when it wrongly reports it as gone, and the
// sweeper is the periodic job that finds closed connections.
var kept = []uint64{
	179816061200301,     // an end is not reported, and a clock that was set back makes the sweeper late
	179816118500933,     // the same for an end without a record
	179815816701808,     // the check of hellos has put off the sweeper that the next check waits for
	6004507,             // a boat and its viewer could not be told, and nobody tried again
	99001970, 426006768, // a replaced connection of a boat could not be closed, and stayed
	325003279,     // nobody closed it because the function that was to had died
	1796087532352, // a delayed frame arrived after that of the next lease holder, which assumed that its own was last
	1796088862739, // a boat was told of a viewer and to forget it in one frame
	325004709,     // the same
	1796152334755, // a boat is closed while the front says that it is gone
	1796104716288, // posts to viewers that take the turn of a boat that has just said hello

	// This one was reported with "a boat hears from a tag before it was told of it", but it passes on
	// the code of that time. Its neighbour 325003279 fails there, and 527009293 with those words.
	325003280,

	// In these the simulation's checks were wrong, unless the comment names a fault or a limit of the
	// relay.
	123003947,           // a token expired while sessions were looked at
	527009293,           // what was under way from a viewer came after the boat was told to forget it
	1796135553818,       // the end of a viewer whose handler had failed was still to be handled
	1796153712426,       // a viewer that the front denies gets no welcome, and the queue does not take the job that ends it
	1796155801288,       // a viewer that the front has denied hears that its boat is not there
	1796156144406,       // the same
	1796158189012,       // the check ran before the relay's retry for a denied viewer, half an hour later
	1796151645693,       // the relay pings one user's viewers at most twenty times a minute
	298,                 // the hello timeout's job was delayed until the hello had arrived
	1798166618121704,    // the roster was full, and expired by a jump of the clock before the viewer was told
	1798166886106950,    // clock jumps made all retries for a denied boat run while it was still denied
	1798167316119162,    // the end of a boat whose handler had failed was still to be handled
	1798169438200251,    // the front denies a viewer, and the queue does not take the job that ends it
	1798171022104469,    // the roster had expired by a jump of the clock when the viewer's handler read it
	1798173802101268,    // a fault of the relay: the job that ends a denied boat dies before it asks for another look
	1798173948101703,    // a fault of the relay: a read fails, and no job is sent for a denied boat
	1798175451100475,    // a pong arrived before the relay's ping, and was handled after it
	9000179818059700427, // a limit: the job that guards a hello runs before its handler has written
	9000179818305900576, // a fault of the relay: a close fails, and by a clock set back the token is good again
	1798195999202572,    // a fault of the relay: a viewer speaks while its welcome waits for another try
	1798197340203603,    // a fault of the relay: a pong overtakes the welcome of a job
	1798197741201134,    // a Disconnect had failed, and its job was still to run
	1798199543200029,    // the job that gives a seat had failed, and was to run again
	772155,              // the model: a ping overtakes the hello
	5952042487,          // a fault of the relay: the clock is set back during a Connect, and the hello is lost: TestClockIsSetBackDuringAConnect
}
