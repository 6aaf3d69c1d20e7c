package mailbox

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"blindpost/shared/relay/core"
)

// This file handles numbered messages. A sender that uses acknowledged delivery numbers its stored messages, and
// repeats each until it learns the result. The relay must store each one once, and in order.

// Order is the place of a stored message among those that its sender has numbered. The item of the
// recipient holds the last one stored, which is enough to detect a duplicate: a message is
// stored only after its predecessor, unless the sender knows that the predecessor was refused.
type Order struct {
	// Stream names the sequence in which the sender counts its ids. Ids of different streams are unrelated.
	Stream uint64
	// ID is at least 1. After is the id of the predecessor, 0 if the sender knows its result.
	ID, After uint64
	// OnlyIfCurrent refuses the message once its connection has been replaced, even if no later one has overtaken it.
	OnlyIfCurrent bool
	// Charge takes the message from the sender's rate budget; Send returns its error. It is called
	// at most once, and neither for a duplicate nor for a message that is out of order.
	Charge func() error
	// Stored is set by Send for a duplicate: the id of the last message of the stream that is stored.
	Stored uint64
}

// ErrOutOfOrder says that the predecessor of a message is not stored.
var ErrOutOfOrder = errors.New("an earlier message is missing")

// orderIDPrefix begins an Order that is stored as a sender's last id (attrLastFrame). That attribute otherwise holds a
// front's event id, which never starts with it.
const orderIDPrefix = "#"

func isOrder(id string) bool { return strings.HasPrefix(id, orderIDPrefix) }

func (o *Order) prefix() string { return orderIDPrefix + strconv.FormatUint(o.Stream, 36) + "." }

// String returns the stream and the id as the member item stores them.
func (o *Order) String() string { return o.prefix() + strconv.FormatUint(o.ID, 36) }

// charge calls Charge, at most once however often the steps begin again. o may be nil.
func (o *Order) charge() error {
	if o == nil || o.Charge == nil {
		return nil
	}
	charge := o.Charge
	o.Charge = nil
	return charge()
}

// dedupID returns the id that the recipient's item keeps as the sender's last one, or "" if the message leaves that
// unchanged. It is the Order, or else the front's event id, which is empty on a front that never redelivers.
//
// The item has room for one id for each sender. If a live message replaced an Order there, the next duplicate in that
// stream would be stored again. So the live messages of a sender that numbers its messages have no id.
func (msg *Message) dedupID() string {
	switch {
	case msg.Order != nil:
		return msg.Order.String()
	case msg.Sender.Acknowledges() && msg.Class == core.ClassLive:
		return ""
	}
	return msg.Sender.EventID()
}

// lastInStream returns the id of the sender's last stored message for m in the stream of o, or 0 if there is none.
func (m recipient) lastInStream(sender *core.Conn, o *Order) uint64 {
	rest, ok := strings.CutPrefix(m.Kept(lastFrameAttr(sender.MailboxID())).Str(), o.prefix())
	id, err := strconv.ParseUint(rest, 36, 64)
	if !ok || err != nil {
		return 0
	}
	return id
}

func (msg *Message) isDuplicate() bool { return msg.Order != nil && msg.Order.Stored != 0 }

// acceptsOlderDuplicate reports whether msg is numbered, and m would still accept it from one of the sender's older
// connections, because the fence is below the current epoch.
func (m recipient) acceptsOlderDuplicate(msg *Message) bool {
	return msg.Order != nil && m.fenceOf(msg.Sender) < msg.Sender.Epoch
}

// dispatchKey names a pair of recipient and sender in acceptor.dispatched.
func dispatchKey(m recipient, msg *Message) string { return m.MailboxID + " " + msg.Sender.MailboxID() }

// redispatchOriginal restarts the delivery of the stored message that msg duplicates.
//
// A handler stores message 7, and dies before it posts or pushes. The sender gets no result, and repeats the message.
// If the duplicate were only answered as stored, nobody would deliver the entry. Only the last message of a stream can
// be affected.
//
// A process does this at most once for each message. Duplicates do not count against the rate limit, so they must not
// each cause a push.
func (ac *acceptor) redispatchOriginal(ctx context.Context, m recipient, msg *Message) error {
	seq := m.Kept(lastSeqAttr(msg.Sender.MailboxID())).Num()
	isLastInStream := msg.Order.ID == msg.Order.Stored
	wasForEarlierIncarnation := seq == 0 // see FirstFences
	if !isLastInStream || wasForEarlierIncarnation || ac.dispatched.Get(dispatchKey(m, msg)) == seq {
		return nil
	}
	entries, err := ac.queues.readPage(ctx, m.MailboxID, max(seq-2, 0), 2) // it may take two items
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.seq == seq {
			if _, err := ac.dispatchMessage(ctx, m, e, msg); err != nil {
				return err
			}
		}
	}
	ac.dispatched.Put(dispatchKey(m, msg), seq)
	return nil
}
