package mailbox

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
)

// Order is the place of a stored letter among those that its sender has numbered. The item of the
// recipient holds the last one stored, which is enough to tell a copy: a letter is stored only
// after its predecessor, unless the sender knows that that one was refused.
type Order struct {
	// Stream is the scope of the ids.
	Stream uint64
	// ID is at least 1. After is the id of the predecessor, 0 if the sender knows its result.
	ID, After uint64
	// Charge takes the letter from the sender's rate budget; Send returns its error. It is called
	// at most once, and neither for a copy nor for a letter that is out of order.
	Charge func() error
	// Stored is set by Send for a copy: the id of the last letter of the stream that is stored.
	Stored uint64
}

// ErrOutOfOrder says that the predecessor of a letter is not stored.
var ErrOutOfOrder = errors.New("an earlier message is missing")

// orderMark begins what the attribute lastFrame holds for an Order. No id of a front begins so.
const orderMark = "#"

func isOrder(id string) bool { return strings.HasPrefix(id, orderMark) }

func (o *Order) prefix() string { return orderMark + strconv.FormatUint(o.Stream, 36) + "." }

func (o *Order) String() string { return o.prefix() + strconv.FormatUint(o.ID, 36) }

func (o *Order) charge() error {
	if o == nil || o.Charge == nil {
		return nil
	}
	charge := o.Charge
	o.Charge = nil
	return charge()
}

// recordedAs is the id under which the recipient's item records a letter, "" for none. A live
// letter must not replace the record of a stream.
func (l *Letter) recordedAs() string {
	switch {
	case l.Order != nil:
		return l.Order.String()
	case l.Sender.Acknowledges() && l.Class == core.ClassLive:
		return ""
	}
	return l.Sender.EventID()
}

// lastInStream is the id of the last letter of l's stream that was stored for m.
func (m box) lastInStream(l *Letter) uint64 {
	rest, ok := strings.CutPrefix(m.Kept(lastFrame(l.Sender.Lane())).Str(), l.Order.prefix())
	id, err := strconv.ParseUint(rest, 36, 64)
	if !ok || err != nil {
		return 0
	}
	return id
}

// checkOrder charges for a numbered letter that is next for m. It sets Order.Stored for a copy.
func (m box) checkOrder(l *Letter) error {
	switch last := m.lastInStream(l); {
	case l.Order.ID <= last:
		l.Order.Stored = last
		return nil
	case l.Order.After > last:
		return ErrOutOfOrder
	}
	return l.Order.charge()
}

func (l *Letter) isCopy() bool { return l.Order != nil && l.Order.Stored != 0 }

// mayRefuse reports whether a numbered letter may be refused while a copy from an older connection
// could still be stored. The fence has to be raised first, or the refusal might not be true.
func (ac *acceptor) mayRefuse(m box, l *Letter) bool {
	if !m.takesOlderCopy(l) {
		return false
	}
	most := ac.core.Limits().MailboxCap
	return most > 0 && m.stored() >= most || l.quota.Stored > 0 || l.quota.Messages > 0 || l.quota.Bytes > 0
}

// takesOlderCopy reports whether the fence of m lets a copy of a numbered letter from an older
// connection pass.
func (m box) takesOlderCopy(l *Letter) bool {
	return l.Order != nil && m.fenceOf(l.Sender) < l.Sender.Epoch
}

// fenceBeforeRefusal raises the fence. A Result other than "" is final; else m has to be read again.
func (ac *acceptor) fenceBeforeRefusal(ctx context.Context, m box, l *Letter) (core.Result, error) {
	_, err := ac.lanes.raiseFence(ctx, m, l)
	if limit.IsFull(err) {
		return core.QueueFull, nil
	}
	return "", err
}

func handOverKey(m box, l *Letter) string { return m.Lane + " " + l.Sender.Lane() }

// finishCopy hands over the original of a copy, whose handler may have died after it stored it. That
// can only be the last of its stream. A process does so at most once for a letter, so copies, which
// are free, cannot multiply pushes.
func (ac *acceptor) finishCopy(ctx context.Context, m box, l *Letter) error {
	seq := m.Kept(lastSeq(l.Sender.Lane())).Num()
	if l.Order.ID != l.Order.Stored || seq == 0 || ac.handedOver.Get(handOverKey(m, l)) == seq {
		return nil
	}
	entries, err := ac.lanes.readLane(ctx, m.Lane, max(seq-2, 0), 2) // it may take two items
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.seq == seq {
			if _, err := ac.poster.handOver(ctx, m, e); err != nil {
				return err
			}
		}
	}
	ac.handedOver.Put(handOverKey(m, l), seq)
	return nil
}
