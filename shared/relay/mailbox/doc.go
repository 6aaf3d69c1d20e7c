// Package mailbox stores messages for the members of a protocol and delivers them in order. It lies
// above package core, and knows no wire format. docs/guarantees.md lists what it promises.
//
// # The queue and the member item
//
// Each member has a queue: entries in the table under growing numbers, of which at most
// Limits.MailboxCap are stored messages. Member.Lane is the id of that queue. The member's own item
// holds the last number given out, the counters, and the highest epoch with which each sender has
// written, which is that sender's fence.
//
// Every append is one transaction with the member item, on condition that the item is as it was
// read. So the cap is exact, the numbers have no gaps, and a frame of a replaced connection cannot
// follow one of its successor. Locks only keep the handlers of one process from failing each
// other's conditions.
//
// # The states of a stored message
//
//	         Send
//	           |
//	refused <--+--> duplicate
//	           |
//	           v      the recipient is open, or drains
//	        queued ------------------------------------> posted ----------> delivered
//	         |  ^                                         |  |   confirmed
//	         |  +------- the connection ends first -------+  |
//	         |                                               |
//	         +------------------> dropped <------------------+
//
// [Mailbox.Send] accepts a message by the steps in store.go, and it is durable from then on. What
// follows depends on the recipient (dispatch.go):
//
//   - For one that is offline the message stays queued, and a push is asked for (push.go).
//   - One that has just connected is draining. [Mailbox.Drain] posts its queue oldest first while
//     senders only append, and then makes it open, on condition that nothing was appended meanwhile
//     (drain.go, backlog.go).
//   - To one that is open, the sender posts the message itself. If that fails, the recipient goes
//     back to draining, so that nothing overtakes.
//
// A posted message stays in the queue until it is confirmed, which deletes it (confirm.go). Exactly
// one kind of evidence counts on a connection:
//
//   - the peer's acknowledgement, if it has negotiated those (acks.go, acktimeout.go);
//   - else, in the binary, the pong to a later ping ([Mailbox.Confirmed]);
//   - else, on AWS, later activity of the connection (activity.go, postlog.go).
//
// If that evidence is late, the recipient gets a push. If the connection ends first, the next one
// gets the message again (lifecycle.go). A message is dropped only by a named rule: it expires, its
// recipient is removed, the operator purges it, a front cannot carry it, or a full mailbox evicts
// it (evict.go).
//
// # Other entries
//
// A live message or a presence event is posted directly to an open member (live.go, notify.go). For
// a member that is draining it waits in the queue as an ephemeral entry, so that it overtakes
// nothing. Such an entry is bound to one connection and is deleted when that ends (ephemeral.go).
//
// A notice is a frame of the relay itself that a member must get. It is delivered like a stored
// message, but neither expires nor counts against the cap (notice.go).
//
// A deposit is a stored message that the dialect has kept for later, and stores without its sender
// (deposit.go). The dialect may have it pushed again while it waits (repeat.go).
//
// # Crashes
//
// A handler may die between any two steps and run again. The member item holds the id of each
// sender's last message, written with that message. So a second run, or a sender's copy, finds the
// entry and only dispatches it (order.go, withdraw.go). The sweeper finds entries whose frame is
// never redelivered (sweep.go).
package mailbox
