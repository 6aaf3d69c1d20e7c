package sim

// kept lists regression seeds, each with the bug that it found. "The model" marks a bug in the
// checks, and "a limit" a known limit. A seed's schedule changes with the relay, so each bug also
// has its own test.
var kept = []uint64{
	77007806,            // a handler posts a stale presence event and crashes: TestLastWordOfWhoDies
	426017348,           // a stored message is refused when it comes again: TestStoredMessageOfARevokedSenderThatComesAgain, TestStoredMessageOfAnOldConnectionThatComesAgain
	179816037902117,     // the clock leaps by days under the last frame of a revoked phone
	179815917201741,     // the front denies a connection whose record has expired
	179815811900124,     // a phone is admitted while its namespace expires
	179815731204619,     // a liveness check runs between a post and the record of that post
	179815685904264,     // a message expires after a drain has read it, and before the drain counts the mailbox
	1798155907904,       // the front denies the agent, a month passes by the clock, and only then is it closed
	1796141526403,       // a liveness check whose timestamp lay in the future ran every two minutes
	1796157696547,       // a phone has left and is revoked, and OFFLINE is told again when an older connection ends
	1796153712683,       // a phone is revoked while its leaving is half done, and nobody hears OFFLINE
	1796153546614,       // what was posted and waits is dropped from a mailbox that is full of what has expired
	1796154831672,       // the model: a namespace expires by a clock set forward while a phone is admitted
	1796153559950,       // the model: an OFFLINE that waited has expired, as the clock was set
	1796144184021,       // a handler dies between storing and posting, and its sender has reconnected
	1796145581779,       // a drain finds its connection gone, which it is not, and cannot report it
	1796145323052,       // what the sweeper finds unposted is posted again together with what was posted before
	1796146802463,       // the sweeper starts a drain beside a slow one
	1796146887134,       // the model: a connection that the front has denied is ended before its last frames are handled
	1796108731191,       // an Authorize that revokes a phone, and whose answer fails
	1796129935250,       // a list lets a phone in that has paired again, and the others hear OFFLINE late
	1796130067207,       // the storage fails when a phone pairs again, and its agent hears nothing of it
	179816644102587,     // the clock leaps while the members of a namespace are read, of which one is connected
	1798166779137515,    // the model: by a clock set back, a namespace expires before a message in it
	1798167184133345,    // the model: after a leap of the clock the sweeper drains beside a handler that lives
	1798175122201551,    // a limit: the front denies the close of a revoked phone, and an answer was under way
	9000179818000102343, // a limit: the front denies each close of a connection whose record has expired by a leap
	9000179818134800428, // a limit: a phone is revoked before the job has closed its denied connection
	9000179818244300183, // the model: frames behind an Auth that was refused, on a connection that the front left open
	9000179818289400032, // the model: a denied connection was replaced under its own handler
	9000179818293300806, // the model: a window ends between the read and the write, within one second
	1798193240105489,    // the post of a very slow job looks like activity
	1798195663106680,    // the model: the clock is set back between the end of a connection and the note of it
	1798196257105471,    // the model: it sent its last probes from a revoked phone, whose Authorize had failed before the close
	1798287183866,       // a finished frame comes again after its sender was revoked, and is withdrawn
	1798287187224,       // a message to a pending phone is refused, and its late copy is stored after the Authorize
	1800725129023472,    // a late frame of a replaced connection reaches a phone that has paired again
	1872727509742072,    // the model: a month passes by the clock between a list and the close of those that it revokes
	2103231121053389,    // two jobs drain one connection at once, and the slower one posts an old ONLINE last
	6318117743,          // a live message is held for a predecessor that leaves the mailbox: TestDeliveriesInOrder
	7391209278,          // a Disconnect dies after the phone has left: TestADisconnectDiesBeforeItAsksForThePush
	7015555589,          // a late copy evicts its own original, in a mailbox that has filled again: TestALateCopyEvictsNothing
	1798364856074442,    // an earlier connection empties the mailbox, and a live message overtakes a held one: TestALiveFrameWaitsBehindAHeldOne
	1798364856087481,    // the same with OFFLINE
	1798364856148339,    // the same with ONLINE
	1798364856202678,    // the model: a pending phone pairs again while its agent is being told of the first pairing
	1798364856361981,    // the front denies AuthOk and the close, and the connection stays: TestDeniedAnswerAndClose
	7713747527,          // an Auth comes again after its phone has paired anew: TestAuthThatComesAgainAfterAPairing
	5000048,             // a copy arrives during a drain: TestCopyStartsNoSecondDrain
	5005425,             // a list names a phone while it pairs: TestAuthorizeKeepsAnUnpostedNotice
	7012806,             // a limit: a list names a phone whose ClientPaired was posted and not read
	7009559,             // the model: an ONLINE expires during a drain, so OFFLINE comes twice
	9040385,             // a limit: a stalled Auth posts AuthOk after the revocation, to a connection that was replaced twice
	6045502163,          // a limit: the operator revokes a listed phone, which pairs again just before the next list: TestListAfterARevocation
	5952045954,          // a late OFFLINE fails for one member, and jobs have deleted the record: TestStaleAnnouncementThatFailsForOne
}
