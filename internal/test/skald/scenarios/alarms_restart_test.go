package scenarios

import (
	"fmt"
	"testing"
	"time"
)

// An alarm pushes to a phone unless the computer renews it within its delay. The relay looks for due alarms
// once a minute, but must also fire them on time if it is restarted every 40 s.
func TestAlarm_FiresInARelayThatNeverRunsForAMinute(t *testing.T) {
	const delay, life = 10 * time.Minute, 40 * time.Second
	for name, end := range map[string]func(*world){
		"it is stopped": func(w *world) { w.Shutdown(0) },
		"it crashes":    func(w *world) { w.Crash() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				w.Loud = true // the relay warns of a crash
				w.namespaceWithAlarm(delay)
				restartFor := func(d time.Duration) {
					for range d / life {
						end(w)
						w.Open()
						w.Sleep(life)
					}
				}
				restartFor(delay)
				w.wantPushCount(0)
				restartFor(alarmLateness)
				if len(w.Pushes.Take()) == 0 { // each start after a crash pushes again
					w.T.Error("got no push by the alarm's delay plus alarmLateness, want at least one")
				}
			})
		})
	}
}

// The time of an alarm ends while the relay is down. Its computer may need most of a minute to connect again.
func TestAlarm_DoesNotFireRightAfterAStart(t *testing.T) {
	const delay = 10 * time.Minute
	for _, down := range []time.Duration{10 * time.Second, 50 * time.Second, 80 * time.Second, 2 * time.Minute} {
		t.Run(fmt.Sprint(down), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, _ := w.namespaceWithAlarm(delay)
				w.Sleep(delay + time.Minute + time.Second) // the next sweep would fire it
				w.Shutdown(0)
				w.Sleep(down)
				w.Open()
				w.Sleep(55 * time.Second)
				h.agent.connectAcking().setAlarm(newAlarm(1, delay, w.message(10), h.phones[0]), "ok")
				w.Sleep(delay)
				w.wantPushCount(0)
			})
		})
	}
}

// After two minutes of downtime a short delay starts again, because the computer could not renew the alarm
// meanwhile.
func TestAlarm_TwoMinutesOfDowntimeAreAnOutage(t *testing.T) {
	const delay = 10 * time.Minute
	inBubble(t, func(_ *testing.T, w *world) {
		w.namespaceWithAlarm(delay)
		w.Sleep(delay + time.Second)
		w.Shutdown(0)
		w.Sleep(2 * time.Minute)
		w.Open()
		w.wantRingAfter(delay)
	})
}
