package inbox

import (
	"testing"
	"time"
)

// acceptAll plays a relay that stores each message at once. It returns the notifications that it has got.
func acceptAll(m *Machine, now time.Time) (notes []sentNote) {
	for sent := m.Step(now).Send; len(sent) > 0; sent = m.Step(now).Send {
		for _, msg := range sent {
			switch msg.Kind {
			case kindNotification:
				notes = append(notes, msg.Body.(sentNote))
			case kindBatch:
				notes = append(notes, msg.Body.(batch).Notes...)
			}
			m.Stored(now, msg, Result{})
		}
	}
	return notes
}

// A notification whose caller waits must overtake queued ones, unless they fit into its message or are a few urgent
// ones. wantAhead is how many queued notifications are sent before it or with it.
func TestACallerGoesBeforeABacklog(t *testing.T) {
	for name, tt := range map[string]struct {
		queued           Notification
		count, wantAhead int
	}{
		"pictures of low priority":    {Notification{Picture: testPicture(), Priority: PriorityLow}, 100, 0},
		"a few pictures":              {Notification{Picture: testPicture()}, 5, 0},
		"pictures of high priority":   {Notification{Picture: testPicture(), Priority: PriorityHigh}, 20, 0},
		"a few of high priority":      {Notification{Picture: testPicture(), Priority: PriorityHigh}, 2, 2},
		"texts that share its batch":  {Notification{Body: "routine"}, 50, 50},
		"texts that fill two batches": {Notification{Body: "routine"}, 300, 0},
	} {
		now := time.Unix(1_800_000_000, 0)
		m := machineWithPictures(now, "run")
		for range tt.count {
			m.Notify(now, time.Time{}, tt.queued, Options{Queue: true})
		}
		m.Connected(now, Link{})
		c, _ := m.Notify(now, now.Add(2*time.Minute), Notification{Body: "The cellar is wet"}, Options{})
		ahead := len(acceptAll(m, now)) - 1
		if !c.Done || c.Err != nil || ahead != tt.wantAhead {
			t.Errorf("Notify behind %s: done %v with error %v after %d others, want success after %d", name, c.Done, c.Err, ahead, tt.wantAhead)
		}
	}
}

func TestFlushSendsWhatIsHeldForABatch(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	m := machineWithPictures(now, "run")
	m.Connected(now, Link{})
	for range 3 {
		m.Notify(now, time.Time{}, Notification{Body: "degraded"}, Options{Queue: true})
		acceptAll(m, now)
	}
	m.Flush()
	if got := len(acceptAll(m, now)); got != 2 {
		t.Errorf("Flush sent %d notifications, want the 2 that were held", got)
	}
}
