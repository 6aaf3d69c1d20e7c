//go:build others && linux

package deploytest

import (
	"crypto/tls"
	"os/exec"
	"strings"
	"testing"

	"blindpost/internal/test/harness"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// computer has the unpacked archive and credentials. Its PATH has no program at all.
type computer struct {
	t    *testing.T
	home string
	env  []string
	last *harness.Process // of run; nil after a wrong exit status, whose report has the output
}

func newComputer(t *testing.T, e *emulator) *computer {
	c := &computer{t: t, home: t.TempDir()}
	c.signIn(e, owner)
	t.Cleanup(func() {
		if t.Failed() && c.last != nil {
			t.Log(c.last)
		}
		stop := exec.Command(*blindpost, "daemon", "stop")
		stop.Env = c.env
		_ = stop.Run() // there may be none
	})
	return c
}

func (c *computer) signIn(e *emulator, as aws.Credentials) {
	c.env = append(e.clientEnvironment(as), "HOME="+c.home, "PATH="+c.t.TempDir())
}

func (c *computer) id() string {
	return strings.TrimSpace(c.run(0, "pair", "--print-id").Output.String())
}

// aws returns a function that runs an operation of `blindpost aws` on a stack, and checks its exit status and its width.
func (c *computer) aws(stack string) func(status int, args ...string) *harness.Process {
	return func(status int, args ...string) *harness.Process {
		c.t.Helper()
		p := c.run(status, append([]string{"aws", "--stack", stack, "--yes"}, args...)...)
		wantNarrow(c.t, p)
		if status != 0 {
			p.Lacks(allIsWell)
		}
		return p
	}
}

func (c *computer) start(args ...string) *harness.Process {
	c.t.Helper()
	return start(c.t, c.env, *blindpost, args...)
}

func (c *computer) run(status int, args ...string) *harness.Process {
	c.t.Helper()
	c.last = nil
	p := startUnlogged(c.t, c.env, *blindpost, args...)
	p.CloseInput()
	p.Ends(status)
	c.last = p
	return p
}

// ask puts a question to a sleeping phone, which a push has to wake.
func (c *computer) ask(p *phone, question string) {
	c.t.Helper()
	p.pushes.Take(phoneName)
	ask := c.start("ask", question)
	p.approve(question, ask)
}

const phoneName = "pocket"

// phone is subscribed to a push service on loopback, and connects only to approve.
type phone struct {
	*harness.Phone
	pushes *harness.PushService
}

func newPhone(t *testing.T, e *emulator) *phone {
	cert, err := e.server.GetCertificate(&tls.ClientHelloInfo{})
	must(t, err)
	pushes := harness.NewPushService(t, *cert)
	return &phone{harness.NewPhone(t, harness.PhoneOptions{TLS: e.client, Subscription: pushes.Subscribe(phoneName), Patience: waitTimeout}), pushes}
}

// approve waits for a push, says yes to the request with this title, and goes back to sleep when the command has ended.
func (p *phone) approve(title string, command *harness.Process) {
	p.pushes.Await(phoneName)
	p.Wake()
	defer p.Sleep()
	p.Approve(title)
	command.Ends(0)
}
