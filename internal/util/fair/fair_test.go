package fair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// orderRecorder wraps Turns and records the order in which turns are granted.
type orderRecorder struct {
	*Turns[string]
	order []string
	mu    sync.Mutex
}

// ask takes a turn in the background and holds it for a second. The channel then receives the result of Take.
func (o *orderRecorder) ask(ctx context.Context, who string, most int) chan error {
	done := make(chan error, 1)
	go func() {
		err := o.Take(ctx, who, most)
		if err == nil {
			o.mu.Lock()
			o.order = append(o.order, who)
			o.mu.Unlock()
			time.Sleep(time.Second)
			o.Done(who)
		}
		done <- err
	}()
	synctest.Wait() // so that callers queue in the order of the calls
	return done
}

func (o *orderRecorder) wantEmpty(t *testing.T, turns int) {
	t.Helper()
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.free != turns || len(o.keys) != 0 || len(o.next) != 0 {
		t.Errorf("%d of %d turns are free; %d keys are known, %d wait, want all free and no keys", o.free, turns, len(o.keys), len(o.next))
	}
}

// A key that floods delays mostly itself. Another key waits only for the running turns and for one
// turn of each waiting key.
func TestFloodWaitsForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &orderRecorder{Turns: New[string](2)}
		ctx := t.Context()
		for range 20 {
			o.ask(ctx, "flood", 0)
		}
		o.ask(ctx, "a", 0)
		o.ask(ctx, "b", 0)
		o.ask(ctx, "a", 0)
		time.Sleep(time.Minute)
		want := []string{"flood", "flood", "flood", "a", "b", "flood", "a", "flood", "flood"}
		o.wantEmpty(t, 2)
		// Two turns end at the same time, so each pair may come in either order.
		got := slices.Clone(o.order[:9])
		for i := 2; i+1 < len(got); i += 2 {
			slices.Sort(got[i : i+2])
			slices.Sort(want[i : i+2])
		}
		if !slices.Equal(got, want) {
			t.Errorf("the turns were %v, want %v", got, want)
		}
		if len(o.order) != 23 {
			t.Errorf("%d turns were given, want 23", len(o.order))
		}
	})
}

// With a hundred flooding keys, a new key waits for only one turn of each.
func TestManyFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &orderRecorder{Turns: New[string](1)}
		for i := range 100 {
			for range 5 {
				o.ask(t.Context(), fmt.Sprint("flood", i), 0)
			}
		}
		home := o.ask(t.Context(), "home", 0)
		began := time.Now()
		<-home
		if took := time.Since(began); took > 102*time.Second {
			t.Errorf("a turn came after %v, with 100 others, want at most 102s", took)
		}
		time.Sleep(time.Hour)
		o.wantEmpty(t, 1)
	})
}

func TestBoundIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &orderRecorder{Turns: New[string](2)}
		const most = 5
		var all []chan error
		for range most {
			all = append(all, o.ask(t.Context(), "flood", most))
		}
		for range 3 {
			if err := <-o.ask(t.Context(), "flood", most); !errors.Is(err, ErrFull) {
				t.Errorf("Take beyond the limit of %d = %v, want ErrFull", most, err)
			}
		}
		other := o.ask(t.Context(), "other", most)
		time.Sleep(time.Second) // two turns end
		synctest.Wait()
		all = append(all, o.ask(t.Context(), "flood", most), o.ask(t.Context(), "flood", most))
		if err := <-o.ask(t.Context(), "flood", most); !errors.Is(err, ErrFull) {
			t.Errorf("Take beyond the limit of %d, after two turns ended = %v, want ErrFull", most, err)
		}
		for _, done := range append(all, other) {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		o.wantEmpty(t, 2)
	})
}

// A cancelled caller leaves no state behind, even if its turn is granted at the same moment.
func TestGivingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &orderRecorder{Turns: New[string](1)}
		o.ask(t.Context(), "first", 0)
		var all []chan error
		for i := range 6 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*500*time.Millisecond)
			defer cancel()
			all = append(all, o.ask(ctx, fmt.Sprint("other", i%2), 0))
		}
		gaveUp := 0
		for _, done := range all {
			if <-done != nil {
				gaveUp++
			}
		}
		if gaveUp == 0 || gaveUp == len(all) {
			t.Errorf("%d of %d callers timed out, want some but not all", gaveUp, len(all))
		}
		time.Sleep(time.Minute)
		o.wantEmpty(t, 1)
	})
}

func TestTurnsOfManyAtOnce(t *testing.T) {
	turns := New[int](3)
	var mu sync.Mutex
	var all sync.WaitGroup
	most, now := 0, 0
	for i := range 32 {
		all.Go(func() {
			for j := range 500 {
				ctx, cancel := context.WithCancel(t.Context())
				if j%7 == 0 {
					cancel() // gives up at once if it has to wait
				}
				if turns.Take(ctx, i%5, 4) == nil {
					mu.Lock()
					now++
					most = max(most, now)
					mu.Unlock()
					mu.Lock()
					now--
					mu.Unlock()
					turns.Done(i % 5)
				}
				cancel()
			}
		})
	}
	all.Wait()
	if most > 3 || turns.free != 3 || len(turns.keys) != 0 {
		t.Errorf("%d concurrent turns, then %d free and %d keys known, want at most 3, then 3 and 0", most, turns.free, len(turns.keys))
	}
}

func BenchmarkTake(b *testing.B) {
	turns := New[string](1)
	b.ReportAllocs()
	for b.Loop() {
		if turns.Take(b.Context(), "192.0.2.1", 16) != nil {
			b.Fatal("Take failed")
		}
		turns.Done("192.0.2.1")
	}
}
