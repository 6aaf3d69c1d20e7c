package inbox

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"
)

// Snapshots share their notifications. Each change must still reach the disk, and must leave alone an earlier snapshot,
// which may be being written.
func TestEveryChangeOfAQueuedNotificationIsSaved(t *testing.T) {
	now := time.Unix(1_800_000_000, 0).UTC()
	for name, change := range map[string]func(*Machine, *Call){
		"it gets a number":       func(m *Machine, c *Call) { m.assignNumber(c.targets[0]) },
		"the relay stores it":    func(_ *Machine, c *Call) { c.targets[0].result = &Result{} },
		"its preview is due":     func(_ *Machine, c *Call) { c.targets[1].result = nil },
		"a phone is removed":     func(m *Machine, _ *Call) { m.SetPhones([]Key{{1}}) },
		"its picture is dropped": func(_ *Machine, c *Call) { c.note.Notification = c.note.WithoutPicture() },
		"it is opened":           func(_ *Machine, c *Call) { c.note.opened = true },
		"its repeats end":        func(m *Machine, _ *Call) { m.EndRepeats("job") },
		"the clock is set":       func(_ *Machine, c *Call) { c.began = c.began.Add(-time.Hour) },
		"a phone is replaced": func(m *Machine, c *Call) {
			m.SetPhones([]Key{{1}, {3}})
			c.targets[1].result = &Result{}
		},
	} {
		m := NewMachine(Config{RunID: "run"}, now)
		m.SetPhones([]Key{{1}, {2}})
		c, err := m.Notify(now, time.Time{}, Notification{Picture: testPicture()}, Options{Queue: true, Repeat: time.Minute, RepeatGroup: "job"})
		if err != nil {
			t.Fatal(err)
		}
		c.targets[1].result = &Result{}
		earlier := m.Snapshot(now)
		written := encode(earlier.Queued)

		change(m, c)
		appended, _ := earlier.ChangeTo(m.Snapshot(now))
		got := encode(earlier.Apply(appended).Queued)
		c.note.last = lastSaved{}
		if want := encode(m.Snapshot(now).Queued); !bytes.Equal(got, want) || bytes.Equal(got, written) {
			t.Errorf("after %s, the disk ends with %s, want a change to %s", name, got[len(got)-300:], want[len(want)-300:])
		}
		if !bytes.Equal(encode(earlier.Queued), written) {
			t.Errorf("after %s, the earlier snapshot has changed", name)
		}
	}
}

func TestASaveAllocatesNothingForANotificationThatWaits(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	allocations := func(waiting int) float64 {
		m := NewMachine(Config{RunID: "run"}, now)
		m.SetPhones([]Key{{1}, {2}, {3}})
		queue := func() {
			if _, err := m.Notify(now, time.Time{}, Notification{Body: "text"}, Options{Queue: true, Phones: []Key{{1}, {2}}}); err != nil {
				t.Fatal(err)
			}
		}
		for range waiting {
			queue()
		}
		disk := m.Snapshot(now)
		return testing.AllocsPerRun(10, func() {
			queue()
			m.Step(now)
			next := m.Snapshot(now)
			disk.ChangeTo(next)
			disk = next
		})
	}
	if empty, full := allocations(0), allocations(MaxQueued-20); full > 1.5*empty {
		t.Errorf("a notification takes %.0f allocations in a nearly full outbox and %.0f in an empty one, want at most 1.5 times as many", full, empty)
	}
}

func TestANullInADamagedOutboxIsDropped(t *testing.T) {
	var s Snapshot
	if err := json.Unmarshal([]byte(`{"queued":[null,{"id":"a","notification":{"body":"text"}}]}`), &s); err != nil {
		t.Fatal(err)
	}
	if got := (Snapshot{}).Apply(Change{Snapshot: s}).Salvaged("new").Queued; len(got) != 1 || got[0].ID != "a" {
		t.Errorf("Salvaged keeps %s, want the notification a", encode(got))
	}
}
