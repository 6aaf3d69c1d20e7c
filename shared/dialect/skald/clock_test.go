package skald

import (
	"crypto/rand"
	"testing"
	"time"

	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// A pairing window that ends later than the maximum TTL allows was opened before the clock was set
// back. It is over, and does not stay open until the clock has caught up.
func TestPairingWindowWhenTheClockIsSetBack(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	r := relay.New(relay.Options{Now: func() time.Time { return now }, Random: rand.Reader})
	d := New(r, Options{Limits: DefaultLimits()})
	end := now.Add(d.lim().PairingTTLMax)
	window := table.Item{Attrs: table.Attrs{windowEnd: table.Number(end.UnixMilli())}}
	for set, open := range map[time.Duration]bool{
		0: true, -time.Millisecond: false, -time.Hour: false,
		time.Minute: true, d.lim().PairingTTLMax - time.Millisecond: true, d.lim().PairingTTLMax: false, 30 * 24 * time.Hour: false,
	} {
		now = end.Add(-d.lim().PairingTTLMax + set)
		if got := d.pairer.windowOpen(window); got != open {
			t.Errorf("windowOpen: set by %v: open %t; want %t", set, got, open)
		}
	}
}
