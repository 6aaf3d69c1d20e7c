//go:build unix

package ask

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/bridge"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/cmd/blindpost/internal/computer/mcp"
	"blindpost/cmd/blindpost/internal/computer/run"
	"blindpost/cmd/blindpost/internal/try/chat"
	"blindpost/shared/client/skald"
	"blindpost/shared/proof/rig"
	"blindpost/shared/standalone"
)

// asBlindpost in the environment makes the test binary run the commands, so that they can be killed, and can
// start the background process as they do for a user.
const asBlindpost = "TEST_AS_BLINDPOST=1"

// patience is how long a test waits for what must happen. Only tests that fail wait so long.
const patience = time.Minute

func TestMain(m *testing.M) {
	if name, _, _ := strings.Cut(asBlindpost, "="); os.Getenv(name) == "" {
		os.Exit(m.Run())
	}
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	os.Exit(cli.Table{
		{Name: "pair", Run: RunPair}, {Name: "phones", Run: RunPhones}, {Name: "ask", Run: RunAsk}, {Name: "notify", Run: RunNotify},
		{Name: "run", Run: run.Run}, {Name: "bridge", Run: bridge.Run}, {Name: "mcp", Run: mcp.Run},
		{Name: "hook", Run: hook.Run}, {Name: "daemon", Run: RunDaemon}, {Name: "expect", Run: RunExpect},
		{Name: "export", Run: RunExport}, {Name: "status", Run: RunStatus}, {Name: "client", Run: chat.RunClient},
	}.Run(ctx, cli.Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ()}, os.Args[1:]))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// computer is a user's machine with a relay beside it.
type computer struct {
	t      *testing.T
	relay  *rig.Relay
	url    string
	binary string
	config string // XDG_CONFIG_HOME
	// variables are added to the environment of its commands.
	variables []string
}

func newComputer(t *testing.T) *computer {
	return computerAt(t, rig.InProcess(t, standalone.Config{Limits: standalone.DefaultLimits()}))
}

func computerAt(t *testing.T, relay *rig.Relay) *computer {
	c := &computer{t: t, relay: relay, url: "wss://" + relay.Address + "/v1/ws", binary: must(os.Executable()), config: t.TempDir()}
	t.Cleanup(c.stopDaemon)
	return c
}

func (c *computer) state() string { return filepath.Join(c.config, "blindpost", "ask.json") }

// daemon returns the id of the background process, 0 if there is none.
func (c *computer) daemon() int {
	p := c.start("daemon", "status")
	if p.wait() != 0 {
		return 0
	}
	return must(strconv.Atoi(regexp.MustCompile(`\d+`).FindString(p.stdout.String())))
}

func (c *computer) stopDaemon() { c.start("daemon", "stop").ends(0) }

// process is a command that was started.
type process struct {
	t              *testing.T
	cmd            *exec.Cmd
	stdin          io.WriteCloser
	stdout, stderr rig.Log
	done           chan struct{}
}

func (c *computer) start(args ...string) *process { return c.launch(exec.Command(c.binary, args...)) }

func (c *computer) launch(cmd *exec.Cmd) *process {
	c.t.Helper()
	p := &process{t: c.t, cmd: cmd, done: make(chan struct{})}
	cmd.Env = c.env().Environ
	// Pipes: Wait does not return while a background process has inherited one.
	p.stdin, cmd.Stdout, cmd.Stderr = must(cmd.StdinPipe()), &p.stdout, &p.stderr
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	go func() {
		defer close(p.done)
		_ = cmd.Wait()
	}()
	c.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return p
}

func (p *process) String() string {
	return fmt.Sprintf("%.200q\nstdout: %.2000s\nstderr: %.2000s", p.cmd.Args[1:], &p.stdout, &p.stderr)
}

// input writes all of standard input.
func (p *process) input(text string) *process {
	_, _ = io.WriteString(p.stdin, text) // a command may end without reading it
	_ = p.stdin.Close()
	return p
}

func (p *process) enter(line string) { must(io.WriteString(p.stdin, line+"\n")) }

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// wait returns the exit status, -1 after a signal.
func (p *process) wait() int {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("it does not end: %v", p)
	}
	return p.cmd.ProcessState.ExitCode()
}

// ends checks the exit status, and that each text was printed.
func (p *process) ends(status int, texts ...string) *process {
	p.t.Helper()
	if got := p.wait(); got != status {
		p.t.Fatalf("status %d, want %d: %v", got, status, p)
	}
	for _, text := range texts {
		p.prints(regexp.QuoteMeta(text))
	}
	return p
}

// prints waits for a match in either output.
func (p *process) prints(pattern string) (match string) {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	eventually(p.t, "the output "+pattern, func() bool {
		ended := p.ended()
		if match = re.FindString(p.stdout.String() + p.stderr.String()); match == "" && ended {
			p.t.Fatalf("it has ended without printing %q: %v", pattern, p)
		}
		return match != ""
	})
	return match
}

func (p *process) wantStdout(want string) {
	p.t.Helper()
	if p.stdout.String() != want {
		p.t.Errorf("want the output %q: %v", want, p)
	}
}

// phone is a client that keeps what the computer has sent.
type phone struct {
	t      *testing.T
	client *skald.Client
	name   string
	sleep  func()

	mu     sync.Mutex
	list   skald.InboxUpdate
	stored int // lists that would have rung
	notes  []skald.Notification
	acks   map[string]bool
}

const (
	linkPattern   = `(?m)^https://\S+#pair=\S+\n`
	digitsPattern = `\d{5}( \d{5}){5}`
)

func (c *computer) newPhone(name, token string) *phone {
	p := &phone{t: c.t, name: name, acks: map[string]bool{}, sleep: func() {}}
	p.client = must(skald.NewClient(skald.ClientConfig{URL: "wss://" + c.relay.Address, Platform: skald.PlatformAndroid, Config: skald.Config{
		Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: c.relay.TLS()}, OnEvent: p.handle,
	}}))
	p.client.SetDeviceToken(token)
	c.t.Cleanup(func() { p.sleep() })
	return p
}

// scan uses the link that pair shows.
func (p *phone) scan(pair *process) {
	p.t.Helper()
	qr, _, err := skald.ParsePairingLink(pair.prints(linkPattern))
	if err == nil {
		err = p.client.Pair(p.t.Context(), qr)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func (c *computer) pair(name string) *phone { return c.pairPhone(c.newPhone(name, "")) }

func (c *computer) pairPhone(p *phone) *phone {
	c.t.Helper()
	pair := c.start("pair", "--relay", c.url, "--insecure", "--yes", "--name", p.name, "--computer", "desk")
	p.scan(pair)
	pair.ends(0, "Paired with "+p.name)
	p.wake()
	return p
}

func (p *phone) wake() {
	p.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = p.client.Run(ctx) }) // it fails for one that was removed
	p.sleep = func() {
		cancel()
		running.Wait()
	}
	p.connected()
}

func (p *phone) connected() {
	p.t.Helper()
	eventually(p.t, "the phone's connection", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		defer cancel()
		if p.client.WaitConnected(ctx) == nil {
			return true
		}
		p.client.Reconnect()
		return false
	})
}

func (p *phone) handle(_ context.Context, e skald.Event) {
	m, ok := e.(skald.Message)
	if !ok {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var err error
	switch m.Payload.Kind {
	case skald.KindInboxUpdate:
		p.list = skald.InboxUpdate{}
		if err = m.Payload.Decode(&p.list); !m.Live {
			p.stored++
		}
	case skald.KindNotification:
		var n skald.Notification
		err = m.Payload.Decode(&n)
		p.notes = append(p.notes, n)
	case skald.KindAck:
		var a skald.ResponseAck
		err = m.Payload.Decode(&a)
		p.acks[a.RefID] = a.Accepted
	}
	if err != nil {
		p.t.Error(err)
	}
}

func (p *phone) await(what string, holds func() bool) {
	p.t.Helper()
	eventually(p.t, what, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return holds()
	})
}

// cards waits until the phone shows so many.
func (p *phone) cards(n int) (list skald.InboxUpdate) {
	p.t.Helper()
	p.await(fmt.Sprintf("%d cards on %s", n, p.name), func() bool { list = p.list; return list.Badge == n })
	return list
}

// card waits for the approval whose summary begins so.
func (p *phone) card(summary string) (found skald.Approval) {
	p.t.Helper()
	p.await("the card "+summary, func() bool {
		for _, found = range p.list.Approvals {
			if strings.HasPrefix(found.Summary, summary) {
				return true
			}
		}
		return false
	})
	return found
}

// send returns the id of the payload.
func (p *phone) send(kind skald.Kind, body any) string {
	p.t.Helper()
	payload := must(p.client.NewPayload(kind, body))
	if _, err := p.client.Submit(p.t.Context(), payload); err != nil {
		p.t.Fatal(err)
	}
	return payload.ID
}

func (p *phone) decide(a skald.Approval, decision, reason string) string {
	return p.send(skald.KindApprovalResponse, skald.ApprovalResponse{RequestID: a.RequestID, Decision: decision, Reason: reason})
}

func (p *phone) approve(summary string) string {
	p.t.Helper()
	return p.decide(p.card(summary), skald.DecisionApproved, "")
}

func (p *phone) wantAck(id string, want bool) {
	p.t.Helper()
	var got bool
	p.await("an ack", func() (ok bool) { got, ok = p.acks[id]; return ok })
	if got != want {
		p.t.Errorf("the ack says accepted: %v, want %v", got, want)
	}
}

// env is for a command that runs in this process.
func (c *computer) env() cli.Env {
	environ := slices.Concat(os.Environ(), []string{asBlindpost, "XDG_CONFIG_HOME=" + c.config}, c.variables)
	return cli.Env{Stdout: io.Discard, Stderr: c.t.Output(), Environ: environ}
}

// with is the same computer, for commands with more variables.
func (c *computer) with(variables ...string) *computer {
	other := *c
	other.variables = slices.Concat(c.variables, variables)
	return &other
}

// unlimitedRelay takes any number of messages a minute.
func unlimitedRelay(t *testing.T) *rig.Relay {
	limits := standalone.DefaultLimits()
	limits.Relay.MessagesPerMinute = 0
	return rig.InProcess(t, standalone.Config{Limits: limits})
}
