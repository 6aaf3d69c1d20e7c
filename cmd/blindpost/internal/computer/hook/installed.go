package hook

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/inbox"
)

// The coding agent starts one hook process for each event. A process that waits for the user creates a marker file, and
// the process of a later event removes that file to end the wait. A run is headless if nobody sees its prompts, and
// hosted if another program, such as an editor, shows them.

// installed serves the entries that `hook install` has written.
func (c *command) installed(ctx context.Context) error {
	agent, err := findAgent(c.agent)
	if err != nil {
		return err
	}
	stdin := c.Env.Stdin
	if agent.Plugin != nil {
		c.lines = bufio.NewReader(stdin)
		stdin = &firstLine{from: c.lines}
	}
	in, ok, err := c.read(ctx, stdin)
	if !ok {
		return err
	}
	event := c.readEvent(agent, in)
	if event.AsksForClient {
		t := c.locate(agent, in)
		return askcmd.PrintJSON(c.Env.Stdout, object{"headless": t.Headless, "setting": c.switchOf(t)})
	}
	if agent.FinalEvent != "" && in.Event() == agent.FinalEvent {
		remarks := c.markers().remarks(event.Ends)
		c.markers().record(event)
		return remarks
	}
	c.markers().record(event)
	if event.NewTurn != nil {
		c.warnOfInvalidHookVariable(agent, in, *event.NewTurn)
	}
	if event.Prompt == nil {
		if len(event.Notes) == 0 && needsDenial(in) {
			return c.refuse(in.Event())
		}
		return nil
	}
	// The marker comes first, because the call may be running already, and its end must find the marker.
	marker, err := c.markers().add(event.Prompt.Key)
	if err != nil {
		return c.leaveToTerminal(err)
	}
	j := job{Terminal: c.locate(agent, in), Marker: marker, Input: in}
	return c.finish(agent, event.Prompt, j, c.begin(ctx, event.Prompt, j))
}

func (c *command) locate(agent agents.Agent, in agents.Input) agents.Terminal {
	all := presence.List()
	return agent.Locate(c.Env, in, all, all.Ancestry(os.Getppid()))
}

func (c *command) markers() markers { return markers{presence.Dir(c.State)} }

func (c *command) readEvent(agent agents.Agent, in agents.Input) agents.Event {
	return agent.Read(agents.Setting{Env: c.Env, Replies: c.replies, HasNote: c.markers().hasNote}, in)
}

// begin decides how the hook of an event serves its prompt.
func (c *command) begin(ctx context.Context, p *agents.Prompt, j job) error {
	headless := j.Terminal.Headless
	switch {
	case !c.isEnabled(j.Terminal), c.isCovered(p, j):
		return nil
	case headless && p.AutoReviewed:
		return nil
	case headless && (p.EndOfTurn || p.Card == nil):
		// A script waits for the coding agent to end, so no reply is asked for.
		p.Notice.Replace = markerName(p.Key)
		if p.Repeated {
			p.Notice.Priority = inbox.PriorityLow
		}
		return c.notify(ctx, p, noticeWait)
	case p.AutoReviewed, p.EndOfTurn && j.Terminal.Hosted:
		return errHandOver
	}
	// If the coding agent has a server that takes answers, a separate process serves the prompt with its own connection.
	if server := dialAgentServer(ctx, p, j.Terminal); server != nil {
		server.Close()
		return errHandOver
	}
	watch := c.watch(j)
	defer watch.Close()
	return c.serve(ctx, p, j, watch, j.Marker.isRemoved)
}

// finish ends a hook. It removes the marker, unless another process takes over.
func (c *command) finish(a agents.Agent, p *agents.Prompt, j job, err error) error {
	if errors.Is(err, errHandOver) {
		err = c.handOver(j)
		if err == nil {
			return nil
		}
	}
	j.Marker.remove()
	if errors.Is(err, errReplyToModel) {
		return err
	}
	if err != nil && j.Terminal.Headless {
		c.giveUp(a, p, j, err)
		return nil
	}
	return c.leaveToTerminal(err)
}

// isCovered reports whether the phone has heard of a prompt already, or will through another hook.
func (c *command) isCovered(p *agents.Prompt, j job) bool {
	if p.DedupeNote != nil && c.markers().hasNote(*p.DedupeNote) {
		return true
	}
	if !p.CatchAll {
		return false
	}
	// Another hook can be waiting for this dialog only if the coding agent has reported that it is shown.
	currentStage := observe(p, j.Terminal)
	return currentStage() != agents.Pending && c.markers().hasServedDialog(p.Key)
}

// firstLine reads up to and including the first line break, and no further.
type firstLine struct {
	from  *bufio.Reader
	ended bool
}

func (l *firstLine) Read(buffer []byte) (n int, _ error) {
	for n < len(buffer) && !l.ended {
		b, err := l.from.ReadByte()
		if err != nil {
			return n, err
		}
		buffer[n] = b
		n++
		l.ended = b == '\n'
	}
	if l.ended {
		return n, io.EOF
	}
	return n, nil
}
