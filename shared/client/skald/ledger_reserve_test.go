package skald

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// Each save wears out a device's flash memory. docs/app/state.md has these figures, which -v prints.
func TestSavesInAnHour(t *testing.T) {
	for _, c := range []struct {
		interval     time.Duration
		first, later int
	}{
		{100 * time.Millisecond, 400, 370},
		{time.Second, 360, 340},
		{5 * time.Second, 320, 300},
		{time.Minute, 60, 60},
	} {
		store := NewMemoryStore(manyPeers(2))
		f := newFleet(t, false)
		l := f.load(store)
		for hour, want := range []int{c.first, c.later} {
			before := store.Saves()
			for range time.Hour / c.interval {
				f.sendToEach(l)
				f.pass(c.interval)
			}
			got := store.Saves() - before
			t.Logf("a message every %v, hour %d: %d saves", c.interval, hour+1, got)
			if got > want {
				t.Errorf("hour %d with a message every %v took %d saves, want at most %d", hour+1, c.interval, got, want)
			}
		}
		f.pass(time.Minute)
		f.sendToEach(l)
		if got, limit := f.leadOf(l.view().Peers[0].SendReserved), minStretch+spareCounters; got > limit {
			t.Errorf("after a pause the reservation is %v ahead of the clock, want at most %v", got, limit)
		}
	}
}

// A save to a memory card takes longer than the shortest stretch.
func TestASlowSaveCausesNoFurtherOnes(t *testing.T) {
	forAgentAndInbox(t, func(t *testing.T, isInbox bool) {
		f := newFleet(t, isInbox)
		store := &failingStore{}
		_ = store.Save(manyPeers(100))
		store.saved = func(State) { f.pass(100 * time.Millisecond) }
		l := f.load(store)
		for range 3 {
			before := store.Saves()
			mustDo(t, l.prepare())
			f.sendToEach(l)
			if got := store.Saves() - before; got != 1 {
				t.Errorf("a message to each of 100 phones took %d saves, want 1", got)
			}
			f.pass(time.Minute)
		}
	})
}

// With failing saves, crashes and clocks that are set back, no counter of an agent exceeds the stored one. So its counters
// rise for as long as nobody restores a copy.
func TestAnAgentNeverSendsAboveItsStoredCounters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		store := &unsureStore{}
		_ = store.Save(manyPeers(2))
		f := newFleet(t, false)
		l := f.load(store)
		last := map[PublicKey]uint64{}
		someTime := rapid.SampledFrom([]time.Duration{time.Millisecond, 50 * time.Millisecond, time.Second, 9 * time.Second, time.Hour})
		t.Repeat(map[string]func(*rapid.T){
			"send": func(t *rapid.T) {
				key := numberedPeer(rapid.IntRange(0, 1).Draw(t, "peer")).Key
				interval := someTime.Draw(t, "interval")
				for range rapid.IntRange(1, 150).Draw(t, "messages") {
					n := f.send(l, key)
					if n == 0 {
						return
					}
					if stored, _ := store.Load(); n <= last[key] || n > stored.peer(key).SendReserved {
						t.Fatalf("counter %d after %d, want a higher one, and at most the stored %d", n, last[key], stored.peer(key).SendReserved)
					}
					last[key] = n
					f.pass(interval)
				}
			},
			"the disk fails or recovers": func(t *rapid.T) {
				store.err = rapid.SampledFrom([]error{nil, errDisk}).Draw(t, "early")
				store.lateErr = rapid.SampledFrom([]error{nil, errDisk}).Draw(t, "late")
			},
			"crash":                 func(*rapid.T) { l = f.load(store) },
			"reconnect":             func(*rapid.T) { l.connected() },
			"time passes":           func(t *rapid.T) { f.pass(someTime.Draw(t, "time")) },
			"the clock is set back": func(t *rapid.T) { f.pass(-someTime.Draw(t, "time")) },
		})
	})
}

// The disk fills at any point of a reservation, and the device has something to say a month and a reconnect later.
func TestSpareCountersLastFor64Messages(t *testing.T) {
	for earlier := 1; earlier < 100; earlier++ {
		store := &failingStore{}
		_ = store.Save(manyPeers(1))
		f := newFleet(t, false)
		l := f.load(store)
		for range earlier {
			f.send(l, firstPeer)
			f.pass(time.Duration(earlier%3) * time.Second)
		}
		store.err = errDisk
		f.pass(30 * 24 * time.Hour)
		l.connected()
		sent := 0
		for sent < 1000 && f.send(l, firstPeer) != 0 {
			sent++
		}
		if sent < 64 || sent > 200 {
			t.Errorf("after %d messages, %d more got a counter with a full disk, want 64 to 200", earlier, sent)
		}
	}
}

func TestADeviceWithAFullDiskSendsItsAlertAndThenFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		store := &failingStore{}
		device, phone := r.pair(t, func(c *AgentConfig) { c.Store = store }, nil)
		send := func(text string) error {
			return device.Send(t.Context(), phone.Identity().PublicKey(), note(t, text), false)
		}
		mustDo(t, send("reading"))
		next[Message](t, phone.recorder)
		time.Sleep(time.Hour)
		device.rest()
		store.err = errDisk

		mustDo(t, send("the disk is full"))
		if got := textOf(next[Message](t, phone.recorder).Payload); got != "the disk is full" {
			t.Errorf("the phone has got %q, want the alert", got)
		}
		if faults := ofType[Fault](device.rest()); len(faults) != 1 || !errors.Is(faults[0].Err, errDisk) {
			t.Errorf("the device has got the faults %v, want one with errDisk", faults)
		}
		var err error
		for i := 0; err == nil && i < 200; i++ {
			err = send("reading")
		}
		if !errors.Is(err, errDisk) {
			t.Errorf("Send after the spare counters = %v, want errDisk", err)
		}

		store.err = nil
		phone.rest()
		mustDo(t, send("there is room again"))
		if got := textOf(next[Message](t, phone.recorder).Payload); got != "there is room again" {
			t.Errorf("the phone has got %q, want the last message", got)
		}
	})
}
