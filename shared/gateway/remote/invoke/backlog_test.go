package invoke

import (
	"testing"
	"time"
)

func TestBacklogDatesOnlyEventsBehindASlowFrame(t *testing.T) {
	var b backlog
	for _, frame := range []struct {
		name                string
		read, handled, want int64 // milliseconds
	}{
		{"a quick frame", 0, 50, 0},
		{"a slow frame", 50, 15_000, 50},
		{"the frame behind it", 15_000, 15_050, 50},
		{"the next one", 15_051, 15_100, 50},
		{"a frame after a pause", 16_000, 40_000, 16_000},
		{"a second slow frame", 40_000, 60_000, 16_000},
		{"a third slow frame", 60_000, 80_000, 16_000},
		{"a peer that never pauses", 80_000, 80_050, 80_000},
		{"a steady sender's slow frame", 90_000, 92_000, 90_000},
		{"a frame after a short wait", 92_200, 92_230, 90_000},
		{"a slow frame that restarts the count", 92_240, 94_000, 90_000},
		{"a frame after its first wait", 94_150, 94_250, 90_000},
		{"a frame of the same read", 94_150, 94_350, 90_000},
		{"a frame after its second wait", 94_500, 94_530, 94_500},
	} {
		got := b.arrival(time.UnixMilli(frame.read))
		if got.UnixMilli() != frame.want {
			t.Errorf("%s: arrival(%d) = %d, want %d", frame.name, frame.read, got.UnixMilli(), frame.want)
		}
		b.handled(time.UnixMilli(frame.read), time.UnixMilli(frame.handled))
	}
}
