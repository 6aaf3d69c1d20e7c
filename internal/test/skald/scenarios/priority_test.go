package scenarios

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
)

// expendableWith lets the relay evict a message from a full mailbox, and sets its priority. Messages that a
// newer one of their topic has replaced are evicted first, then transient ones, and then, without sources, the rest
// by rising priority.
func expendableWith(p skaldpb.Priority) hint {
	return func(e *skaldpb.Entry) {
		e.Expendable = true
		e.Priority = p
	}
}

var (
	lowPriority  = expendableWith(skaldpb.Priority_PRIORITY_LOW)
	highPriority = expendableWith(skaldpb.Priority_PRIORITY_HIGH)
)

func TestLowPriorityLeavesAFullMailboxFirstAndHighLast(t *testing.T) {
	notExpendable := func(e *skaldpb.Entry) { e.Expendable = false }
	// held lists the hints of the messages in the full mailbox, oldest first. leaving has their indexes in the
	// order of eviction.
	held := [][]hint{
		0: {lowPriority, notExpendable},
		1: {highPriority, ttl(1)},
		2: {expendable},         // as the messages of earlier releases are stored
		3: {expendableWith(99)}, // of a later release
		4: {lowPriority},
		5: {lowPriority},
		6: {transient},
		7: {highPriority, topic(7)},
		8: {highPriority, topic(7)},
	}
	leaving := []int{7, 6, 4, 5, 2, 3, 1, 8}
	for n := 1; n <= len(leaving); n++ {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.ackingNamespace(1)
				phone := h.phones[0]
				var want []rawpeer.Content
				for i, hints := range held {
					m := agent.store(phone, hints...)
					if !slices.Contains(leaving[:n], i) {
						want = append(want, m)
					}
				}
				w.Sleep(time.Second)
				for range n {
					want = append(want, agent.store(phone, highPriority))
				}
				phone.connect().WantMessages(h.agent, want...)
				w.WantAgrees()
			}, mailboxOf(int64(len(held))))
		})
	}
}

// In a mailbox full of high-priority messages, the first ordinary message evicts the oldest. Each further one
// evicts the previous ordinary message, so only one high-priority message is lost. All are still pushed.
func TestRoutineMessagesRingAndTakeOnePlaceAmongAlarms(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		alarms := []rawpeer.Content{agent.store(phone, highPriority), agent.store(phone, highPriority), agent.store(phone, highPriority)}
		w.wantRung(alarms...)

		// Each message of the burst evicts the one before, while the provider is down.
		w.Loud = true
		w.Pushes.Answer(func(push.Notification) error { return bubble.ErrProvider })
		routine := []rawpeer.Content{agent.store(phone, expendable), agent.store(phone, lowPriority), agent.store(phone, expendable)}
		w.Pushes.Take()
		w.Pushes.Answer(nil)
		w.Sleep(11 * time.Second)

		w.wantRung(routine...)
		phone.connect().WantMessages(h.agent, alarms[1], alarms[2], routine[2])
	}, mailboxOf(3))
}

// The mailbox holds 200 messages, so 31 of these 231 are evicted. The one of low priority counts only as ten.
func TestAnAlarmOutlasts230RoutineNotifications(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		phone := d.app()
		want := d.notifyAll(
			series{count: 1, priority: inbox.PriorityHigh},
			series{count: 100, lost: 31},
			series{count: 1, priority: inbox.PriorityLow},
			series{count: 129},
		)
		phone.wake()
		if got := phone.read(); !slices.Equal(got, want) {
			t.Errorf("the phone reads %q, want %q", got, want)
		}
	})
}

func TestTheLibrarySubmitsWithAPriority(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		phone := d.app()
		submit := func(text string, options ...skald.SubmitOption) {
			p, err := d.Agent().NewPayload(skald.KindNotification, skald.Notification{Body: text})
			w.must(err)
			receipt, err := d.Agent().Submit(w.within(time.Minute), phone.client.Identity().PublicKey(), p, options...)
			w.must(err)
			w.must(receipt.Wait(w.within(time.Minute)))
		}
		submit("high", skald.Expendable, skald.HighPriority)
		submit("first", skald.Expendable)
		submit("second", skald.Expendable)
		submit("low", skald.Expendable, skald.LowPriority)
		submit("third", skald.Expendable)

		phone.wake()
		if got, want := phone.read(), []string{"high", "second", "third"}; !slices.Equal(got, want) {
			t.Errorf("the phone reads %q, want %q", got, want)
		}
	}, mailboxOf(3))
}
