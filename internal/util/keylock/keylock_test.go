package keylock

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Only the random source decides which names share a lock, so that the same source makes
// the same schedule; another source decides differently.
func TestLocksFollowTheRandomSource(t *testing.T) {
	with := func(seed byte) *Set { return New(64, bytes.NewReader(bytes.Repeat([]byte{seed}, 8))) }
	a := with(1)
	again := with(1)
	b := with(2)
	differ := 0
	for _, name := range []string{"", "x", "xy", "a longer name", "m/0123456789abcdef"} {
		if a.hash("group", name) != again.hash("group", name) {
			t.Errorf("%q has different hashes with the same seed", name)
		}
		if a.hash("group", name) != b.hash("group", name) {
			differ++
		}
		if a.hash("group", name) == a.hash("grou", "p"+name) {
			t.Errorf("%q has the same hash when a letter moves from the group to the name", name)
		}
	}
	if differ == 0 {
		t.Error("two seeds give the same hashes")
	}
}

// A lock has one holder at a time and is granted in FIFO order. It is not lost when a waiter is
// cancelled, even at the moment when it is granted to that waiter.
func TestWhoWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := New(1, bytes.NewReader(make([]byte, 8)))
		first, err := locks.Lock(t.Context(), "a", "")
		if err != nil {
			t.Fatal(err)
		}
		var order []int
		var all sync.WaitGroup
		for i := range 4 {
			ctx := t.Context()
			if i == 1 {
				short, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				ctx = short
			}
			all.Go(func() {
				held, err := locks.Lock(ctx, "b", "")
				if (err != nil) != (i == 1) {
					t.Errorf("Lock by waiter %d = %v, want an error for waiter 1 only", i, err)
				}
				if err == nil {
					order = append(order, i)
					time.Sleep(time.Second)
					held.Unlock()
				}
			})
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		first.Unlock()
		all.Wait()
		if !slices.Equal(order, []int{0, 2, 3}) {
			t.Errorf("the lock went to %v, want [0 2 3]", order)
		}
	})
}

// Cancelling a waiter just as the lock is released to it must not leak the lock. If it does, the last Lock hangs.
func TestGivingUpAsTheTurnComes(t *testing.T) {
	locks := New(1, bytes.NewReader(make([]byte, 8)))
	for range 2000 {
		first, err := locks.Lock(t.Context(), "a", "")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() {
			if held, err := locks.Lock(ctx, "a", ""); err == nil {
				held.Unlock()
			}
		})
		all.Go(cancel)
		all.Go(first.Unlock)
		all.Wait()
		again, err := locks.Lock(t.Context(), "a", "")
		if err != nil {
			t.Fatal(err)
		}
		again.Unlock()
	}
}

// Locks that share a shard do not wait for each other. If one does, synctest reports a deadlock.
func TestManyLocksAreHeldAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := New(1<<30, bytes.NewReader(make([]byte, 8)))
		var all []Held
		for i := range 4 * maxShards {
			held, err := locks.Lock(t.Context(), "group", strconv.Itoa(i))
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, held)
		}
		for i := 0; i < len(all); i += 2 {
			all[i].Unlock()
		}
		for i := range all {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := locks.Lock(ctx, "group", strconv.Itoa(i))
			cancel()
			if free := i%2 == 0; free != (err == nil) {
				t.Fatalf("Lock(%d) = %v, want an error for odd numbers only", i, err)
			}
		}
	})
}

func BenchmarkLock(b *testing.B) {
	locks := New(4096, bytes.NewReader(make([]byte, 8)))
	b.ReportAllocs()
	for b.Loop() {
		held, err := locks.Lock(b.Context(), "group", "member")
		if err != nil {
			b.Fatal(err)
		}
		held.Unlock()
	}
}
