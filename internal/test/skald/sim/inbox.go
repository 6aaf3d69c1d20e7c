package sim

import (
	"fmt"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
)

// The receiving side of a peer with acknowledged delivery, by the five rules of docs/spec/skald-extension.md.

// gotAcked processes a frame that such a peer reads. Posts may be reordered on their way, too. Each delivery
// has a number, which is 0 for a live frame, and names its predecessor. It waits in k.behindGap until the
// predecessor has been handled.
func (k *connection) gotAcked(f *skaldpb.RelayFrame) {
	if k.suspended {
		return
	}
	// Only a frame that waits in the mailbox is overtaken: nothing keeps the order of the others.
	e := k.world.e
	for _, old := range slices.Clone(k.overtaken) {
		if k.marked[old.GetDelivery().GetNumber()].expired() {
			k.arrives(old)
		}
	}
	switch {
	case f.GetResults() != nil:
		k.gotResults(f.GetResults())
	case f.GetDelivery() == nil:
		k.gotUnnumbered(f)
	case f.GetFrame() != nil && k.marked[f.GetDelivery().GetNumber()] != nil && k.text && !e.Calm() && e.Chance(k.world.plan.proxy):
		e.Trace("%v: that frame is overtaken on its way", k)
		k.overtaken = append(k.overtaken, f)
		k.delayed = append(k.delayed, func() { k.arrives(f) })
	default:
		k.gotDelivery(f)
	}
}

// gotUnnumbered implements rule 5, for frames without a Delivery.
func (k *connection) gotUnnumbered(f *skaldpb.RelayFrame) {
	var after uint64
	for _, held := range k.behindGap {
		if held.GetFrame() != nil && held.GetDelivery().GetNumber() == 0 {
			after = max(after, held.GetDelivery().GetAfter())
		}
	}
	isLive := f.GetMessage() != nil || f.GetPresenceEvent() != nil
	if after == 0 || !isLive {
		k.handle(f, nil)
		return
	}
	k.gotDelivery(&skaldpb.RelayFrame{Frame: f.GetFrame(), Delivery: &skaldpb.Delivery{After: after}})
}

// arrives delivers a frame that was overtaken, unless it has arrived already.
func (k *connection) arrives(f *skaldpb.RelayFrame) {
	if i := slices.Index(k.overtaken, f); i >= 0 {
		k.overtaken = slices.Delete(k.overtaken, i, i+1)
		k.gotDelivery(f)
	}
}

// gotDelivery buffers f, handles every buffered frame whose predecessor has arrived, and acknowledges.
func (k *connection) gotDelivery(f *skaldpb.RelayFrame) {
	k.behindGap = append(k.behindGap, f)
	again := false
	for {
		i := slices.IndexFunc(k.behindGap, func(f *skaldpb.RelayFrame) bool {
			return k.isCopy(f) || f.GetDelivery().GetAfter() <= k.last
		})
		if i < 0 {
			break
		}
		// Live frames that were posted before it go first, even if their predecessor will never come.
		below := k.behindGap[i].GetDelivery().GetNumber()
		for j, held := range k.behindGap {
			if d := held.GetDelivery(); d.GetNumber() == 0 && d.GetAfter() < below {
				i = j
				below = d.GetAfter()
			}
		}
		f := k.behindGap[i]
		k.behindGap = slices.Delete(k.behindGap, i, i+1)
		n := f.GetDelivery().GetNumber()
		again = again || k.isCopy(f) || f.GetFrame() == nil
		if k.isCopy(f) {
			continue
		}
		k.last = max(k.last, n)
		if f.GetFrame() != nil {
			k.handle(f, k.marked[n])
		}
	}
	if e := k.world.e; again || (k.last > k.acked && (e.Calm() || e.Chance(500))) {
		k.sendAck()
	}
}

func (k *connection) isCopy(f *skaldpb.RelayFrame) bool {
	n := f.GetDelivery().GetNumber()
	return n != 0 && n <= k.last
}

func (k *connection) sendAck() {
	k.acked = k.last
	if k.last != 0 {
		k.throughProxy(&skaldpb.RelayFrame{Ack: k.last}, &sentFrame{what: fmt.Sprintf("ack %d", k.last), ack: k.last})
	}
}

// suspend stops the app, as a browser stops a tab. Its connection stays, and answers pings.
func (k *connection) suspend() {
	k.world.e.Trace("%v: the app is suspended", k)
	k.suspended = true
}
