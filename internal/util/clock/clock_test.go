package clock

import (
	"testing"
	"time"
)

func TestBounded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for _, tt := range []struct{ stored, want time.Duration }{
		{-time.Hour, -time.Hour}, {0, 0}, {time.Minute, time.Minute}, {time.Minute + 1, 0}, {30 * 24 * time.Hour, 0},
	} {
		if got := Bounded(now.Add(tt.stored), now, time.Minute).Sub(now); got != tt.want {
			t.Errorf("Bounded(now + %v) = now + %v, want now + %v", tt.stored, got, tt.want)
		}
	}
	if got := Bounded(time.Time{}, now, 0); !got.IsZero() {
		t.Errorf("Bounded(zero time) = %v, want the zero time", got)
	}
}
