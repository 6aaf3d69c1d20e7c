package metrics

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type file struct{ size, used, usable int64 }

func (f *file) Size() (int64, error)       { return f.size, nil }
func (f *file) Room() (used, usable int64) { return f.used, f.usable }

func TestGaugesOfTheDatabase(t *testing.T) {
	m := New(Options{})
	f := &file{size: 100}
	before := scrape(t, m)
	m.Database(f)
	m.Disk(func() (int64, bool) { return 7, true })
	want := map[string]float64{"blindpost_database_size_bytes": 100, "blindpost_disk_free_bytes": 7}
	if got := changed(before, scrape(t, m)); !maps.Equal(got, want) {
		t.Errorf("gauges without a size limit = %v, want %v", got, want)
	}
	f.used = 30
	f.usable = 500
	want["blindpost_database_used_bytes"] = 30
	want["blindpost_database_usable_bytes"] = 500
	want["blindpost_database_free_bytes"] = 70
	if got := changed(before, scrape(t, m)); !maps.Equal(got, want) {
		t.Errorf("gauges with a size limit = %v, want %v", got, want)
	}
}

// The search for the oldest message runs only after a scrape, and a failed search leaves no value.
func TestOldestIsSearchedOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Options{})
		searches := new(atomic.Int64)
		go m.WatchOldest(t.Context(), func(context.Context) (time.Duration, error) {
			if searches.Add(1) > 1 {
				return 0, errors.New("the disk is gone")
			}
			return time.Hour, nil
		})
		for i, want := range []float64{0, 3600, 0} {
			time.Sleep(time.Hour)
			synctest.Wait()
			if got, known := scrape(t, m)["blindpost_oldest_waiting_message_seconds"]; got != want || known != (want > 0) || searches.Load() != int64(i) {
				t.Errorf("scrape %d: age = %v (known: %v) after %d searches, want one search per earlier scrape, and a value (3600) only in scrape 1", i, got, known, searches.Load())
			}
		}
	})
}
