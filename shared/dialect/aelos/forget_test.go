package aelos

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// A boat remembers the tags (ids) of its viewers across reconnects, so it must be told to forget every
// viewer that has left.

// A viewer leaves while the boat is offline. The boat is told so when it reconnects, even though no
// peer was connected in between.
func TestBoatLearnsWhichViewersLeftMeanwhile(t *testing.T) {
	for _, alone := range []bool{true, false} {
		t.Run(fmt.Sprint(alone), func(t *testing.T) {
			runScenario(t, func(w *world) {
				boat := w.boat(2)
				v := w.viewer(2)
				tag := w.tagOf(v)
				boat.hangUp()
				v.hangUp()
				time.Sleep(time.Hour)
				if alone {
					w.boat(2).want(welcome2, viewers(0, nil, []string{tag}))
					return
				}
				other := w.viewer(2)
				w.boat(2).want(welcome2, viewers(1, []string{w.tagOf(other)}, []string{tag}))
			})
		})
	}
}

// A frame that was posted to a lost connection may never have arrived: the next connection
// gets it too.
func TestDetachIntoALostConnection(t *testing.T) {
	for name, change := range map[string]func(*worldOptions){"one process": func(*worldOptions) {}, "functions": functions} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				old := w.boat(2)
				v := w.viewer(2)
				gone := w.tagOf(v)
				old.want(welcome2, nobody, viewers(1, []string{gone}, nil))
				old.mu.Lock()
				old.mute = true
				old.mu.Unlock()
				v.hangUp()
				unheard := w.viewer(2)
				unheard.hangUp()
				other := w.viewer(2)
				fresh := w.boat(2)
				got := fresh.got()
				if len(got) != 2 || got[0] != welcome2 {
					t.Fatalf("the boat received %q, want welcome and one more frame", got)
				}
				seen := replayFrames(t, append([]string{welcome2, viewers(1, []string{gone}, nil)}, got...), false)
				if !slices.Equal(seen.tags, []string{w.tagOf(other)}) || seen.count != 1 {
					t.Errorf("the boat's view is %+v, want only the connected viewer", seen)
				}
				// A connection is told to forget a tag only once.
				other.hangUp()
				fresh.want(viewers(0, nil, []string{seen.tags[0]}))
			}, change)
		})
	}
}

// The sweeper checks a boat that reconnects to a roster of retained tags just as it checks a new boat.
func TestReturnedBoatIsSwept(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		w.viewer(2).hangUp()
		boat.hangUp()
		sweep := func() {
			time.Sleep(11 * time.Minute)
			if err := w.nodes[1].core.Sweep(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		sweep()
		sweep()
		v := w.viewer(2)
		v.got()
		w.boat(2).end(gateway.CloseAbnormal) // not reported
		sweep()
		v.want(online, offline)
	}, functions)
}

// The tags that are retained for a boat are bounded in number and time, and are not assigned to new viewers.
func TestWhatIsKeptForABoat(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		for range maxForgotten + 20 {
			w.viewer(2).hangUp()
		}
		boat.hangUp()
		r := w.roster("org", "boat")
		if r.version == "" || !r.empty() || len(r.Forgotten) != maxForgotten {
			t.Fatalf("the roster retains %d tags, want %d in a stored roster without connections", len(r.Forgotten), maxForgotten)
		}
		for _, f := range r.Forgotten {
			if r.tagAvailable(f.Tag) {
				t.Errorf("tagAvailable(%v) = true for a retained tag, want false", f.Tag)
			}
		}
		time.Sleep(forgetAfter / 2)
		boat = w.boat(2)
		seen := boat.got()
		v := w.viewer(2)
		last := w.tagOf(v)
		v.hangUp()
		boat.hangUp()
		time.Sleep(forgetAfter/2 + time.Minute)
		for range 20 {
			time.Sleep(time.Minute)
			if err := w.nodes[0].core.Sweep(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		if len(seen) != 2 {
			t.Errorf("the boat received %q, want 2 frames", seen)
		}
		boat = w.boat(2)
		boat.want(welcome2, viewers(0, nil, []string{last}))
		boat.hangUp()
		time.Sleep(forgetAfter)
		if r := w.roster("org", "boat"); r.version != "" {
			t.Errorf("roster is %+v, want it deleted", r)
		}
	})
}
