// Package mailbox keeps frames for the members of a dialect, above package core.
// Each member has a lane: its mailbox, an ordered list of frames under a cap.
//
// Like the core it decides by the member item, which also holds the last number given out
// in the lane, the number of stored frames, and the fences of the senders:
//
//   - append puts a frame into the lane under the next number, in one
//     transaction with the member item and on condition that the connection is
//     what the sender saw. It is exact about the cap and leaves no holes.
//   - While a member is draining, others only append. Drain posts the lane in order and
//     turns the member open on condition that nothing was appended since it looked. From
//     then on senders append, then post.
//   - So a frame for a member that is not open goes through its lane, whatever it
//     is: a live message or a presence event waits there as a transient entry,
//     bound to that connection and deleted when it ends. Nothing overtakes.
//   - A frame leaves the lane only when it is confirmed, one by one, so a confirmed
//     frame never takes an unconfirmed one with it. Where the front confirms nothing, a
//     sign of life of the connection does; see signs.go. For a member that acknowledges, only
//     its acknowledgement does; see acks.go.
//   - The item of a recipient holds the highest epoch that each sender has sent with, its
//     fence. A frame from an older connection is refused, because it would arrive after
//     newer messages.
package mailbox
