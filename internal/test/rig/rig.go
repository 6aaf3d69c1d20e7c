// Package rig starts whole relays for the suites, over TLS, in this process or as the
// built binary. A relay keeps its port over all its starts.
package rig

import (
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"blindpost/internal/test/util/transcript"
)

// Relay is a relay that runs until the test ends.
type Relay struct {
	Address string          // host and port
	Roots   *x509.CertPool  // trusts its certificate
	Dir     string          // its data folder
	Log     *transcript.Log // what it has logged, over all its starts

	start func(t *testing.T)
	stop  func(t *testing.T)
	kill  func() // nil where the relay is no process of its own
}

// TLS returns a client configuration that trusts the relay.
func (r *Relay) TLS() *tls.Config { return &tls.Config{RootCAs: r.Roots, MinVersion: tls.VersionTLS12} }

// Restart ends the relay gracefully and starts it again.
func (r *Relay) Restart(t *testing.T) {
	t.Helper()
	r.stop(t)
	r.start(t)
}

// Stop ends the relay gracefully.
func (r *Relay) Stop(t *testing.T) { t.Helper(); r.stop(t) }

// Kill ends the process with SIGKILL and starts it again.
func (r *Relay) Kill(t *testing.T) {
	t.Helper()
	r.kill()
	r.start(t)
}

// Crash ends the process with SIGKILL.
func (r *Relay) Crash() { r.kill() }

// Stored is all that is in the files of the data folder.
func (r *Relay) Stored(t *testing.T) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(r.Dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		all = append(all, content...)
		return err
	})
	if err != nil {
		t.Fatalf("failed to read the relay's files: %v", err)
	}
	return all
}
