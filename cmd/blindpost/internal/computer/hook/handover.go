package hook

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// Some coding agents are blocked while their hook runs. To unblock one and still ring the phone later, the hook passes
// its prompt to a detached copy of this program, and exits.

// takeOverWord is the argument of that copy.
const takeOverWord = "take-over"

// job is a prompt that is being served. It is the standard input of the process that takes over.
type job struct {
	Terminal agents.Terminal
	Marker   marker
	Input    agents.Input
}

func (c *command) handOver(j job) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, append([]string{"hook", takeOverWord}, c.args...)...) //nolint:gosec // this program, and no shell
	cmd.Env = c.Env.Environ
	daemon.Detach(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(stdin).Encode(j), stdin.Close(), cmd.Process.Release())
}

// takeOver runs in the detached copy. It reads the job from standard input, and waits until the prompt is over. If the
// coding agent has a server that accepts answers, the phone answers through that.
func (c *command) takeOver(ctx context.Context) error {
	agent, err := findAgent(c.agent)
	if err != nil {
		return err
	}
	var j job
	if err := json.NewDecoder(c.Env.Stdin).Decode(&j); err != nil {
		return err
	}
	defer j.Marker.remove()
	if err := j.Input.Parse(); err != nil {
		return err
	}
	p := c.readEvent(agent, j.Input).Prompt
	if p == nil {
		return errors.New("there is nothing to wait for")
	}
	p.Blocking = false
	// Send only a notification for a dialog, which only the original hook could have answered. The same goes for a
	// session inside another program, such as an editor, which would be blocked by a hook that asks for a reply.
	if !p.EndOfTurn || j.Terminal.Hosted {
		p.Card = nil
	}
	watch := c.watch(j)
	defer watch.Close()

	if server := dialAgentServer(ctx, p, j.Terminal); server != nil {
		defer server.Close()
		shared, err := c.awaitPrompt(ctx, server, p.Key, func() bool { return j.Marker.isRemoved() || watch.Ended() })
		if shared != nil {
			return c.serve(ctx, shared, j, watch, func() bool { return false }) // the server says when it is over
		}
		if err == nil {
			return nil
		}
	}
	if p.AutoReviewed {
		return nil
	}
	return c.serve(ctx, p, j, watch, j.Marker.isRemoved)
}

// dialAgentServer returns the coding agent's server, or nil if the hook has to do without.
func dialAgentServer(ctx context.Context, p *agents.Prompt, t agents.Terminal) agents.Server {
	if p.Dial == nil || t.Headless {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, noticeWait)
	defer cancel()
	server, _ := p.Dial(ctx)
	return server
}

// awaitPrompt returns neither a prompt nor an error if the call is decided without one, by a reviewer or another hook.
func (c *command) awaitPrompt(ctx context.Context, server agents.Server, key agents.Key, isOver func() bool) (*agents.Prompt, error) {
	ctx, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	go func() {
		for !isOver() && ctx.Err() == nil {
			time.Sleep(lookEvery)
		}
		cancel()
	}()
	key.Call = "claims"
	p, err := server.Await(ctx, func(id string) bool { return c.markers().tryAddNote(agents.Note{Key: key, Text: id}) })
	if p == nil && ctx.Err() != nil {
		return nil, nil
	}
	return p, err
}
