// Package mailbox stores messages for the members of a protocol and delivers them in order. It lies
// above package core, and knows no wire format. docs/relay/guarantees.md lists what it promises, and
// docs/development/glossary.md defines its terms.
//
// # The queue and the member item
//
// Each member has a queue, whose id is Member.MailboxID. Its entries lie in the table under growing
// sequence numbers (seq), and at most Limits.MailboxCap of them are stored messages. The member's own
// item holds the last seq given out (the tail), a counter for each kind of entry, and a fence for
// each sender: the highest epoch, or connection number, with which that sender has sent.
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
//     (drain.go).
//   - To one that is open, the sender posts the message itself. If that fails, the recipient goes
//     back to draining, so that nothing overtakes.
//
// A posted message stays in the queue until it is confirmed, which deletes it (confirm.go). Exactly
// one kind of evidence counts on a connection:
//
//   - the peer's acknowledgement, if it has negotiated those (acks.go, acktimeout.go);
//   - else, in the binary, the pong to a later ping. The post returns gateway.Pending, and the front
//     later gives the entry's mark to [Mailbox.Confirmed];
//   - else, on AWS, later activity of the connection. The post returns gateway.Sent, and the mark is
//     recorded until then (activity.go, postlog.go).
//
// If that evidence is late, the recipient gets a push. If the connection ends first, the next one
// gets the message again (lifecycle.go). A message is dropped only by a named rule: it expires, its
// recipient is removed, the operator purges it, a full mailbox evicts it (evict.go), it is withdrawn
// (withdraw.go), or the front cannot carry it to a peer that acknowledges.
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
// (deposit.go). The dialect may have it pushed again while it waits (repeat.go), and may postpone its expiry.
//
// # Crashes and races
//
// On Lambda (deps.Distributed), a handler may die between any two steps and run again, and handlers
// overlap without a lock. The member item holds the id of each sender's last message, written with
// that message. So a second run, or a sender's duplicate, finds the entry and only dispatches it
// (store.go, order.go). If the second run refuses the message, it cleans up after the first
// (withdraw.go). The sweeper finds entries whose frame is never redelivered (sweep.go).
//
// Most functions take a recipient m, which is the member item as it was read at one time. Their writes
// have conditions on what was read. If another handler has changed the item, the write fails with
// table.ErrCondition, and the function returns "again": its caller reads the member again, and starts
// over. sometimes.True returns its condition, and names such a rare branch for the simulations.
//
// # Parts and files
//
// [Mailbox] has the exported methods and the drain. It uses four parts:
//
//	acceptor    decides whether a sender's message is stored, posted or refused
//	poster      posts a frame, and arranges a drain or a push if it cannot
//	postLog     records the posts that wait for activity
//	queueStore  reads and writes entries, and their counters
//
// The files are these:
//
//	setup          mailbox.go, deps.go
//	stored data    entry.go, mark.go, recipient.go, attributes.go, queue.go
//	accepting      message.go, send.go, store.go, live.go, evict.go, quota.go
//	order          fence.go, order.go, series.go, withdraw.go
//	posting        dispatch.go, poster.go, notify.go, ephemeral.go
//	draining       drain.go, drain_marked.go, drain_numbered.go, pacer.go, sweep.go
//	confirming     confirm.go, acks.go, acktimeout.go, activity.go, postlog.go, lifecycle.go
//	pushes         push.go, repeat.go
//	other entries  notice.go, deposit.go
//	operating      admin.go, check.go, deliverylog.go
//
// # Tests
//
// The tests in package mailbox_test drive a whole relay, which internal/test/relaytest builds. Those in shared/relay cover
// what involves several packages, such as a fault at each table operation.
package mailbox
