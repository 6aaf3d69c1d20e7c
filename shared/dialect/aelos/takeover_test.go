package aelos

import (
	"context"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// A boat leaves and is back before anybody has told the viewers.
func TestBoatIsBackBeforeItWasMissed(t *testing.T) {
	story(t, func(w *world) {
		boat, v := w.boat(2), w.viewer(2)
		v.want(welcome2, online)
		leaves := func(r *roster) bool { return r.remove(boat.id) } // the handler dies then
		if _, _, err := w.nodes[0].d.rosters.change(context.Background(), groupOf("org", "boat"), leaves); err != nil {
			t.Fatal(err)
		}
		w.boat(2)
		v.want(offline, online)
	})
}

// A handler tells a viewer that the boat is there, and the boat takes over meanwhile: what
// the viewer hears is about the older connection, so it hears more.
func TestTakeoverWhileViewersAreTold(t *testing.T) {
	for name, lost := range map[string]bool{"told": false, "answer lost": true} {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				v := w.viewer(2)
				v.want(welcome2, offline)
				v.slowOnce(online, time.Second, lost)
				go w.boat(2)
				time.Sleep(500 * time.Millisecond)
				w.boat(2, 1)
				time.Sleep(time.Minute)
				v.want(online, offline, online)
			}, functions)
		})
	}
}

// The second of the two posts fails: both come again.
func TestTakeoverThatIsHalfTold(t *testing.T) {
	story(t, func(w *world) {
		w.boat(2)
		v := w.viewer(2)
		v.want(welcome2, online)
		n := 0
		v.mu.Lock()
		v.posted = func(gateway.Message) {
			n++
			v.mu.Lock()
			defer v.mu.Unlock()
			if v.broken = nil; n == 2 {
				v.broken = errDied
			}
		}
		v.mu.Unlock()
		w.boat(2)
		time.Sleep(time.Minute)
		v.want(offline, offline, online)
	}, functions)
}
