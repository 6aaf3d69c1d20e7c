//go:build long

package upgrade

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
	knock "blindpost/shared/client/agentknock"
)

// patience bounds each wait. Only a test that fails waits so long.
const patience = time.Minute

// build compiles a main package. A release is built once for all runs.
func (tr tree) build(t *testing.T, pkg string, flags ...string) string {
	t.Helper()
	return produce(t, filepath.Join(cache, tr.name, filepath.Base(pkg)), tr != current, func(to string) error {
		_, err := tr.run("go", slices.Concat([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", to}, flags, []string{pkg})...)
		return err
	})
}

// program compiles testdata/NAME.go.txt with the packages of the tree.
func (tr tree) program(t *testing.T, name string) string {
	t.Helper()
	source := writeTree(t, map[string]string{"main.go": tree{dir: "testdata"}.read(name + ".go.txt")})
	return produce(t, filepath.Join(cache, tr.name, name), false, func(to string) error {
		_, err := tr.run("go", "build", "-ldflags=-s -w", "-o", to, filepath.Join(source.dir, "main.go"))
		return err
	})
}

// binary has the version that the tree's release archives print.
func (tr tree) binary(t *testing.T) string {
	t.Helper()
	return tr.build(t, "./cmd/blindpost", "-ldflags=-s -w -X main.version="+tr.version())
}

// version is the newest in the tree's changelog, or "" if it has none.
func (tr tree) version() string {
	if !tr.has("CHANGELOG.md") {
		return ""
	}
	return captures(`(?m)^## (v\d\S*)`, tr.read("CHANGELOG.md"))[0]
}

// planted is the current binary behind some lines of shell that break a promise. They can call $real.
func planted(t *testing.T, lines string) string {
	t.Helper()
	script := filepath.Join(t.TempDir(), "planted")
	check(writeScript(script, fmt.Sprintf("real='%s'\n%s\nexec \"$real\" \"$@\"", current.binary(t), lines)))
	return script
}

// writeScript leaves the writing to another process: a file that this one holds open while a parallel
// test forks cannot be executed (ETXTBSY).
func writeScript(path, lines string) error {
	return exec.Command("sh", "-c", `printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0"`, path, lines).Run()
}

// refuser is a server on loopback that refuses every request. Its port is taken for all tests.
var refuser = sync.OnceValue(func() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
})

// isolated is an environment without the user's settings and credentials, in which no HTTP request
// leaves the machine.
func isolated(home string, more ...string) []string {
	return append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "AWS_EC2_METADATA_DISABLED=true",
		"HTTP_PROXY=" + refuser().URL, "HTTPS_PROXY=" + refuser().URL,
	}, more...)
}

type outcome struct {
	status         int
	stdout, stderr string
}

func (o outcome) String() string {
	return fmt.Sprintf("exit status %d: %.400s", o.status, strings.TrimSpace(o.stderr))
}

// command is a program that runs in the folder dir, which is also its home.
func command(dir string, env []string, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = isolated(dir, env...)
	return cmd
}

// execute returns the outcome of a program, for the checks that compare outcomes.
func execute(dir string, env []string, program string, args ...string) outcome {
	var stdout, stderr bytes.Buffer
	cmd := command(dir, env, program, args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	check(cmd.Start())
	limit := time.AfterFunc(3*patience, func() { _ = cmd.Process.Kill() })
	defer limit.Stop()
	_ = cmd.Wait() // the exit status says it
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// site is the address, certificate and data folder that relays of several versions take in turn.
type site struct {
	address, metrics, dir string
	cert                  rig.Certificate
	secret                string // file with aelosSecret
	relay                 *harness.Process
}

const aelosSecret = "the-secret-that-signs-the-tokens-of-these-tests"

func newSite(t *testing.T) *site {
	s := &site{address: port.Reserve(t), metrics: port.Reserve(t), dir: rig.DataDir(t), cert: rig.NewCertificate(t)}
	s.secret = filepath.Join(t.TempDir(), "aelos-secret")
	check(os.WriteFile(s.secret, []byte(aelosSecret), 0o600))
	return s
}

// serve stops the relay that runs at the site, and starts another.
func (s *site) serve(t testing.TB, binary string, flags ...string) {
	s.stop(os.Interrupt)
	args := []string{
		"serve", "--listen", s.address, "--metrics-listen", s.metrics, "--data-dir", s.dir, "--log-format", "json",
		"--tls-cert", s.cert.Cert, "--tls-key", s.cert.Key, "--connections-per-ip", "0", "--shutdown-spread", "0s",
	}
	if filepath.Base(filepath.Dir(binary)) != releases[0].commit { // the first release has no such setting, and is open
		args = append(args, "--admission", "open")
	}
	if !slices.Contains(flags, "--lambda") {
		args = append(args, "--aelos-secret-file", s.secret)
	}
	s.relay = harness.StartMerged(t, command(s.dir, nil, binary, append(args, flags...)...))
	s.relay.Line(`"msg":"serving"`)
}

func (s *site) stop(signal os.Signal) {
	if s.relay != nil {
		s.relay.Signal(signal)
		s.relay.Wait()
	}
}

func (s *site) tls() *tls.Config { return &tls.Config{RootCAs: s.cert.Roots} }

func (s *site) peers(t testing.TB) peers {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	return peers{t, ctx, &knock.Relay{URL: "wss://" + s.address, TLS: s.tls()}, time.Now()}
}

// breaksOf runs a scenario and returns its failures and panics, so that a test can also expect them.
func breaksOf(t *testing.T, scenario func(testing.TB)) []string {
	r := &recorder{TB: t}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer func() {
			if p := recover(); p != nil {
				r.Errorf("%v (%s)", p, callers())
			}
		}()
		scenario(r)
	})
	wg.Wait()
	return r.breaks
}

// callers are the lines of this package on the stack.
func callers() string {
	var lines []string
	for i := 2; ; i++ {
		_, file, line, ok := runtime.Caller(i)
		if !ok {
			return strings.Join(lines, " < ")
		}
		if strings.HasSuffix(file, "_test.go") {
			lines = append(lines, fmt.Sprintf("%s:%d", filepath.Base(file), line))
		}
	}
}

type recorder struct {
	testing.TB
	breaks []string
}

func (r *recorder) Error(args ...any)                 { r.breaks = append(r.breaks, fmt.Sprint(args...)) }
func (r *recorder) Errorf(format string, args ...any) { r.Error(fmt.Sprintf(format, args...)) }
func (r *recorder) Fatal(args ...any)                 { panic(errors.New(fmt.Sprint(args...))) }
func (r *recorder) Fatalf(format string, args ...any) { panic(fmt.Errorf(format, args...)) }
