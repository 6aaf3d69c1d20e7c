package hook

import (
	"context"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// A prompt reaches the phone either as a card, which the user can answer, or as a notice, which is a plain
// notification. A headless run is a coding agent that a script has started, so that nobody sees its prompts.

const (
	// noticeWait bounds a notice for which the coding agent waits.
	noticeWait = 10 * time.Second
	// pastedConnectWait is how long a hook from --print-config waits for the relay. It is short, because the terminal
	// may not show the prompt until the hook has ended.
	pastedConnectWait = 10 * time.Second
	// headlessConnectWait is how long a script is kept waiting for the relay.
	headlessConnectWait = time.Minute
)

// ask shows a prompt's card, and gives up after connectWait without the relay. deliver passes the answer to the coding
// agent, and returns what the phone is told.
func (c *command) ask(ctx context.Context, p *agents.Prompt, deadline time.Time, connectWait time.Duration, deliver func(card.Response) inbox.Outcome) error {
	options := daemon.Options{Timeout: time.Until(deadline), ConnectTimeout: connectWait}
	if !p.EndOfTurn { // after a turn, standard error may go to the model
		options.Warn = func(w ipc.Warning) { c.Note("%s", w.Text) }
	}
	_, err := c.Client().AskCard(ctx, *p.Card, options, func(a daemon.Answer) inbox.Outcome { return deliver(a.Response) })
	hasNotice := errors.Is(err, ipc.ErrCannotShow)
	if errors.Is(err, ipc.ErrTooLarge) && !hasNotice {
		return errors.Join(err, c.notify(ctx, p, noticeWait))
	}
	return err
}

// askForScript is ask for a headless run. It also gives up if the relay is lost after it has taken the card.
func (c *command) askForScript(ctx context.Context, p *agents.Prompt, deadline time.Time, deliver func(card.Response) inbox.Outcome) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(c.Client().AwaitOutage(ctx, headlessConnectWait)) }()
	return c.ask(ctx, p, deadline, headlessConnectWait, deliver)
}

// notify sends a prompt's notice. The end of ctx takes it back while it is still on this computer.
func (c *command) notify(ctx context.Context, p *agents.Prompt, wait time.Duration) error {
	_, err := c.Client().Notify(ctx, p.Notice, daemon.Options{Timeout: wait, ConnectTimeout: wait})
	return err
}
