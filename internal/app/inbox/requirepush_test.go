package inbox_test

import (
	"errors"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
)

// The relay's jobs run a minute late. Until then a sleeping phone has no failure, and a frozen page seems online.
func TestRequirePushWaitsForALatePush(t *testing.T) {
	for _, tracks := range []bool{true, false} {
		for _, state := range []page{closed, frozen} {
			for timeout, want := range map[time.Duration]error{30 * time.Second: inbox.ErrCannotRing, 3 * time.Minute: nil} {
				w, d := lockedPhone(t)
				w.reconnectTo(tracks)
				w.open(d)
				w.setPage(d, state)
				w.jobDelay = time.Minute
				c := w.notify(10, timeout, inbox.Options{RequirePush: true})
				w.run(5 * time.Minute)
				if !errors.Is(c.Err, want) || (want == nil && c.ended.Before(c.rung[d])) {
					t.Errorf("tracking %v, page %v, timeout %v: Notify = %v after %v, want %v, and no success before the push",
						tracks, state, timeout, c.Err, c.ended.Sub(c.began), want)
				}
			}
		}
	}
}

func TestRequirePushSurvivesAReportThatIsLostWithTheConnection(t *testing.T) {
	for _, tracks := range []bool{true, false} {
		w, d := lockedPhone(t)
		w.reconnectTo(tracks)
		w.jobDelay = 2 * time.Second
		c := w.notify(10, time.Minute, inbox.Options{RequirePush: true})
		w.run(time.Second)
		w.outage(5 * time.Second)
		w.run(time.Minute)
		if c.Err != nil || c.rung[d].IsZero() {
			t.Errorf("tracking %v: Notify = %v, rung at %v; want a success that has rung", tracks, c.Err, c.rung[d])
		}
	}
}

func TestRequirePushAcceptsASkaldAppThatReadsAndLeaves(t *testing.T) {
	for _, tracks := range []bool{true, false} {
		w, _, plain := scenario(t)
		w.reconnectTo(tracks)
		c := w.notify(10, time.Minute, inbox.Options{RequirePush: true, Phones: []inbox.Key{plain.key}})
		w.run(time.Second)
		w.setPage(plain, closed)
		w.run(20 * time.Second)
		if !c.Done || c.Err != nil {
			t.Errorf("tracking %v: done %v with %v, want a success", tracks, c.Done, c.Err)
		}
	}
}

// reconnectTo replaces the relay by one that tracks messages, or by an older one.
func (w *world) reconnectTo(tracks bool) {
	w.tracks = tracks
	w.outage(0)
	w.run(time.Minute)
}
