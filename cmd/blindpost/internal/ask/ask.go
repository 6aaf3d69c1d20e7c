package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/client/skald"
)

const askAbout = `Ask the paired phones for an approval, and wait for the first answer.
With --choice or --text, ask a question and print its answer.

Exit status: 0 approved or answered, 1 rejected, 2 misuse (this help too),
3 timed out, 4 could not ask, 130 interrupted.
A question exits 0 for ANY answer, also for "no": check what it prints.
Put -- before a TEXT that comes from a variable.`

// maxTimeout is how long a relay keeps a message.
const maxTimeout = skald.Freshness

type askCommand struct {
	*command
	request skald.Request
	timeout time.Duration
	json    bool
}

func newAsk(e cli.Env) *askCommand {
	c := &askCommand{command: newCommand(e, "ask", "[flags] [--] TEXT", askAbout)}
	c.StringVar(&c.request.Detail, "detail", "", "`text` to show below the request; - reads it from standard input")
	c.Func("choice", "a possible `answer`; give at least two, unless they are suggestions for --text", func(s string) error {
		if strings.TrimSpace(s) == "" || slices.Contains(c.request.Choices, s) {
			return errors.New("it is empty or comes twice")
		}
		c.request.Choices = append(c.request.Choices, strings.ToValidUTF8(s, "\uFFFD"))
		return nil
	})
	c.BoolVar(&c.request.FreeText, "text", false, "ask for a free-text answer")
	c.DurationVar(&c.timeout, "timeout", 10*time.Minute, "`time` to wait for an answer")
	c.BoolVar(&c.json, "json", false, "print the outcome as one line of JSON")
	return c
}

// AskFlags are the flags of `blindpost ask`.
func AskFlags() *flag.FlagSet { return newAsk(cli.Env{}).FlagSet }

// outcome is what --json prints.
type outcome struct {
	Status string  `json:"status"`
	Answer *string `json:"answer,omitempty"`
	Reason string  `json:"reason,omitempty"`
	Phone  string  `json:"phone,omitempty"`
	Cut    bool    `json:"cut,omitempty"`
	Error  string  `json:"error,omitempty"`
}

var failureNames = map[int]string{statusMisuse: "misuse", statusTimedOut: "timeout", statusFailed: "failed", statusInterrupted: "interrupted"}

// RunAsk is `blindpost ask`.
func RunAsk(ctx context.Context, e cli.Env, args []string) int {
	c := newAsk(e)
	if err := c.read(ctx, args); ctx.Err() != nil {
		return c.failed(statusInterrupted, context.Cause(ctx))
	} else if err != nil {
		return c.failed(statusMisuse, err)
	}
	r, err := c.do(ctx, askd.Call{Op: askd.OpAsk, Request: c.request, Deadline: time.Now().Add(c.timeout)})
	if err == nil && r.Answer == nil {
		err = errors.New("the background process has given no answer")
	}
	if err != nil {
		return c.failed(failureStatus(ctx, err), err)
	}
	status, o := statusRejected, outcome{Status: "rejected", Reason: r.Answer.Text, Phone: r.Phone, Cut: r.Answer.Cut}
	switch {
	case c.request.IsQuestion():
		status, o.Status, o.Answer, o.Reason = 0, "answered", &r.Answer.Text, ""
	case r.Answer.Approved:
		status, o.Status = 0, "approved"
	}
	if err := c.print(o); err != nil {
		return c.fail(statusFailed, fmt.Errorf("failed to print the answer: %w", err))
	}
	return status
}

func (c *askCommand) read(ctx context.Context, args []string) (err error) {
	r := &c.request
	if r.Text, err = c.parseText(args); err != nil {
		return err
	}
	switch {
	case c.timeout <= 0 || c.timeout > maxTimeout:
		return fmt.Errorf("--timeout is above 0 and at most %v", maxTimeout)
	case len(r.Choices) == 1 && !r.FreeText:
		// Also what `ask "$text" --detail more` becomes if $text is "--choice".
		return errors.New("one --choice is no choice: give two, or add --text")
	case r.Detail == "-":
		detail, err := readAll(ctx, c.env.Stdin, askd.MaxText)
		if err != nil {
			return fmt.Errorf("--detail: %w", err)
		}
		r.Detail = strings.TrimRight(string(detail), "\r\n")
	}
	return nil
}

func (c *askCommand) failed(status int, err error) int {
	if c.json && !errors.Is(err, flag.ErrHelp) {
		_ = printJSON(c.env.Stdout, outcome{Status: failureNames[status], Error: err.Error()}) // the status says it too
	}
	return c.fail(status, err)
}

func (c *askCommand) print(o outcome) error {
	if c.json {
		return printJSON(c.env.Stdout, o)
	}
	if o.Cut {
		c.note("the request was too long, so the phone has shown only its beginning, marked as cut")
	}
	if o.Answer == nil {
		if o.Reason != "" {
			o.Reason = ": " + terminal.Sanitize(o.Reason)
		}
		c.note("%s on %s%s", o.Status, o.Phone, o.Reason)
		return nil
	}
	answer := *o.Answer
	if _, _, isTerminal := terminal.Size(c.env.Stdout); isTerminal {
		answer = terminal.Sanitize(answer)
	}
	_, err := fmt.Fprintln(c.env.Stdout, answer)
	return err
}
