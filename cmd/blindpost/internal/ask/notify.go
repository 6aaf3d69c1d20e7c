package ask

import (
	"context"
	"errors"
	"flag"
	"time"

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/inbox"
)

const notifyAbout = `Send a notification to the paired phones.

Exit status: 0 the relay has accepted it for every phone, 2 misuse (this help too),
4 it has not, 130 interrupted.
Put -- before a TEXT that comes from a variable.`

type notifyCommand struct {
	*command
	title   string
	timeout time.Duration
}

func newNotify(e cli.Env) *notifyCommand {
	c := &notifyCommand{command: newCommand(e, "notify", "[flags] [--] TEXT", notifyAbout)}
	c.StringVar(&c.title, "title", "", "`text` above the notification (default: this computer's name)")
	c.DurationVar(&c.timeout, "timeout", 2*time.Minute, "`time` to wait for a relay that is slow or limits the rate")
	return c
}

// NotifyFlags are the flags of `blindpost notify`.
func NotifyFlags() *flag.FlagSet { return newNotify(cli.Env{}).FlagSet }

// RunNotify is `blindpost notify`.
func RunNotify(ctx context.Context, e cli.Env, args []string) int {
	c := newNotify(e)
	text, err := c.parseText(args)
	if err == nil && c.timeout <= 0 {
		err = errors.New("--timeout is not above 0")
	}
	if err != nil {
		return c.fail(statusMisuse, err)
	}
	call := askd.Call{Op: askd.OpNotify, Notification: inbox.Notification{Title: c.title, Body: text}, Deadline: time.Now().Add(c.timeout)}
	if _, err := c.do(ctx, call); err != nil {
		return c.fail(failureStatus(ctx, err), err)
	}
	return 0
}
