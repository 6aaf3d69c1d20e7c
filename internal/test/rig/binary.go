package rig

import (
	"os"
	"testing"
	"time"

	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
)

// Binary runs `blindpost serve` with further flags. Its data folder, certificate and
// log are provided by this package.
func Binary(t *testing.T, binary string, flags ...string) *Relay {
	t.Helper()
	cert := NewCertificate(t)
	r := &Relay{Address: port.Reserve(t), Roots: cert.Roots, Dir: DataDir(t), Log: &transcript.Log{}}
	r.Run(t, &Process{Binary: binary, Args: Serve(r.Address, r.Dir, cert, flags...)})
	return r
}

// Run starts p as the relay's process, waits until it serves, and stops it when the test ends.
func (r *Relay) Run(t *testing.T, p *Process) {
	t.Helper()
	p.Output = r.Log
	r.start = func(t *testing.T) {
		t.Helper()
		from := len(r.Log.Bytes())
		if _, err := p.Start(); err != nil {
			t.Fatal(err)
		}
		if _, _, err := r.Log.Await(`"msg":"serving"`, from, p.Ended(), 30*time.Second); err != nil {
			t.Fatalf("the relay does not serve: %v\n%s", err, r.Log)
		}
	}
	r.stop = func(t *testing.T) {
		t.Helper()
		if err := p.End(os.Interrupt); err != nil {
			t.Errorf("the relay exited with an error: %v\n%s", err, r.Log.Bytes())
		}
	}
	r.kill = func() { _ = p.End(os.Kill) }
	r.start(t)
	t.Cleanup(func() { r.stop(t) })
}
