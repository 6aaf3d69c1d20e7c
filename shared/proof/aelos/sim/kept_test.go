package sim

// kept are seeds that once failed, each with the bug that it found. The schedule of a
// seed changes with the relay's code, so each bug also has a test of its own.
var kept = []uint64{
	179816061200301,     // an end is not reported, and a clock that was set back makes the sweeper late
	179816118500933,     // the same for an end without a record
	179815816701808,     // the check of hellos has put off the sweeper that the next check waits for
	6004507,             // a boat and its viewer could not be told, and nobody tried again
	99001970, 426006768, // a replaced connection of a boat could not be closed, and stayed
	325003279,     // nobody closed it because the function that was to had died
	1796087532352, // a late post came under the next lease, whose handler took its own for the last one
	1796088862739, // a boat was told of a viewer and to forget it in one frame
	325004709,     // the same
	1796152334755, // a boat is closed while the front says that it is gone
	1796104716288, // posts to viewers that take the turn of a boat that has just said hello

	// This one was reported with "a boat hears from a tag before it was told of it", but it passes on
	// the code of that time. Its neighbour 325003279 fails there, and 527009293 with those words.
	325003280,

	// In these the model was wrong.
	123003947,           // a token expired while sessions were looked at
	527009293,           // what was under way from a viewer came after the boat was told to forget it
	1796135553818,       // the end of a viewer whose handler had failed was still to be handled
	1796153712426,       // a viewer that the front denies gets no welcome, and the queue does not take the job that ends it
	1796155801288,       // a viewer that the front has denied hears that its boat is not there
	1796156144406,       // the same
	1796158189012,       // a viewer that the front denies is looked for half an hour later, and was checked before
	1796151645693,       // seats of one user are not asked more than twenty times a minute
	298,                 // the job that looks for a hello was held up until it had come
	1798166618121704,    // the roster was full, and expired by a jump of the clock before the viewer was told
	1798166886106950,    // by jumps of the clock all looks for a denied boat came while it was still denied
	1798167316119162,    // the end of a boat whose handler had failed was still to be handled
	1798169438200251,    // the front denies a viewer, and the queue does not take the job that ends it
	1798171022104469,    // the roster had expired by a jump of the clock when the viewer's handler read it
	1798173802101268,    // a fault of the relay: the job that ends a denied boat dies before it asks for another look
	1798173948101703,    // a fault of the relay: a read fails, and no job is sent for a denied boat
	1798175451100475,    // a pong came before the question, and was handled after it
	9000179818059700427, // a limit: the job that guards a hello runs before its handler has written
	9000179818305900576, // a fault of the relay: a close fails, and by a clock set back the token is good again
	1798195999202572,    // a fault of the relay: a viewer speaks while its welcome waits for another try
	1798197340203603,    // a fault of the relay: a pong overtakes the welcome of a job
	1798197741201134,    // a Disconnect had failed, and its job was still to run
	1798199543200029,    // the job that gives a seat had failed, and was to run again
	772155,              // the model: a ping overtakes the hello
}
