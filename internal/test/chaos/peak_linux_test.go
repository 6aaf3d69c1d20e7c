package chaos

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"
)

// peakUsage is the relay's peak use of resources. files counts open descriptors. file is the size of the
// database file in bytes, inUse and usable are its used and usable bytes, and ceiling is the most that
// file may reach.
type peakUsage struct {
	files                  int
	resident, file         int64
	inUse, usable          int64
	ceiling                int64
	heap, runtime, unsent  int64   // bytes of the heap, of all that Go has, and that wait for readers
	cpu                    float64 // seconds
	scrapes, failedScrapes int
}

// watch samples the relay's use of resources until end is called.
func watch(t *testing.T, r *Relay) (end func() peakUsage) {
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan peakUsage, 1)
	go func() {
		var u peakUsage
		for sleep(ctx, 500*time.Millisecond) {
			u.sample(r)
		}
		done <- u
	}()
	return func() peakUsage {
		stop()
		u := <-done
		if u.scrapes == 0 || u.failedScrapes > u.scrapes/20 {
			t.Errorf("%d of %d scrapes of the metrics failed, want at most one in twenty", u.failedScrapes, u.scrapes)
		}
		// A renamed metric or file would read as zero, which is within every limit.
		if min(int64(u.files), u.resident, u.file, u.usable) == 0 {
			t.Errorf("peak usage is %+v, want a measurement of descriptors, memory and the file", u)
		}
		return u
	}
}

func (u *peakUsage) sample(r *Relay) {
	if info, err := os.Stat(r.Database); err == nil {
		u.file = max(u.file, info.Size())
	}
	// A relay without a free descriptor cannot answer a scrape, so its own metric would miss that moment.
	if open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", r.PID)); err == nil {
		u.files = max(u.files, len(open))
	}
	u.scrapes++
	m, err := r.Metrics(10 * time.Second)
	if err != nil {
		u.failedScrapes++
		return
	}
	u.resident = max(u.resident, int64(m["process_resident_memory_bytes"]))
	u.heap = max(u.heap, int64(m["go_memstats_heap_inuse_bytes"]))
	u.runtime = max(u.runtime, int64(m["go_memstats_sys_bytes"]-m["go_memstats_heap_released_bytes"]))
	u.unsent = max(u.unsent, int64(m["blindpost_send_buffer_bytes"]))
	u.cpu = m["process_cpu_seconds_total"]
	u.inUse = max(u.inUse, int64(m["blindpost_database_used_bytes"]))
	u.usable = int64(m["blindpost_database_usable_bytes"])
	u.ceiling = u.usable + 8<<20
}

// profile records a CPU profile for d, and writes it to file.
func profile(r *Relay, file string, d time.Duration) error {
	b, err := r.Fetch(fmt.Sprintf("/debug/pprof/profile?seconds=%d", int(d.Seconds())), d+stepTimeout)
	if err != nil {
		return fmt.Errorf("failed to get a profile: %w", err)
	}
	return os.WriteFile(file, b, 0o600)
}
