package rig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"blindpost/internal/test/history"
	relays "blindpost/internal/test/rig"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/internal/test/util/gobuild"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
)

// Build compiles the binary for tests: a fault can shift its clock and slow its disk. The changes
// are an overlay, so that no build tag can put them into a release.
func Build(t *testing.T) string {
	dir := t.TempDir()
	const main = "../../../../cmd/blindpost"
	const open = "standalone.Open(cfg)"
	const pkg = main + "/internal/operator/serve"
	serve, err := os.ReadFile(pkg + "/serve.go")
	if bytes.Count(serve, []byte(open)) != 1 {
		t.Fatalf("serve.go does not call %s once: %v", open, err)
	}
	// The overlay has a copy, because Go's test cache notices only what this process reads.
	rigged, err := os.ReadFile("testdata/rigged.go")
	if err != nil {
		t.Fatal(err)
	}
	overlay := fmt.Appendf(nil, `{"Replace":{%q:%q,%q:%q}}`, pkg+"/serve.go", dir+"/serve.go", pkg+"/rigged.go", dir+"/rigged.go")
	serve = bytes.Replace(serve, []byte(open), []byte("standalone.Open(rigged(cfg))"), 1)
	err = errors.Join(os.WriteFile(dir+"/serve.go", serve, 0o600), os.WriteFile(dir+"/rigged.go", rigged, 0o600), os.WriteFile(dir+"/overlay", overlay, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	gobuild.Program(t, dir+"/blindpost", main, "-overlay", dir+"/overlay")
	return dir + "/blindpost"
}

// process is `blindpost serve`.
type process struct {
	*faultinjector.Injector
	t                      *testing.T
	address, knobs, binary string
	log                    transcript.Log

	faultMu sync.Mutex // serializes the faults that need the process to stay the same
	run     relays.Process
	pid     int
}

// Process starts the binary. If there is an older one, a plan with an upgrade begins with that.
func Process(t *testing.T, plan history.Plan, binary, older string) history.Relay {
	p := &process{Injector: faultinjector.New(plan), t: t, address: port.Reserve(t), knobs: relays.DataDir(t), binary: binary}
	secret := filepath.Join(p.knobs, "secret")
	p.must(os.WriteFile(secret, []byte(history.AelosSecret), 0o600))
	p.run = relays.Process{Binary: binary, Output: &p.log, Env: []string{"KNOBS=" + p.knobs}, Args: []string{
		"serve", "--listen", p.address, "--data-dir", relays.DataDir(t), "--metrics-listen", "off",
		"--shutdown-spread", "200ms", "--aelos-secret-file", secret,
	}}
	for name, text := range faultinjector.Settings(plan) {
		p.run.Args = append(p.run.Args, "--"+name, text)
	}
	for _, s := range plan.Steps {
		if s.Do == history.Upgrade {
			p.run.Binary = cmp.Or(older, binary)
		}
	}
	t.Cleanup(func() { p.end(os.Kill) })
	p.start()
	return p
}

func (p *process) must(err error) {
	if err != nil {
		p.t.Errorf("%v\n%s", err, p.log.Take())
	}
}

func (p *process) start() {
	cmd, err := p.run.Start()
	if err != nil {
		p.t.Fatal(err)
	}
	p.pid = cmd.Process.Pid
	_, _, err = p.log.Await(`"serving"`, 0, p.run.Ended(), 2*time.Minute)
	p.must(err)
}

func (p *process) ended() bool {
	select {
	case <-p.run.Ended():
		return true
	default:
		return false
	}
}

func (p *process) end(how os.Signal) {
	if p.ended() {
		p.must(errors.New("the relay has ended by itself"))
	}
	_ = p.run.End(how) // the history shows whether that did harm
	p.log.Take()
}

func (p *process) Dial() (net.Conn, error) { return net.Dial("tcp", p.address) }

func (p *process) Suffer(s history.Step) {
	if s.Do == history.Clock || s.Do == history.DiskSlow {
		p.writeFaultSettings(s, +1)
		time.Sleep(s.For)
		p.writeFaultSettings(s, -1)
		return
	}
	p.faultMu.Lock()
	defer p.faultMu.Unlock()
	switch s.Do {
	case history.Kill:
		p.end(os.Kill)
		time.Sleep(s.For / 10)
		p.start()
	case history.Upgrade:
		p.end(unix.SIGTERM)
		p.run.Binary = p.binary
		p.start()
	case history.Stop:
		p.must(p.run.Signal(unix.SIGSTOP))
		time.Sleep(s.For)
		p.must(p.run.Signal(unix.SIGCONT))
	case history.DiskFull: // the kernel refuses to write behind the two first pages of a file
		var old unix.Rlimit
		p.must(unix.Prlimit(p.pid, unix.RLIMIT_FSIZE, nil, &old))
		p.must(unix.Prlimit(p.pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: uint64(2 * os.Getpagesize()), Max: old.Max}, nil))
		time.Sleep(s.For)
		p.must(unix.Prlimit(p.pid, unix.RLIMIT_FSIZE, &old, nil))
	}
}

// writeFaultSettings passes the current clock shift and disk delay to testdata/rigged.go in the relay's process.
func (p *process) writeFaultSettings(s history.Step, by int) {
	p.Change(s, by)
	p.Report(history.DiskSlow, func(shift time.Duration, slow int) {
		for name, d := range map[string]time.Duration{"clock": shift, "disk": time.Duration(slow) * time.Second} {
			p.must(os.Symlink(fmt.Sprint(int64(d)), p.knobs+"/next"))
			p.must(os.Rename(p.knobs+"/next", p.knobs+"/"+name))
		}
	})
}
