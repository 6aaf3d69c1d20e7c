package aelos

import (
	"context"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/gateway"
)

// A boat leaves and is back before anybody has told the viewers. They must still see it go offline and
// online, so that they repeat their handshakes.
func TestBoatIsBackBeforeItWasMissed(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		v.want(welcome2, online)
		leaves := func(r *roster) bool { return r.remove(boat.id) } // the handler dies then
		if _, _, err := w.nodes[0].d.rosters.change(context.Background(), groupOf("org", "boat"), leaves); err != nil {
			t.Fatal(err)
		}
		w.boat(2)
		v.want(offline, online)
	})
}

// The boat replaces its connection while a handler tells a viewer that it is online. That post is
// about the older connection, so the viewer must also be told of the replacement.
func TestTakeoverWhileViewersAreTold(t *testing.T) {
	for name, lost := range map[string]bool{"told": false, "answer lost": true} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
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

// If the second of the two status posts fails, both are repeated.
func TestTakeoverThatIsHalfTold(t *testing.T) {
	runScenario(t, func(w *world) {
		w.boat(2)
		v := w.viewer(2)
		v.want(welcome2, online)
		n := 0
		v.mu.Lock()
		v.posted = func(gateway.Message) {
			n++
			v.mu.Lock()
			defer v.mu.Unlock()
			v.broken = nil
			if n == 2 {
				v.broken = faulty.ErrDied
			}
		}
		v.mu.Unlock()
		w.boat(2)
		time.Sleep(time.Minute)
		v.want(offline, offline, online)
	}, functions)
}
