//go:build linux && strangers

package strangers

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/internal/test/chaos"
	"blindpost/internal/test/rig"
)

// open starts the binary with default settings and tight resource limits.
func open(t *testing.T) (*chaos.Relay, resourceLimits) {
	t.Helper()
	binary := *binaryFlag
	if binary == "" {
		binary = rig.Build(t)
	}
	limits := newResourceLimits(t)
	secret := filepath.Join(t.TempDir(), "aelos.secret")
	if err := os.WriteFile(secret, []byte(aelosSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := append([]string{"--aelos-secret-file", secret}, limits.flags...)
	if *profileFlag != "" {
		flags = append(flags, "--pprof")
	}
	r := chaos.NewRelay(t, binary, t.TempDir(), filepath.Join(limits.folder, "data"), flags...)
	r.Command = limits.command(binary)
	r.Serve()
	return r, limits
}

// dial opens a TCP connection from an address of 127.0.0.0/8.
func dial(ctx context.Context, r *chaos.Relay, from net.IP) (net.Conn, error) {
	d := net.Dialer{Timeout: 20 * time.Second, LocalAddr: &net.TCPAddr{IP: from}}
	return d.DialContext(ctx, "tcp", r.Address)
}

// usage is the relay's peak use of resources. files counts open descriptors. file is the size of the
// database file in bytes, inUse and usable are its used and usable bytes, and ceiling is the most that
// file may reach.
type usage struct {
	files                  int
	resident, file         int64
	inUse, usable          int64
	ceiling                int64
	heap, runtime, unsent  int64   // bytes of the heap, of all that Go has, and that wait for readers
	cpu                    float64 // seconds
	scrapes, failedScrapes int
}

// watch samples the relay's use of resources until end is called.
func watch(t *testing.T, r *chaos.Relay) (end func() usage) {
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan usage, 1)
	go func() {
		var u usage
		for pause(ctx, 500*time.Millisecond) {
			u.sample(r)
		}
		done <- u
	}()
	return func() usage {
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

func (u *usage) sample(r *chaos.Relay) {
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
func profile(r *chaos.Relay, file string, d time.Duration) error {
	b, err := r.Fetch(fmt.Sprintf("/debug/pprof/profile?seconds=%d", int(d.Seconds())), d+stepTimeout)
	if err != nil {
		return fmt.Errorf("failed to get a profile: %w", err)
	}
	return os.WriteFile(file, b, 0o600)
}
