package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// These tests fill the mailbox of a closed app, which holds 200 messages, and check what it shows afterwards.

// series is notifications that differ in their number.
type series struct {
	count            int
	source, priority string
	// title, if set, gives each its title.
	title func(int) string
	// lost is how many of the oldest must be missing.
	lost int
}

// cannotCopy gives titles that differ in more than their digits.
func cannotCopy(n int) string {
	return "Cannot copy " + strings.Map(func(digit rune) rune { return digit - '0' + 'a' }, fmt.Sprint(n))
}

// notifyAll sends each notification in a message of its own, and returns the bodies of those that must arrive.
func (d *computer) notifyAll(all ...series) (want []string) {
	for k, s := range all {
		for i := range s.count {
			n := inbox.Notification{Source: s.source, Priority: s.priority, Body: fmt.Sprintf("%d.%d", k, i)}
			if s.title != nil {
				n.Title = s.title(i)
			}
			d.w.must(inbox.Of(d).Notify(d.w.within(time.Minute), n, inbox.Options{}))
			d.w.Sleep(2 * time.Second)
			if i >= s.lost {
				want = append(want, n.Body)
			}
		}
	}
	return want
}

func TestWhatAClosedAppMissesOfAFullMailbox(t *testing.T) {
	shortform.Skip(t)
	failed := func(job string) func(int) string {
		return func(n int) string { return fmt.Sprint("Failed: ", job, " ", n) }
	}
	for name, all := range map[string][]series{
		"four sources lose their oldest": {
			{count: 75, source: "a", lost: 26}, {count: 75, source: "b", lost: 25}, {count: 75, source: "c", lost: 25}, {count: 75, source: "d", lost: 24},
		},
		"low ones give way to urgent ones": {
			{count: 51, priority: inbox.PriorityHigh}, {count: 160, priority: inbox.PriorityLow, lost: 11},
		},
		"differing titles hide no flood": {
			{count: 1, source: "bank"}, {count: 250, source: "sync", title: cannotCopy, lost: 51},
		},
		"a job that keeps failing spares another job": {
			{count: 1, source: "run", priority: inbox.PriorityHigh, title: failed("backup")},
			{count: 250, source: "run", priority: inbox.PriorityHigh, title: failed("sync"), lost: 51},
		},
		"an urgent loop leaves another source 18 normal ones": {
			{count: 20, source: "door", lost: 2}, {count: 250, source: "camera", priority: inbox.PriorityHigh, lost: 68},
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				d := w.computer(w.binary(), &skald.MemoryStore{})
				phone := d.app()
				want := d.notifyAll(all...)
				phone.wake()
				if got := phone.read(); !slices.Equal(got, want) {
					t.Errorf("the phone reads %q, want %q", got, want)
				}
			})
		})
	}
}

func TestAnAlarmAndItsEndSurviveAnUrgentFloodUnderTheirName(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		phone := d.app()
		service := inbox.Of(d)
		service.Remember(map[inbox.Key][]string{d.Phones()[0].Key: append(slices.Clone(inboxtest.NoteFeatures), "alarms")}, nil)
		checkIn := func(within time.Duration) {
			c := inbox.CheckIn{Name: "nas", Source: "nas", Within: within, At: time.Now()}
			_, err := service.CheckIn(w.within(time.Minute), c, inbox.Options{})
			w.must(err)
		}
		checkIn(time.Minute)
		w.Sleep(10 * time.Minute)
		checkIn(24 * time.Hour)
		flood := d.notifyAll(series{count: 260, source: "nas", priority: inbox.PriorityHigh, title: cannotCopy, lost: 62})

		phone.wake()
		got := phone.read()
		hasEnd := len(got) > 0 && strings.HasPrefix(got[0], "It was silent")
		if phone.alarms.Load() != 1 || !hasEnd || !slices.Equal(got[1:], flood) {
			t.Errorf("the phone has %d alarms and reads %q, want the alarm, its end, and the newest of the flood", phone.alarms.Load(), got)
		}
	})
}

// The Go library's Submit and `agent --json` name no sources.
func TestWithoutSourcesTheOldestOfTheLowestPriorityLeaves(t *testing.T) {
	const capacity = 30 // enough for a queue that outweighs a lower priority
	rising := []skaldpb.Priority{skaldpb.Priority_PRIORITY_LOW, 0, skaldpb.Priority_PRIORITY_HIGH}
	type stored struct {
		rank    int
		content rawpeer.Content
	}
	first := seeds.First(t)
	for seed := first; seed < first+3; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				rng := rand.New(rand.NewPCG(seed, 0))
				h, agent := w.ackingNamespace(1)
				phone := h.phones[0]
				var held []stored
				for range capacity + 20 {
					if len(held) == capacity {
						lowest := slices.MinFunc(held, func(a, b stored) int { return a.rank - b.rank }).rank
						i := slices.IndexFunc(held, func(s stored) bool { return s.rank == lowest })
						held = slices.Delete(held, i, i+1)
					}
					rank := min(rng.IntN(8), 2)
					held = append(held, stored{rank, agent.store(phone, expendableWith(rising[rank]))})
				}
				var want []rawpeer.Content
				for _, s := range held {
					want = append(want, s.content)
				}
				phone.connect().WantMessages(h.agent, want...)
			}, mailboxOf(capacity))
		})
	}
}
