//go:build unix

package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"blindpost/internal/bench"
	"blindpost/internal/util/port"
	"blindpost/shared/base/backoff"
)

// workspace is a folder, and a file in it with a certificate and its key. They are of the kind that the
// relay makes for itself.
type workspace struct{ dir, pem string }

func newWorkspace(dir string) (workspace, error) {
	p := workspace{dir, filepath.Join(dir, "server.pem")}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return p, err
	}
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now(), NotAfter: time.Now().Add(24 * time.Hour),
	}
	cert, errCert := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	private, errKey := x509.MarshalPKCS8PrivateKey(key)
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	// Go raises its own limit of open files. A child inherits that only after this call.
	return p, errors.Join(errCert, errKey, os.WriteFile(p.pem, both, 0o600), passOnFileLimit())
}

func passOnFileLimit() error {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return err
	}
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l)
}

// command returns the command line of a server that listens on a port of 127.0.0.1. p.dir is an empty
// folder for that server. If p.pem is empty, the server must not use TLS.
type command func(p workspace, port string) ([]string, error)

// server is a process that is measured. It is a bench.Relay that cannot be restarted.
type server struct {
	cmd     *exec.Cmd
	target  bench.Target
	release func()
}

// start runs a server, without TLS if plain is set, and waits up to ten seconds until it listens.
func (p workspace) start(ctx context.Context, c command, plain bool) (*server, error) {
	addr, releasePort, err := port.Hold()
	if err != nil {
		return nil, err
	}
	if p.dir, err = os.MkdirTemp(p.dir, "server-"); err != nil {
		releasePort()
		return nil, err
	}
	release := func() {
		releasePort()
		_ = os.RemoveAll(p.dir) // the whole workspace is removed at the end
	}
	s := &server{target: bench.Target{Addr: addr, Host: "localhost"}, release: release}
	if plain {
		p.pem = ""
	} else {
		s.target.TLS = &tls.Config{ServerName: "localhost", InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true}
	}
	_, number, _ := net.SplitHostPort(addr)
	var said bytes.Buffer
	args, err := c(p, number)
	if err == nil {
		s.cmd = exec.CommandContext(ctx, args[0], args[1:]...)
		s.cmd.Stdout = &said
		s.cmd.Stderr = &said
		// Variables and a .env file would override the configuration, with its address and usage reporting.
		s.cmd.Dir = p.dir
		s.cmd.Env = []string{"LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH"), "SSL_CERT_FILE=" + p.pem}
		err = s.cmd.Start()
	}
	if err != nil {
		release()
		return nil, err
	}
	for try := 0; try < 500 && backoff.Sleep(ctx, 20*time.Millisecond) == nil; try++ {
		if c, err := net.Dial("tcp", addr); err == nil {
			_ = c.Close()
			_ = backoff.Sleep(ctx, 100*time.Millisecond) // the rest of its start is not to be measured
			return s, nil
		}
	}
	err = s.Stop()
	return nil, errors.Join(fmt.Errorf("%s does not listen: %.2000s", args[0], &said), err)
}

func (s *server) Target() bench.Target                   { return s.target }
func (s *server) Measuring(string, time.Duration) func() { return func() {} }
func (s *server) Halt(bool) (string, error)              { return "", errors.ErrUnsupported }

func (s *server) Usage() (bench.Usage, bool) {
	p, err := procfs.NewProc(s.cmd.Process.Pid)
	if err != nil {
		return bench.Usage{}, false
	}
	stat, err := p.Stat()
	return bench.Usage{Resident: int64(stat.ResidentMemory()), CPU: time.Duration(stat.CPUTime() * float64(time.Second))}, err == nil && stat.RSS > 0
}

func (s *server) Stop() error {
	defer s.release()
	err := s.cmd.Process.Kill()
	_ = s.cmd.Wait() // it was killed
	return err
}

// during returns how much the server's memory and processor time grow while do runs.
func (s *server) during(do func() error) (bench.Usage, error) {
	before, known := s.Usage()
	err := do()
	after, still := s.Usage()
	if err == nil && !(known && still) {
		err = errors.New("the server has ended, or /proc does not know it")
	}
	return bench.Usage{Resident: after.Resident - before.Resident, CPU: after.CPU - before.CPU}, err
}
