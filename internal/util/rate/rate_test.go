package rate

import (
	"testing"
	"time"
)

func TestWindow(t *testing.T) {
	start := time.Date(2026, 1, 2, 3, 4, 5, 999_999_999, time.UTC)
	type event struct {
		at    time.Duration
		limit int64
		want  bool
	}
	for _, c := range []struct {
		name   string
		events []event
	}{
		{"the limit and no more", []event{{0, 2, true}, {0, 2, true}, {0, 2, false}, {time.Second, 2, false}}},
		{"the window begins with its first event", []event{
			{40 * time.Second, 1, true}, {99 * time.Second, 1, false}, {100 * time.Second, 1, true}, {159 * time.Second, 1, false}, {160 * time.Second, 1, true},
		}},
		{"to the millisecond", []event{{0, 1, true}, {time.Minute - time.Millisecond, 1, false}, {time.Minute, 1, true}}},
		{"what is refused is not counted", []event{{0, 1, true}, {time.Second, 1, false}, {time.Second, 2, true}, {time.Second, 2, false}}},
		{"a lower limit holds at once", []event{{0, 9, true}, {0, 9, true}, {0, 1, false}, {0, 3, true}}},
		{"a clock that is set back starts again", []event{{time.Hour, 1, true}, {time.Hour, 1, false}, {0, 1, true}, {0, 1, false}}},
		{"a limit of none", []event{{0, 0, false}, {time.Hour, 0, false}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w Window
			for i, e := range c.events {
				if got := w.Take(start.Add(e.at), 1, e.limit); got != e.want {
					t.Errorf("event %d: Take at %v = %v, want %v", i, e.at, got, e.want)
				}
				// The window must survive being stored in a table, which keeps only milliseconds.
				w.Start = time.UnixMilli(w.Start.UnixMilli())
			}
		})
	}
}
