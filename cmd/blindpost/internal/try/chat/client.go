package chat

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"os"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/shared/client/skald"
)

const clientAbout = `Run a Skald client, like a phone: pair with an agent using its pairing code, chat with
it and answer its requests. The relay carries the messages and cannot read them.`

// A client that awaits the agent's approval reconnects every approvalPollInterval. After
// approvalPollDuration it falls back to the library's own backoff.
const (
	approvalPollInterval = 3 * time.Second
	approvalPollDuration = 5 * time.Minute
)

// clientChat is the client's side of a chat. Its timer triggers the next poll for approval, or ends
// the wait for the agent's list of requests.
type clientChat struct {
	*chatLoop
	client *skald.Client
	relay  string // "" for the one of the pairing code
	name   string // of this device

	// needsHello is true if this client has not introduced itself since it paired.
	needsHello bool
	// pairingUnconfirmed is true if the relay has not confirmed the pairing yet.
	pairingUnconfirmed bool
	// polling is true while the client polls for the agent's approval, which it began at pollingSince.
	polling      bool
	pollingSince time.Time

	// open holds the agent's open requests, newest first. hasList is true once the first list has
	// arrived, or the wait for it has timed out.
	open    []openRequest
	hasList bool
	unacked []sentResponse
}

var _ party = (*clientChat)(nil)

// clientSession gives a client the methods of an agent. Its only recipient is the agent.
type clientSession struct{ *skald.Client }

func (c clientSession) Send(ctx context.Context, _ skald.PublicKey, p skald.Payload, live bool) error {
	return c.Client.Send(ctx, p, live)
}

func (c clientSession) Submit(ctx context.Context, _ skald.PublicKey, p skald.Payload, options ...skald.SubmitOption) (*skald.Receipt, error) {
	return c.Client.Submit(ctx, p, options...)
}

// RunClient is `blindpost client`.
func RunClient(ctx context.Context, e cli.Env, args []string) int {
	c := &clientChat{}
	var code string
	f := c.flags(e, &code)
	if status, ok := f.parse(e, args); !ok {
		return status
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.chatLoop = newChatLoop(ctx, e, f)
	s := c.screen
	c.party = c
	c.relay = f.relay
	c.commands = append(c.ownCommands(), c.commands...)
	options, err := f.dial(s)
	if err != nil {
		return chatFailed(s, err)
	}
	store, err := skald.OpenFileStore(f.state)
	if err != nil {
		return chatFailed(s, err)
	}
	defer func() { _ = store.Close() }()
	c.client, err = skald.NewClient(skald.ClientConfig{
		Config: c.config(store, options),
		URL:    f.relay,
	})
	if err != nil {
		return chatFailed(s, err)
	}
	c.session = clientSession{c.client}
	s.Note("Blindpost client\n  key        %s\n  state      %s", shownKey(c.client.Identity().PublicKey()), f.state)
	if _, paired := c.client.Agent(); code != "" || !paired {
		if status, ok := c.pair(ctx, code); !ok {
			return status
		}
	}
	agent, _ := c.client.Agent()
	s.Note("  agent      %s\n  digits     %s\n/help lists what you can type.", shownKey(agent.Key), c.digits())
	return c.run(ctx)
}

func (c *clientChat) explain(err error) string { return dial.Explain(err) }

// refused handles the refusal of a client that the agent has not allowed yet. That is not a
// failure: the client waits for a person.
func (c *clientChat) refused(err error) bool {
	if !skald.IsCode(err, skald.CodeUnauthorized) {
		return false
	}
	if !c.polling {
		c.polling = true
		c.pollingSince = time.Now()
		c.screen.Print("The agent has to let this client in. Compare these digits with those that it shows:\n\n    %s\n", c.digits())
		c.screen.Note("If they are the same, answer yes there; if not, the relay has substituted its own keys. Waiting …")
	}
	if time.Since(c.pollingSince) < approvalPollDuration {
		c.timer = time.After(approvalPollInterval)
	}
	return true
}

// digits are the fingerprint of the pairing.
func (c *clientChat) digits() string {
	f, _ := c.client.Fingerprint()
	return f.String()
}

// tick asks again whether the agent has let us in, or ends the wait for its list.
func (c *clientChat) tick(ctx context.Context) {
	if c.isConnected {
		c.stopWaitingForList(ctx)
	} else if c.polling {
		c.client.Reconnect()
	}
}

// connected introduces this client to an agent that has let it in.
func (c *clientChat) connected(ctx context.Context) {
	c.polling = false
	if c.pairingUnconfirmed {
		c.pairingUnconfirmed = false
		c.screen.Note("Paired.")
	}
	agent, _ := c.client.Agent()
	if c.online[agent.Key] {
		c.screen.Note("The agent is online.")
	} else {
		c.screen.Note("The agent is away: messages that the relay accepts are delivered later.")
	}
	if c.needsHello || c.online[agent.Key] {
		c.introduce(ctx)
	}
	if c.online[agent.Key] {
		c.askForList(ctx)
	}
	c.timer = time.After(listWait)
}

// introduce tells the agent the name of this client. An agent does not keep names over
// a restart.
func (c *clientChat) introduce(ctx context.Context) {
	p, err := c.client.NewPayload(skald.KindHello, skald.Hello{Device: skald.DeviceInfo{
		Platform:   "android", // Skald has no name for a terminal
		Model:      clientModel,
		AppVersion: cli.BuildInfo().Version,
		Name:       c.name,
	}})
	if err == nil {
		err = c.client.Send(ctx, p, false)
	}
	if err == nil {
		c.needsHello = false
		c.sentWithoutReceipt = true
	} else if !errors.Is(err, skald.ErrNotConnected) {
		c.screen.Warn("Failed to send this client's name to the agent: %s.", dial.Explain(err))
	}
}

// event shows messages.
func (c *clientChat) event(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.PresenceChange:
		if agent, _ := c.client.Agent(); e.Online && e.Peer == agent.Key {
			c.introduce(ctx)
			c.askForList(ctx)
		}
	case skald.Message:
		switch e.Payload.Kind {
		case skald.KindAck:
			c.acked(e.Payload)
		case skald.KindInboxUpdate:
			c.updateList(ctx, e)
		default:
			c.received(e, c.who(e.From), payloadText(e.Payload))
		}
	}
}

// say sends a line to the agent.
func (c *clientChat) say(ctx context.Context, text string, live bool) {
	if _, err := parseCode(text); err == nil {
		c.screen.Warn("That is a pairing code, and this client is paired already. To pair again: `blindpost client --pair CODE`")
		return
	}
	agent, _ := c.client.Agent()
	c.send(ctx, agent.Key, "the agent", kindChat, chatText{Text: unslash(text)}, live)
}

func (c *clientChat) answer(context.Context, line) bool { return false }

func (c *clientChat) who(key skald.PublicKey) string {
	agent, _ := c.client.Agent()
	switch key {
	case agent.Key:
		return "agent"
	case c.client.Identity().PublicKey():
		return "you"
	}
	return "another client (key " + shownKey(key) + ")"
}

func (c *clientChat) ended(err error) {
	if errors.Is(err, skald.ErrRevoked) {
		c.screen.Warn("The agent has taken back its permission, or the relay has forgotten this client. To pair again: `blindpost client --pair CODE`")
	} else {
		c.screen.Warn("Stopped: %s.", dial.Explain(err))
	}
}

func (c *clientChat) flags(e cli.Env, code *string) *chatFlags {
	f := newChatFlags(e, "client", clientAbout, "", "`url` of the relay, instead of the one in the pairing code")
	f.StringVar(code, "pair", "", "pairing `code` as the agent shows it, or the link of 'blindpost pair'; @FILE reads it from a file, - from standard input. An unpaired client prompts for it")
	hostname, _ := os.Hostname()
	f.StringVar(&c.name, "name", cmp.Or(hostname, "blindpost client"), "`name` that the agent sees")
	return f
}

// ClientFlags are the flags of `blindpost client`.
func ClientFlags() *flag.FlagSet { return new(clientChat).flags(cli.Env{}, new(string)).FlagSet }
