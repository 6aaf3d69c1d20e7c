package hook

import (
	"context"
	"fmt"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// This file connects the two parts of a waiting hook. A waiter decides when a coding agent's prompt rings the phone,
// and a delivery passes the phone's answer back.

func (c *command) watch(j job) *presence.Watch {
	return presence.Start(c.Env, presence.Dir(c.State), j.Terminal.Processes)
}

func observe(p *agents.Prompt, t agents.Terminal) func() agents.Stage {
	if p.Observe == nil {
		return func() agents.Stage { return agents.Unknown }
	}
	return p.Observe(t)
}

// isContested reports whether another program, such as a second hook, may answer the prompt.
func isContested(p *agents.Prompt, t agents.Terminal) bool {
	return p.Contested != nil && p.Contested(t)
}

// serve waits until a prompt is over, and rings the phone when that is due. removed reports whether a later event has
// ended the prompt.
func (c *command) serve(ctx context.Context, p *agents.Prompt, j job, user desk, removed func() bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !p.EndOfTurn {
		j.Marker.setServed()
	}
	p.Notice.Replace = markerName(p.Key)
	deadline := time.Now().Add(c.wait)
	w := &waiter{
		prompt: p, headless: j.Terminal.Headless, contested: isContested(p, j.Terminal),
		idle: c.idle, finishedAfter: c.finishedAfter, hold: c.hold,
		desk: user, stage: observe(p, j.Terminal), removed: removed,
	}
	d := &delivery{command: c, prompt: p, terminal: j.Terminal, claim: w.claimForAnswer}
	if c.lines != nil {
		d.listenToPlugin(cancel)
	}
	w.ring = func(ctx context.Context) error {
		if p.DedupeNote != nil && !c.markers().tryAddNote(*p.DedupeNote) {
			return nil
		}
		deliver := func(r card.Response) inbox.Outcome { return d.deliver(ctx, r) }
		switch {
		case p.Card == nil:
			return c.notify(ctx, p, c.wait)
		case j.Terminal.Headless:
			return c.askForScript(ctx, p, deadline, deliver)
		}
		return c.ask(ctx, p, deadline, c.wait, deliver)
	}
	err := w.run(ctx, deadline)
	if d.woken {
		return errReplyToModel
	}
	return err
}

// delivery passes the phone's answer to a coding agent.
type delivery struct {
	*command
	prompt   *agents.Prompt
	terminal agents.Terminal
	// claim reserves the prompt for the phone's answer, and returns inbox.Late if the prompt is already over.
	claim func() inbox.Outcome
	// verdict receives the line in which the coding agent's plugin says how the prompt ended. It is nil without a
	// plugin.
	verdict chan string
	// woken says that the answer went to standard error, which reaches the model only if the hook exits with status 2.
	woken bool
}

// listenToPlugin calls ended when the plugin has said what became of the prompt.
func (d *delivery) listenToPlugin(ended func()) {
	d.verdict = make(chan string, 1)
	go func() {
		line, _ := d.lines.ReadSlice('\n')
		d.verdict <- strings.TrimSpace(string(line))
		ended()
	}()
}

// deliver passes an answer to the coding agent, unless the prompt is over. It returns what the phone is told: Taken if
// the answer has decided the prompt, Passed if its effect is uncertain, and Late if it had none.
func (d *delivery) deliver(ctx context.Context, r card.Response) inbox.Outcome {
	outcome := d.claim()
	if outcome == inbox.Late {
		return outcome
	}
	if r.Yes && !d.prompt.EndOfTurn {
		d.markers().addApproval(d.prompt.Key)
	}
	var err error
	switch out := d.prompt.Answer(r); {
	case out.Run != nil:
		err = out.Run(ctx, d.terminal)
	case out.Wake != "":
		_, err = fmt.Fprintln(d.Env.Stderr, out.Wake)
		d.woken = true
		outcome = inbox.Passed // the model is free to ignore it
	case out.JSON != nil:
		err = askcmd.PrintJSON(d.Env.Stdout, out.JSON)
		if d.verdict != nil {
			outcome = d.pluginOutcome()
		}
	}
	if err != nil {
		d.Note("%v", err)
		return inbox.Late
	}
	return outcome
}

// pluginOutcome waits for a plugin to say what an answer did.
func (d *delivery) pluginOutcome() inbox.Outcome {
	select {
	case word := <-d.verdict:
		switch word {
		case "taken":
			return inbox.Taken
		case "late", "terminal":
			return inbox.Late
		}
	case <-time.After(noticeWait):
	}
	return inbox.Passed
}
