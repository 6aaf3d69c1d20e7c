package chat

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/rig"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/client/skald"
)

// fixture is a relay, and the folder for the state of an agent and its clients.
type fixture struct {
	t     *testing.T
	relay *localRelay
	ca    string
	dir   string
}

func newFixture(t *testing.T) *fixture {
	relay, ca := testRelay(t)
	return &fixture{t: t, relay: relay, ca: ca, dir: t.TempDir()}
}

func (h *fixture) flags(state string) []string {
	return []string{"--ca", h.ca, "--state", filepath.Join(h.dir, state)}
}

func (h *fixture) agent(more ...string) *harness.Process {
	h.t.Helper()
	return start(h.t, "agent", RunAgent, append(append(h.flags("agent.json"), "--relay", h.relay.url(skald.DefaultPath)), more...)...)
}

func (h *fixture) client(name string, more ...string) *harness.Process {
	h.t.Helper()
	return start(h.t, name, RunClient, append(append(h.flags(name+".json"), "--name", name), more...)...)
}

// pair pairs a client by answering the prompts of both commands.
func (h *fixture) pair(agent, client *harness.Process) {
	h.t.Helper()
	code := agent.Line(`{"v":1,`)
	client.Line("paste the line")
	client.Enter(code)
	client.Line("Paired.")
	agent.Line("wants in")
	agent.Enter("y")
	agent.Line("is in.")
	client.Line("Connected.")
	client.Line("The agent is online.")
}

func TestChatInBothDirections(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	agent.Line("namespace  ")
	agent.Line("Connected.")
	phone := h.client("phone")
	h.pair(agent, phone)
	agent.Line(`is called "phone"`)

	agent.Enter("the kettle is on")
	phone.Line("agent: the kettle is on")
	phone.Enter("coming")
	agent.Line("client 1 (phone): coming")
	phone.Enter("/live on the stairs")
	agent.Line("client 1 (phone) (live): on the stairs")
	phone.Enter("//bin/sh")
	agent.Line("client 1 (phone): /bin/sh")
	phone.Enter("/who")
	if line := phone.Line("Online: "); !strings.Contains(line, "agent") || !strings.Contains(line, "you") {
		t.Errorf("/who printed %q, want the agent and the phone itself", line)
	}

	t.Log("The phone sleeps; what is sent meanwhile waits for it.")
	phone.CloseInput()
	phone.Ends(0)
	agent.Line("Client 1 (phone) is away.")
	agent.Enter("/live are you there")
	agent.Line("Not delivered: client 1 (phone) is not online.")
	agent.Enter("first")
	agent.Line("the relay keeps this")
	agent.Enter("second")
	agent.Line("the relay keeps this")
	phone = h.client("phone")
	phone.Line("agent: first")
	phone.Line("agent: second")
	agent.Line("Client 1 (phone) is online.")

	t.Log("The agent sleeps; the same holds for it.")
	agent.Enter("/quit")
	agent.Line("Bye.")
	agent.Ends(0)
	phone.Line("Agent is away.")
	phone.Enter("good night")
	phone.Line("the relay keeps this")
	agent = h.agent()
	agent.Line("paired     with 1 client")
	agent.Line("1 of 1 client online.")
	agent.Line(": good night")
	agent.Prints(regexp.QuoteMeta(`Client 1 is called "phone".`))

	t.Log("The agent revokes the phone.")
	agent.Enter("/revoke 1")
	agent.Line("Client 1 (phone) is out")
	phone.Line("The agent has taken back its permission")
	phone.Ends(1)
	agent.Enter("anybody?")
	agent.Line("No client is paired, so this is not sent.")
	agent.Enter("/clients")
	agent.Line("revoked")

	t.Log("It can pair again.")
	agent.Enter("/pair")
	phone = h.client("phone", "--pair", agent.Line(`{"v":1,`))
	phone.Line("Paired.")
	agent.Line("wants in")
	agent.Enter("/allow 1")
	agent.Line("is in.")
	phone.Line("Connected.")
	agent.Enter("welcome back")
	phone.Line("agent: welcome back")
}

func TestChatWithTwoClients(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent("--yes")
	code := agent.Line(`{"v":1,`)
	one := h.client("one", "--pair", code)
	agent.Line("is in.")
	one.Line("Connected.")

	t.Log("A code is good for one client.")
	late := h.client("late", "--pair", code)
	late.Line("Not paired: the pairing code was used before")
	late.Ends(1)

	agent.Enter("/pair")
	two := h.client("two")
	two.Line("paste the line")
	two.Enter("no code at all")
	two.Line("Not paired: ")
	t.Log("A terminal may have broken the line when it was copied.")
	fresh := agent.Line(`{"v":1,`)
	two.Enter(fresh[:100])
	two.Enter(fresh[100:200])
	two.Enter(fresh[200:])
	two.Line("Paired.")
	agent.Line("is in.")
	two.Line("Connected.")

	agent.Line(`is called "two"`)
	agent.Enter("to both")
	one.Line("agent: to both")
	two.Line("agent: to both")
	agent.Enter("/to 2 only two")
	two.Line("agent: only two")
	agent.Enter("/to 1")
	agent.Line("goes to client 1 (one) only")
	agent.Enter("only one")
	one.Line("agent: only one")
	agent.Enter("/to all")
	agent.Enter("both again")
	one.Line("agent: both again")
	two.Line("agent: both again")
	if strings.Contains(two.Output.String(), "only one") || strings.Contains(one.Output.String(), "only two") {
		t.Error("a message reached a client that it was not for")
	}

	t.Log("Commands that make no sense say so.")
	for command, answer := range map[string]string{
		"/allow 1":    "Client 1 (one) is already authorized",
		"/deny 1":     "is not waiting for approval",
		"/to 7 hello": "Which client?",
		"/revoke me":  "Which client?",
		"/live":       "/live TEXT",
		"/nonsense":   "Unknown command /nonsense",
	} {
		agent.Enter(command)
		agent.Line(answer)
	}
}

func TestAgentTurnsAClientAway(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	phone := h.client("phone", "--pair", agent.Line(`{"v":1,`))
	phone.Line("The agent has to let this client in.")
	agent.Line("wants in")
	agent.Enter("n")
	agent.Line("Client 1 is turned away.")
	agent.Enter("/clients")
	agent.Line("turned away")
	phone.Signal(os.Interrupt)
	phone.Ends(0)
}

func TestChatSurvivesARestartOfTheRelay(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	phone := h.client("phone")
	h.pair(agent, phone)
	agent.Line("is called")
	h.relay.restart(t)
	phone.Line("Connection lost: the relay is shutting down.")
	phone.Enter("still there?")
	phone.Line("Connected again.")
	agent.Line("Connected again.")
	agent.Line("client 1 (phone): still there?")
}

func TestChatByPipe(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent("--yes", "--stay")
	code := agent.Line(`{"v":1,`)
	agent.CloseInput()

	t.Log("All input is there before the client has even paired.")
	pipe := h.client("pipe")
	pipe.Enter(code)
	pipe.Enter("one")
	pipe.Enter("two")
	pipe.CloseInput()
	pipe.Ends(0)
	agent.Line("client 1 (pipe): one")
	agent.Line("client 1 (pipe): two")

	agent.Signal(os.Interrupt)
	agent.Ends(0)
}

func TestChatThatCannotBegin(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	agent.Line("Connected.")

	second := h.agent()
	second.Line("Another process is using this state file")
	second.Ends(1)

	shared := filepath.Join(h.dir, "shared.json")
	if err := os.WriteFile(shared, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	open := h.client("shared")
	open.Line("has mode 0644, so others may use it; want 0600")
	open.Ends(1)

	realDir, err := filepath.EvalSymlinks(h.dir)
	if err != nil {
		t.Fatal(err)
	}
	damaged := filepath.Join(realDir, "damaged.json")
	if err := os.WriteFile(damaged, []byte(`{"v":1,`), 0o600); err != nil {
		t.Fatal(err)
	}
	broken := h.client("damaged")
	if line := broken.Line("Failed to load state"); !strings.Contains(line, damaged) || !strings.Contains(line, "put a copy of it back") {
		t.Errorf("a damaged state file gave %q, want its path and advice to restore it", line)
	}
	broken.Ends(1)

	wrongRole := start(t, "client", RunClient, h.flags("agent.json")...)
	wrongRole.Ends(1)

	unpaired := h.client("unpaired")
	unpaired.CloseInput()
	unpaired.Line("Not paired.")
	unpaired.Ends(1)

	noFile := h.client("nofile", "--pair", "@"+filepath.Join(h.dir, "none"))
	noFile.Line("Not paired: ")
	noFile.Ends(1)

	untrusted := start(t, "agent", RunAgent, "--relay", h.relay.url(skald.DefaultPath), "--state", filepath.Join(h.dir, "untrusted.json"))
	untrusted.Line("certificate is not trusted")
	untrusted.Signal(os.Interrupt)
	untrusted.Ends(0)

	t.Log("The end of the input does not hide that there is no connection.")
	other := filepath.Join(h.dir, "other.json")
	silent := start(t, "agent", RunAgent, "--relay", h.relay.url(skald.DefaultPath), "--state", other)
	silent.CloseInput()
	silent.Line("certificate is not trusted")
	silent.Line("there was no connection")
	silent.Ends(1)

	insecure := start(t, "agent", RunAgent, "--insecure", "--relay", h.relay.url(skald.DefaultPath), "--state", filepath.Join(h.dir, "insecure.json"))
	insecure.Line("Careful, --insecure")
	insecure.Line("Connected.")
}

func TestChatSaysThatAMailboxIsFull(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	limits := rig.OpenLimits()
	limits.Relay.MailboxCap = 1
	h.relay.node.SetLimits(limits)
	agent := h.agent("--yes")
	phone := h.client("phone", "--pair", agent.Line(`{"v":1,`))
	agent.Line("is called")
	phone.Enter("/quit")
	agent.Line("is away.")
	agent.Enter("one is kept")
	agent.Line("the relay keeps this")
	agent.Enter("two is not")
	agent.Line("Not sent to client 1 (phone): the recipient's mailbox at the relay is full")
	agent.CloseInput()
	agent.Ends(1)
	wantTimes(t, agent, 1, "the relay keeps this")
}

func TestAWrongWillIsAUsageError(t *testing.T) {
	state := filepath.Join(t.TempDir(), "s.json")
	for want, args := range map[string][]string{
		"need --json":           {"--will-after=10m"},
		"needs --will-after":    {"--json", "--will-body={}"},
		"from three minutes":    {"--json", "--will-after=2m"},
		"to 35 days":            {"--json", "--will-after=36d"},
		"must be a JSON object": {"--json", "--will-after=10m", "--will-body=offline"},
	} {
		wrong := start(t, "agent", RunAgent, append(args, "--state", state)...)
		wrong.Ends(2)
		wrong.Line(want)
	}
}

func TestChatFlags(t *testing.T) {
	commands := map[string]func(context.Context, cli.Env, []string) int{"agent": RunAgent, "client": RunClient}
	for name, run := range commands {
		t.Run(name, func(t *testing.T) {
			help := start(t, name, run, "--help")
			help.Ends(0)
			for _, flag := range []string{"--ca", "--connect-timeout", "--insecure", "--state", "--stay"} {
				help.Line(flag)
			}
			for _, args := range [][]string{{"--nonsense"}, {"extra"}, {"--stay=perhaps"}, {"--connect-timeout=-1s"}} {
				wrong := start(t, name, run, args...)
				wrong.Ends(2)
				wrong.Line("--help")
			}
			badURL := start(t, name, run, "--relay", "ftp://localhost", "--state", filepath.Join(t.TempDir(), "s.json"))
			badURL.Line("must begin with wss:// or https://")
			badURL.Ends(2)
			plain := start(t, name, run, "--relay", "ws://relay.invalid/v1/ws", "--state", filepath.Join(t.TempDir(), "s.json"))
			plain.Line("over TLS only")
			plain.Ends(1)
		})
	}
}
