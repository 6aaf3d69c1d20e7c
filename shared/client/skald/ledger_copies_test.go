package skald

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// These tests copy a state: as a snapshot with its memory, as a read-only image, as a backup and as an exported secret.

var firstPeer = numberedPeer(0).Key

// leadOf returns how far a counter is ahead of the fleet's clock.
func (f *fleet) leadOf(counter uint64) time.Duration {
	return time.Unix(0, int64(counter)).Sub(f.clock)
}

// clone copies a ledger with its memory, as a snapshot of a virtual machine does.
func (l *ledger) clone() *ledger {
	c := newLedger(&MemoryStore{}, l.state.clone(), l.rand)
	c.now = l.now
	c.isInbox = l.isInbox
	c.positions = maps.Clone(l.positions)
	c.turnBegins = l.turnBegins
	c.stretch = l.stretch
	c.stretchEnds = l.stretchEnds
	return c
}

// zeroReader is the generator of a guest that draws the same bytes after each restore.
type zeroReader struct{}

func (zeroReader) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// sendAll returns the counters of messages that differ from all with another name. It leaves the clock as it was.
func (f *fleet) sendAll(l *ledger, name string, messages int, interval time.Duration) []uint64 {
	start := f.clock
	var counters []uint64
	for i := range messages {
		f.pass(max(interval, l.untilCounter(firstPeer)))
		n, err := l.nextSend(firstPeer, fmt.Append(nil, name, " ", i))
		if err != nil {
			f.t.Fatal(err)
		}
		counters = append(counters, n)
	}
	f.clock = start
	return counters
}

// countNear returns how many pairs of a counter from each sorted list are less than window/2 apart. Divided by window,
// that estimates the number of equal counters from far fewer messages.
func countNear(a, b []uint64, window uint64) (pairs int) {
	for _, n := range a {
		from, _ := slices.BinarySearch(b, n-window/2)
		to, _ := slices.BinarySearch(b, n+window/2)
		pairs += to - from
	}
	return pairs
}

// The copies have the same clock and the same random bytes. Only their messages differ. docs/relay/security.md has these
// odds, which -v prints.
func TestCopiesRarelyShareACounter(t *testing.T) {
	const pairs, messages = 100, 200
	snapshot := func(f *fleet) (*ledger, *ledger) {
		l := f.load(NewMemoryStore(manyPeers(1)))
		f.send(l, firstPeer)
		return l, l.clone()
	}
	image := func(slow time.Duration) func(*fleet) (*ledger, *ledger) {
		return func(f *fleet) (*ledger, *ledger) {
			s := manyPeers(1)
			s.Peers[0].SendReserved = counterAt(f.clock.Add(slow))
			l := f.load(NewMemoryStore(s))
			return l, l.clone()
		}
	}
	forAgentAndInbox(t, func(t *testing.T, isInbox bool) {
		for _, c := range []struct {
			name     string
			copies   func(*fleet) (*ledger, *ledger)
			interval time.Duration
			onceIn   float64
		}{
			{"a snapshot, in a burst", snapshot, 0, 500_000},
			{"a snapshot, each second", snapshot, time.Second, 400_000_000},
			{"an image whose clock is 10 s slow, in a burst", image(10 * time.Second), 0, 500_000},
			{"an image whose clock is 20 s slow, in a burst", image(20 * time.Second), 0, 30_000_000},
			{"an image whose clock is a day slow, in a burst", image(24 * time.Hour), 0, 30_000_000},
			{"an image whose clock is a day slow, each second", image(24 * time.Hour), time.Second, 200_000_000},
		} {
			f := newFleet(t, isInbox)
			f.rand = zeroReader{}
			window := uint64(c.onceIn / 8)
			var equal, near int
			for pair := range pairs {
				original, duplicate := c.copies(f)
				a := f.sendAll(original, fmt.Sprint("original ", pair), messages, c.interval)
				b := f.sendAll(duplicate, fmt.Sprint("duplicate ", pair), messages, c.interval)
				equal += 2*messages - len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))))
				near += countNear(a, b, window)
			}
			onceIn := pairs * messages * float64(window) / float64(near)
			t.Logf("%s: once in %.3g messages", c.name, onceIn)
			if equal > 0 || onceIn < c.onceIn {
				t.Errorf("%s: %d counters repeat, and one is expected in %.3g messages, want none, and one in %.3g", c.name, equal, onceIn, c.onceIn)
			}
		}
	})
}

// Each boot of a read-only image sends one message. All of them start from the stored counter.
func TestTheFirstCounterOfAnImageHasAWideSpan(t *testing.T) {
	for slow, want := range map[time.Duration]time.Duration{10 * time.Second: 125 * time.Millisecond, 20 * time.Second: 4 * time.Second} {
		var firsts []uint64
		f := newFleet(t, false)
		boot := f.clock
		for range 200 {
			f.clock = boot
			s := manyPeers(1)
			s.Peers[0].SendReserved = counterAt(boot.Add(slow))
			firsts = append(firsts, f.send(f.load(NewMemoryStore(s)), firstPeer))
		}
		if got := time.Duration(slices.Max(firsts) - slices.Min(firsts)); got < want {
			t.Errorf("with a clock that is %v slow, the first counters spread over %v, want at least %v", slow, got, want)
		}
	}
}

func TestWideSpansEndADayAboveTheLoadedCounter(t *testing.T) {
	f := newFleet(t, false)
	s := manyPeers(1)
	loaded := counterAt(f.clock.Add(time.Hour))
	s.Peers[0].SendReserved = loaded
	l := f.load(NewMemoryStore(s))
	for run, want := range map[uint64]uint64{maxWideRun - 1: wideSpan, maxWideRun: minSpan} {
		l.positions[firstPeer] = sendPosition{last: loaded + run, shared: loaded, drawnAt: f.clock}
		if got := l.spanLocked(firstPeer, f.clock).width; got != want {
			t.Errorf("%v above the loaded counter, a span of a burst has the width %d, want %d", time.Duration(run), got, want)
		}
	}
}

// A device has booted from an old image, or a guest was restored, and then its clock is corrected.
func TestCountersFollowAClockThatSteps(t *testing.T) {
	forAgentAndInbox(t, func(t *testing.T, isInbox bool) {
		f := newFleet(t, isInbox)
		l := f.load(NewMemoryStore(manyPeers(1)))
		for _, step := range []time.Duration{0, 5 * time.Second, time.Hour, 0, 100 * time.Millisecond} {
			f.pass(step)
			if lead := f.leadOf(f.send(l, firstPeer)); lead < -maxCounterLag || lead > minSpan {
				t.Errorf("after a step of %v the counter is %v ahead of the clock, want between -1s and 1ms", step, lead)
			}
		}
	})
}

// A time after the year 2157 has no monotonic reading, like those of the fleet's clock. A sender sleeps while it holds
// writeSlot, so it must not wait until the corrected clock has reached such a time.
func TestACorrectedClockDoesNotProlongThePauseAfterLoading(t *testing.T) {
	forAgentAndInbox(t, func(t *testing.T, isInbox bool) {
		f := newFleet(t, isInbox)
		today := f.clock
		f.clock = today.AddDate(140, 0, 0)
		l := f.load(NewMemoryStore(manyPeers(1)))
		l.connected()
		f.clock = today
		if got := l.untilCounter(firstPeer); got != 0 {
			t.Errorf("untilCounter after the correction = %v, want 0", got)
		}
	})
}

// The counters of a device that never learns the time must stay below those that it will have once it does.
func TestCountersAheadOfTheClockDoNotGainOnIt(t *testing.T) {
	for _, slow := range []time.Duration{10 * time.Second, 30 * time.Second, 24 * time.Hour} {
		f := newFleet(t, false)
		s := manyPeers(1)
		s.Peers[0].SendReserved = counterAt(f.clock.Add(slow))
		l := f.load(NewMemoryStore(s))
		for i := range 1000 {
			if lead := f.leadOf(f.send(l, firstPeer)); lead > slow+maxSpan {
				t.Fatalf("message %d is %v ahead of a clock that is %v slow, want at most 4 s more", i+1, lead, slow)
			}
			f.pass(100 * time.Millisecond)
		}
	}
}

// A program that starts for each burst, or crashes at each start, must not drive its counters away from the clock.
func TestQuickRestartsStayNearTheClock(t *testing.T) {
	for _, c := range []struct {
		name     string
		lead     time.Duration
		messages int
		pause    time.Duration
	}{
		{"bursts", 0, 100, 100 * time.Millisecond},
		{"without a pause", 0, 1, 0},
		{"after a busy run", maxReservation, 1, 200 * time.Millisecond},
	} {
		f := newFleet(t, false)
		s := manyPeers(1)
		s.Peers[0].SendReserved = counterAt(f.clock.Add(c.lead))
		store := NewMemoryStore(s)
		var last uint64
		for range 500 {
			l := f.load(store)
			for range c.messages {
				last = f.send(l, firstPeer)
			}
			f.pass(c.pause)
		}
		if lead := f.leadOf(last); lead > time.Second {
			t.Errorf("%s: the counters are %v ahead of the clock, want at most 1s", c.name, lead)
		}
	}
}

func TestLastNightsCopyIsHeardAfterABusyHour(t *testing.T) {
	for _, interval := range []time.Duration{100 * time.Millisecond, time.Second, 15 * time.Second} {
		f := newFleet(t, false)
		store := NewMemoryStore(manyPeers(1))
		l := f.load(store)
		f.send(l, firstPeer)
		lastNight := l.view()
		f.pass(12 * time.Hour)
		for range time.Hour / interval {
			f.pass(interval)
			f.send(l, firstPeer)
		}
		// The restart comes right after a save, when the reservation is furthest ahead.
		for saves := store.Saves(); store.Saves() == saves; {
			f.pass(interval)
			f.send(l, firstPeer)
		}
		seen := f.send(f.load(store), firstPeer)
		f.pass(15 * time.Second)
		if got := f.send(f.load(NewMemoryStore(lastNight)), firstPeer); got <= seen {
			t.Errorf("after a message every %v, the copy's counter is %v too low", interval, time.Duration(seen-got))
		}
	}
}

// The phone has heard from an earlier boot of the same image, and so drops what is sent before the clock is corrected.
func TestAnOldImageIsHeardOnceItsClockIsCorrected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		device, phone := r.pair(t, nil, nil)
		key := phone.Identity().PublicKey()
		mustDo(t, device.Send(t.Context(), key, note(t, "in the factory"), false))
		image := device.ledger.view()
		time.Sleep(48 * time.Hour)
		mustDo(t, device.Send(t.Context(), key, note(t, "first boot"), false))
		device.stop()
		time.Sleep(time.Minute)
		phone.rest()

		rec := newRecorder(t)
		booted, err := NewAgent(AgentConfig{Store: NewMemoryStore(image), OnEvent: ToChannel(rec.events), Dial: r.dial, URL: r.url})
		mustDo(t, err)
		clock := slowClockOf(booted.member, 47*time.Hour)
		rec.start(booted.Run)
		next[Connected](t, rec)
		mustDo(t, booted.Send(t.Context(), key, note(t, "too early"), false))
		clock.correct()
		for range 10 {
			mustDo(t, booted.Send(t.Context(), key, note(t, "reading"), false))
		}
		if events := phone.rest(); len(ofType[Message](events)) != 10 || len(ofType[Dropped](events)) != 1 {
			t.Errorf("the phone has got %v, want one drop and ten messages", events)
		}
	})
}

// Jobs share an exported state, and each displaces the one before it, which has just sent a burst.
func TestAJobContinuesAboveTheBurstOfTheLastOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		first := r.inbox(t, &MemoryStore{})
		phone := r.phone(t, first)
		secret := first.agent.ledger.view()
		first.stop()
		const jobs, burst = 5, 200
		for range jobs {
			job := r.inbox(t, NewMemoryStore(secret))
			for range burst {
				mustDo(t, job.agent.Send(t.Context(), phone.Identity().PublicKey(), note(t, "line"), false))
			}
			synctest.Wait()
		}
		if got := ofType[Dropped](phone.rest()); len(got) > 0 {
			t.Errorf("the phone has dropped %d of %d messages, the first with %v", len(got), jobs*burst, got[0].Err)
		}
	})
}
