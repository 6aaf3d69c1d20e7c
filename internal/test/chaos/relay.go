package chaos

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// Relay is the binary, started and ended again and again on the same address and the same data.
type Relay struct {
	rig.Process
	Address  string
	TLS      *tls.Config // trusts the relay
	CertFile string
	Database string // the path of the database file
	PID      int    // of the latest process

	t       *testing.T
	files   string // folder for logs and scrapes, which outlives the test
	name    string
	started func(*exec.Cmd) error // if set, is called with each process
	metrics string
	scrapes int
}

// NewRelay prepares a relay whose settings are the defaults, apart from flags. It stores in the folder
// data, and logs into the folder files. Its process is killed when the test ends.
func NewRelay(t *testing.T, binary, files, data string, flags ...string) *Relay {
	t.Helper()
	cert := rig.NewCertificate(t)
	r := &Relay{
		Address:  port.Reserve(t),
		TLS:      ClientTLS(cert.Roots),
		CertFile: cert.Cert,
		Database: filepath.Join(data, "blindpost.db"),
		t:        t,
		files:    files,
		name:     strings.ReplaceAll(t.Name(), "/", "-"),
		metrics:  port.Reserve(t),
	}
	r.Binary = binary
	r.Args = append([]string{
		"serve", "--listen", r.Address, "--data-dir", data, "--metrics-listen", r.metrics,
		"--tls-cert", cert.Cert, "--tls-key", cert.Key, "--admission", "open",
	}, flags...)
	t.Cleanup(r.kill)
	return r
}

// ClientTLS returns the configuration of a client that trusts roots.
func ClientTLS(roots *x509.CertPool) *tls.Config {
	return &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12}
}

// logFile is where the relay logs, over all its starts.
func (r *Relay) logFile() string { return filepath.Join(r.files, r.name+".log") }

// start starts the process and does not wait until it serves.
func (r *Relay) start() {
	r.t.Helper()
	log, err := os.OpenFile(r.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		r.t.Fatalf("failed to open the log: %v", err)
	}
	defer log.Close()
	r.Output = log
	p, err := r.Start()
	if err != nil {
		r.t.Fatal(err)
	}
	r.PID = p.Process.Pid
	if r.started != nil {
		if err := r.started(p); err != nil {
			r.kill()
			r.t.Skipf("NOT RUN: %v\n%s", err, r.LastLog())
		}
	}
}

// ready asks for /readyz and returns the status, 0 if there is no answer.
func (r *Relay) ready() int {
	transport := &http.Transport{TLSClientConfig: r.TLS.Clone(), DisableKeepAlives: true}
	client := &http.Client{Transport: transport, Timeout: 5 * time.Second}
	resp, err := client.Get("https://" + r.Address + "/readyz")
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// Serve starts the relay and waits until it is ready.
func (r *Relay) Serve() {
	r.t.Helper()
	r.start()
	r.awaitReady()
}

func (r *Relay) awaitReady() {
	r.t.Helper()
	for deadline := time.Now().Add(stepTimeout); r.ready() != http.StatusOK; time.Sleep(5 * time.Millisecond) {
		r.wantRunning()
		if time.Now().After(deadline) {
			r.t.Fatalf("the relay does not get ready\n%s", r.LastLog())
		}
	}
}

// wantRunning ends the test if the process has ended.
func (r *Relay) wantRunning() {
	r.t.Helper()
	select {
	case <-r.Ended():
		r.t.Fatalf("the relay has ended: %v\n%s", r.Err(), r.LastLog())
	default:
	}
}

// kill ends the process with SIGKILL, if it runs.
func (r *Relay) kill() { _ = r.End(syscall.SIGKILL) }

// Stop checks the relay's metrics, shuts it down cleanly, and checks its database file.
func (r *Relay) Stop() {
	r.t.Helper()
	r.wantRunning()
	if m := r.scrape(); m.sum("blindpost_handler_panics_total") > 0 {
		r.t.Errorf("handlers have panicked\n%s", r.LastLog())
	}
	if err := r.End(syscall.SIGTERM); err != nil {
		r.t.Errorf("the relay exited with an error: %v\n%s", err, r.LastLog())
	}
	r.wantSoundFile()
}

// wantSoundFile runs bbolt's consistency check on the database file.
func (r *Relay) wantSoundFile() {
	r.t.Helper()
	db, err := bbolt.Open(r.Database, 0o600, &bbolt.Options{Timeout: time.Second, ReadOnly: true})
	if err != nil {
		r.t.Errorf("failed to open the database: %v", err)
		return
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		var errs []error
		for err := range tx.Check() {
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
	if err != nil {
		r.t.Errorf("the database is corrupt: %v", err)
	}
}

// LastLog is the end of the log, for a failure message.
func (r *Relay) LastLog() string {
	b, err := os.ReadFile(r.logFile())
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-4000):])
}

// logged counts the lines of the log that contain text.
func (r *Relay) logged(text string) int {
	r.t.Helper()
	b, err := os.ReadFile(r.logFile())
	if err != nil {
		r.t.Fatalf("failed to read the log: %v", err)
	}
	n := 0
	for line := range bytes.Lines(b) {
		if bytes.Contains(line, []byte(text)) {
			n++
		}
	}
	return n
}

// WantNoErrors fails the test if the relay has logged an error.
func (r *Relay) WantNoErrors() {
	r.t.Helper()
	if r.logged(`"level":"INFO"`) == 0 {
		r.t.Error("the log has no line of the level INFO, so its errors cannot be recognised either")
	}
	if n := r.logged(`"level":"ERROR"`); n > 0 {
		r.t.Errorf("the relay has logged %d errors\n%s", n, r.LastLog())
	}
}

// Metrics maps each Prometheus time series, written as name{labels}, to its value.
type Metrics map[string]float64

// Metrics reads the metrics, and fails if that takes longer than timeout.
func (r *Relay) Metrics(timeout time.Duration) (Metrics, error) {
	page, err := r.Fetch("/metrics", timeout)
	if err != nil {
		return nil, err
	}
	return parseMetrics(page)
}

func parseMetrics(page []byte) (Metrics, error) {
	m := Metrics{}
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		i := strings.LastIndexByte(line, ' ') // a label may contain a space; a value does not
		v, err := strconv.ParseFloat(strings.TrimSpace(line[i+1:]), 64)
		if i <= 0 || err != nil {
			return nil, fmt.Errorf("malformed line in the metrics: %q", line)
		}
		m[line[:i]] = v
	}
	return m, nil
}

// scrape reads the metrics, and saves them in a file that is later searched for leaked secrets.
func (r *Relay) scrape() Metrics {
	r.t.Helper()
	page := r.get("/metrics")
	m, err := parseMetrics(page)
	if err != nil {
		r.t.Fatal(err)
	}
	r.scrapes++
	file := filepath.Join(r.files, fmt.Sprintf("%s-%d.metrics", r.name, r.scrapes))
	if err := os.WriteFile(file, page, 0o600); err != nil {
		r.t.Fatalf("failed to keep the metrics: %v", err)
	}
	return m
}

// peek reads the metrics without keeping them, for polling.
func (r *Relay) peek() Metrics {
	r.t.Helper()
	m, err := r.Metrics(stepTimeout)
	if err != nil {
		r.t.Fatal(err)
	}
	return m
}

// Fetch returns a page from the address of the metrics.
func (r *Relay) Fetch(path string, timeout time.Duration) ([]byte, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: timeout}
	resp, err := client.Get("http://" + r.metrics + path)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("failed to get %s: %s", path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// get is like Fetch, but fails the test on an error.
func (r *Relay) get(path string) []byte {
	r.t.Helper()
	page, err := r.Fetch(path, stepTimeout)
	if err != nil {
		r.t.Fatal(err)
	}
	return page
}

// one returns a series, which has to be there.
func (m Metrics) one(t *testing.T, name string) float64 {
	t.Helper()
	v, ok := m[name]
	if !ok {
		t.Fatalf("there is no series %s", name)
	}
	return v
}

// sum adds all series of a name.
func (m Metrics) sum(name string) (sum float64) {
	for series, v := range m {
		if series == name || strings.HasPrefix(series, name+"{") {
			sum += v
		}
	}
	return sum
}
