package metrics

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// lazyGauge is a gauge that is read at each scrape. It has no series while its value is unknown.
type lazyGauge struct {
	desc *prometheus.Desc
	read func() (value int64, known bool)
}

func (g lazyGauge) Describe(to chan<- *prometheus.Desc) { to <- g.desc }

func (g lazyGauge) Collect(to chan<- prometheus.Metric) {
	if v, known := g.read(); known {
		to <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, float64(v))
	}
}

func (m *Metrics) measure(name, help string, read func() (int64, bool)) {
	m.registry.MustRegister(lazyGauge{prometheus.NewDesc(namespace+"_"+name, help, nil, nil), read})
}

// File is a database in one file.
type File interface {
	Size() (int64, error)
	// Room returns the used and usable bytes. Both are 0 for a file without a size limit.
	Room() (used, usable int64)
}

// Database adds the gauges of the database file.
func (m *Metrics) Database(f File) {
	m.measure("database_size_bytes", "Size of the database file.", func() (int64, bool) {
		size, err := f.Size()
		return size, err == nil
	})
	m.measure("database_used_bytes", "Bytes of the database file that are in use.", func() (int64, bool) {
		used, usable := f.Room()
		return used, usable > 0
	})
	m.measure("database_usable_bytes", "Bytes of the database file that may be in use.", func() (int64, bool) {
		_, usable := f.Room()
		return usable, usable > 0
	})
	m.measure("database_free_bytes", "Bytes in the free pages of the database file.", func() (int64, bool) {
		size, err := f.Size()
		used, usable := f.Room()
		return max(0, size-used), err == nil && usable > 0
	})
}

// Disk adds the gauge of free disk space.
func (m *Metrics) Disk(free func() (bytes int64, known bool)) {
	m.measure("disk_free_bytes", "Bytes that are left on the disk of the data folder.", free)
}

// oldestEvery is the pause between two searches for the oldest message.
const oldestEvery = time.Minute

// WatchOldest updates the gauge of the oldest waiting message until ctx ends. search reads all
// mailboxes, so it runs in the background, and only while somebody scrapes.
func (m *Metrics) WatchOldest(ctx context.Context, search func(context.Context) (time.Duration, error)) {
	var wanted atomic.Bool
	var seconds atomic.Int64
	seconds.Store(-1)
	m.measure("oldest_waiting_message_seconds", "Age of the oldest stored message, except renewed alarms; 0 if none waited.", func() (int64, bool) {
		wanted.Store(true)
		s := seconds.Load()
		return s, s >= 0
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(oldestEvery):
		}
		if !wanted.Swap(false) {
			continue
		}
		if age, err := search(ctx); err == nil {
			seconds.Store(int64(age.Seconds()))
		} else {
			seconds.Store(-1) // table_operations_total counts the failure
		}
	}
}
