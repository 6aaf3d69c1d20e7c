//go:build linux

package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unicode/utf8"

	"blindpost/internal/test/harness"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/ask"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/cmd/blindpost/internal/operator/admin"
	"blindpost/cmd/blindpost/internal/operator/doctor"
	"blindpost/cmd/blindpost/internal/operator/serve"
	"blindpost/internal/test/rig"
)

// mocksVariable holds the URL of the test's server that mocks the system's programs. If it is set,
// the test binary acts as blindpost, or as the program under whose name it was started.
const mocksVariable = "TEST_MOCKS"

// realHookVariable makes `blindpost hook` the real command instead of a mock.
const realHookVariable = "TEST_REAL_HOOK"

// outcome is how a mocked program ends.
type outcome struct {
	Stdout, Stderr string
	Status         int
}

func TestMain(m *testing.M) {
	if os.Getenv(mocksVariable) == "" {
		os.Exit(m.Run())
	}
	name := filepath.Base(os.Args[0])
	if name == "tailscale" && os.Getenv("TAILSCALE_BE_CLI") != "1" { // as the macOS app does without a terminal
		fmt.Println("The Tailscale GUI failed to start")
		os.Exit(0)
	}
	if name == "tailscale" || strings.HasSuffix(name, "ctl") {
		os.Exit(runMock(append([]string{name}, os.Args[1:]...)))
	}
	cli.Linked.Version = os.Getenv("TEST_VERSION")
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	os.Exit(cli.Table{
		{Name: "setup", Run: Run}, {Name: "serve", Run: serve.Run}, {Name: "settings", Run: serve.RunSettings}, {Name: "admin", Run: admin.Run},
		{Name: "doctor", Run: doctor.Run}, {Name: "pair", Run: ask.RunPair}, {Name: "phones", Run: ask.RunPhones},
		{Name: "ask", Run: ask.RunAsk}, {Name: "daemon", Run: ask.RunDaemon},
		{Name: "notify", Run: ask.RunNotify}, {Name: "status", Run: ask.RunStatus}, {Name: "move", Run: ask.RunMove}, {Name: "export", Run: ask.RunExport},
		{Name: "hook", Run: func(ctx context.Context, e cli.Env, args []string) int {
			if e.Variable(realHookVariable) != "" {
				return hook.Run(ctx, e, args)
			}
			return runMock(append([]string{"hook"}, args...))
		}},
	}.Run(ctx, cli.Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ()}, os.Args[1:]))
}

func runMock(args []string) int {
	response := must(http.Post(os.Getenv(mocksVariable), "", strings.NewReader(string(must(json.Marshal(args))))))
	defer response.Body.Close()
	o := outcome{Status: 99}
	_ = json.NewDecoder(response.Body).Decode(&o) // a failure leaves the status at 99
	fmt.Print(o.Stdout)
	fmt.Fprint(os.Stderr, o.Stderr)
	return o.Status
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// machine is a computer with an empty home, and nothing but mocks on its PATH.
type machine struct {
	t         *testing.T
	home, bin string
	env       []string
	cert      rig.Certificate

	mu       sync.Mutex
	programs map[string]func(args []string) outcome
	calls    []string
}

func newMachine(t *testing.T, cert rig.Certificate) *machine {
	m := &machine{t: t, home: filepath.Join(t.TempDir(), `a b%$"`), bin: t.TempDir(), cert: cert, programs: map[string]func([]string) outcome{}}
	mocks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var args []string
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil {
			t.Error(err)
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.calls = append(m.calls, strings.Join(args, " "))
		_ = json.NewEncoder(w).Encode(m.programs[args[0]](args[1:]))
	}))
	t.Cleanup(mocks.Close)
	// The certificate is among the system's, like one of Let's Encrypt.
	m.env = []string{"HOME=" + m.home, "PATH=" + m.bin, "TMPDIR=" + t.TempDir(), "SSL_CERT_FILE=" + cert.Cert, "NO_COLOR=1",
		"GORACE=" + os.Getenv("GORACE"), // without it, each of the many child processes sleeps for a second under `make race`
		"AWS_EC2_METADATA_DISABLED=true", mocksVariable + "=" + mocks.URL}
	m.mock("hook", func([]string) outcome { return outcome{} })
	t.Cleanup(func() { m.start("daemon", "stop").Ends(0) })
	return m
}

func (m *machine) mock(name string, program func(args []string) outcome) {
	m.locked(func() { m.programs[name] = program })
	m.link(name)
}

// link puts the test binary on the PATH.
func (m *machine) link(name string) {
	if err := os.Symlink(must(os.Executable()), filepath.Join(m.bin, name)); err != nil {
		m.t.Fatal(err)
	}
}

// locked runs f while no mock does.
func (m *machine) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// takeCalls returns the command lines of the mocks since the last time.
func (m *machine) takeCalls() (calls string) {
	m.locked(func() {
		calls = strings.Join(m.calls, "\n")
		m.calls = nil
	})
	return calls
}

// start runs a command as a script does, without input.
func (m *machine) start(args ...string) *harness.Process {
	return harness.StartMerged(m.t, m.command(must(os.Executable()), args...)).Input("")
}

// paste runs a line that a command has printed.
func (m *machine) paste(line string) *harness.Process {
	return harness.StartMerged(m.t, m.command("/bin/sh", "-c", line)).Input("")
}

func (m *machine) startInTerminal(args ...string) *harness.Process {
	return harness.StartInTerminal(m.t, m.command(must(os.Executable()), args...))
}

func (m *machine) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = m.env
	return cmd
}

// fits checks that the terminal had to break no line, except for commands to copy and single words.
func fits(t *testing.T, p *harness.Process) {
	t.Helper()
	for line := range strings.SplitSeq(p.Output.String(), "\r\n") {
		unbreakable := strings.HasPrefix(line, "    ") || len(terminal.Wrap(strings.TrimPrefix(line, "* "), 1)) == 1
		isCode := strings.Contains(line, "\x1b[")
		// An answer follows its question on the same line.
		if utf8.RuneCountInString(line) > 80 && !unbreakable && !isCode && !strings.Contains(line, "? 127.0.0.1") {
			t.Errorf("this line is too long: %q", line)
		}
	}
}

// scan makes a new phone, which approves everything, use the link that a command prints next.
func (m *machine) scan(command *harness.Process) *harness.Phone {
	m.t.Helper()
	p := harness.NewPhone(m.t, harness.PhoneOptions{Name: "iPhone", TLS: (&rig.Relay{Roots: m.cert.Roots}).TLS()})
	p.Scan(command)
	p.ApproveAll()
	return p
}
