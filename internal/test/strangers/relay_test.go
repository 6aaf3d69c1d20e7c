//go:build linux && strangers

package strangers

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// relay is the binary, with default settings and tight resource limits.
type relay struct {
	rig.Process
	t       *testing.T
	pid     int
	address string
	metrics string
	data    string
	tls     *tls.Config
	root    string // file of the certificate
	secret  string // of Aelos
	log     *rig.Log
	limits  resourceLimits
}

func open(t *testing.T, binary string) *relay {
	t.Helper()
	cert := rig.NewCertificate(t)
	r := &relay{
		t: t, address: port.Reserve(t), metrics: port.Reserve(t), log: &rig.Log{},
		tls: clientTLS(cert.Roots), root: cert.Cert, secret: aelosSecret,
	}
	r.limits = newResourceLimits(t)
	r.data = filepath.Join(r.limits.folder, "data")
	secret := filepath.Join(t.TempDir(), "aelos.secret")
	if err := os.WriteFile(secret, []byte(r.secret), 0o600); err != nil {
		t.Fatal(err)
	}
	r.Binary = binary
	r.Output = r.log
	r.Command = r.limits.command(binary)
	r.Args = append([]string{
		"serve", "--listen", r.address, "--data-dir", r.data, "--metrics-listen", r.metrics,
		"--tls-cert", cert.Cert, "--tls-key", cert.Key, "--aelos-secret-file", secret,
	}, r.limits.flags...)
	if *profileFlag != "" {
		r.Args = append(r.Args, "--pprof")
	}
	cmd, err := r.Start()
	if err != nil {
		t.Fatal(err)
	}
	r.pid = cmd.Process.Pid
	t.Cleanup(func() { _ = r.End(os.Kill) })
	if _, _, err := r.log.Await(`"msg":"serving"`, 0, r.Ended(), stepTimeout); err != nil {
		t.Fatalf("the relay does not serve: %v\n%s", err, r.lastLog())
	}
	return r
}

// stop ends the relay in good order, and looks at what it has logged.
func (r *relay) stop(t *testing.T) {
	t.Helper()
	select {
	case <-r.Ended():
		t.Errorf("the relay has ended: %v", r.Err())
	default:
	}
	if err := r.End(os.Interrupt); err != nil {
		t.Errorf("the relay exited with an error: %v", err)
	}
	if !bytes.Contains(r.log.Bytes(), []byte(`"level":"INFO"`)) {
		t.Error("the log has no line of the level INFO, so its errors cannot be recognised either")
	}
	if n := bytes.Count(r.log.Bytes(), []byte(`"level":"ERROR"`)); n > 0 {
		t.Errorf("the relay has logged %d errors", n)
	}
}

func (r *relay) lastLog() string {
	b := r.log.Bytes()
	return string(b[max(0, len(b)-4000):])
}

// dial opens a TCP connection from an address of 127.0.0.0/8.
func (r *relay) dial(ctx context.Context, from net.IP) (net.Conn, error) {
	d := net.Dialer{Timeout: 20 * time.Second, LocalAddr: &net.TCPAddr{IP: from}}
	return d.DialContext(ctx, "tcp", r.address)
}

// usage is the relay's peak use of resources. files counts open descriptors. file is the size of the
// database file in bytes, inUse and usable are its used and usable bytes, and ceiling is the most that
// file may reach.
type usage struct {
	files                  int
	resident, file         int64
	inUse, usable          int64
	ceiling                int64
	charged                string  // what the cgroup says
	heap, runtime, unsent  int64   // bytes of the heap, of all that Go has, and that wait for readers
	cpu                    float64 // seconds
	scrapes, failedScrapes int
}

type watcher struct {
	r    *relay
	stop chan struct{}
	done chan usage
}

func (r *relay) watch() *watcher {
	w := &watcher{r: r, stop: make(chan struct{}), done: make(chan usage, 1)}
	go func() {
		var u usage
		for {
			select {
			case <-w.stop:
				u.charged = r.limits.charged()
				w.done <- u
				return
			case <-time.After(500 * time.Millisecond):
			}
			u.sample(r)
		}
	}()
	return w
}

func (w *watcher) end() usage {
	close(w.stop)
	u := <-w.done
	if u.scrapes == 0 || u.failedScrapes > u.scrapes/20 {
		w.r.t.Errorf("%d of %d scrapes of the metrics failed, want at most one in twenty", u.failedScrapes, u.scrapes)
	}
	// A renamed metric or file would read as zero, which is within every limit.
	if min(int64(u.files), u.resident, u.file, u.usable) == 0 {
		w.r.t.Errorf("peak usage is %+v, want a measurement of descriptors, memory and the file", u)
	}
	return u
}

func (u *usage) sample(r *relay) {
	if info, err := os.Stat(filepath.Join(r.data, "blindpost.db")); err == nil {
		u.file = max(u.file, info.Size())
	}
	// A relay without a free descriptor cannot answer a scrape, so its own metric would miss that moment.
	if open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", r.pid)); err == nil {
		u.files = max(u.files, len(open))
	}
	u.scrapes++
	m, err := r.scrape()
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
func (r *relay) profile(file string, d time.Duration) error {
	resp, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", r.metrics, int(d.Seconds())))
	if err != nil {
		return fmt.Errorf("failed to get a profile: %w", err)
	}
	defer resp.Body.Close()
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	defer out.Close()
	_, err = io.Copy(out, resp.Body)
	return err
}

func (r *relay) scrape() (map[string]float64, error) {
	c := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := c.Get("http://" + r.metrics + "/metrics")
	if err != nil {
		return nil, fmt.Errorf("failed to get the metrics: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("failed to get the metrics: %s", resp.Status)
	}
	m := map[string]float64{}
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, ok := strings.Cut(lines.Text(), " ")
		if v, err := strconv.ParseFloat(value, 64); ok && err == nil {
			m[name] = v
		}
	}
	return m, nil
}
