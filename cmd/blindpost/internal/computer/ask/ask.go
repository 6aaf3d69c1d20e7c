package ask

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/picture"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

const askAbout = `Ask the paired phones for an approval, and wait for the first answer.
With --choice or --text, ask a question and print its answer.
With - as TEXT it reads standard input.

Exit status: 0 approved or answered, 1 rejected, 2 usage error or --help,
3 timed out, 4 could not ask, 130 interrupted.
A question exits 0 for ANY answer, even for "no": check what it prints.
Put -- before a TEXT that comes from a variable.`

type askCommand struct {
	*sender
	question inbox.PlainRequest
	picture  card.Picture
}

func newAsk(e cli.Env) *askCommand {
	c := &askCommand{sender: newSender(e, "ask", askAbout, daemon.AnswerTime, "`time` to wait for an answer")}
	q := &c.question
	c.StringVar(&q.Detail, "detail", "", "`text` to show below the request; - reads it from standard input")
	c.BoolVar(&q.Whole, "no-cut", true, "refuse a --detail that is too long; --no-cut=false cuts its end instead, and a yes still counts")
	c.Func("choice", "a possible `answer`; give at least two, unless they are suggestions for --text", func(choice string) error {
		q.Choices = append(q.Choices, choice)
		return nil
	})
	c.BoolVar(&q.FreeText, "text", false, "ask for a free-text answer")
	c.ApprovalFlags()
	return c
}

// AskFlags are the flags of `blindpost ask`.
func AskFlags() *flag.FlagSet { return newAsk(cli.Env{}).FlagSet }

// RunAsk is `blindpost ask`.
func RunAsk(ctx context.Context, e cli.Env, args []string) int {
	c := newAsk(e)
	if err := c.read(ctx, args); err != nil {
		return c.misused(ctx, err)
	}
	answer, err := c.ask(ctx)
	if errors.Is(err, ipc.ErrTooLarge) {
		err = fmt.Errorf("%w; %s", err, c.adviceToShorten())
	}
	if err != nil {
		return c.failed(failureStatus(ctx, err), err)
	}
	o := outcome{Status: string(answer.Decision), Phone: answer.Phone, Cut: answer.Cut}
	if c.Given("approvals") {
		o.ApprovedBy = answer.Approvers
	}
	if answer.Decision == daemon.Answered {
		o.Answer = &answer.Text
	} else {
		o.Reason = answer.Text
	}
	if err := c.print(o); err != nil {
		return c.Fail(statusFailed, fmt.Errorf("failed to print the answer: %w", err))
	}
	if answer.Decision == daemon.Rejected {
		return statusRejected
	}
	return 0
}

func (c *askCommand) ask(ctx context.Context) (daemon.Answer, error) {
	client := c.Client()
	stop := c.announceWait(ctx, client)
	defer stop()
	if c.picture.IsZero() {
		return client.Ask(ctx, c.question, c.Options())
	}
	return client.AskAs(ctx, "", c.question, c.picture, c.Options())
}

// adviceToShorten is the next step for a request that does not fit.
func (c *askCommand) adviceToShorten() string {
	const summarize = "shorten the request, for example to a summary such as that of `git diff --stat`"
	q := c.question
	mayFitIfCut := q.Whole && len(q.Detail) > len(q.Text) && c.picture.IsZero()
	if mayFitIfCut {
		return summarize + ", or pass --no-cut=false if a yes may count without the end of --detail"
	}
	return summarize
}

func (c *askCommand) read(ctx context.Context, args []string) error {
	q := &c.question
	text, fromInput, err := c.parseText(args)
	err = cmp.Or(err, c.CheckForAnswer())
	switch {
	case err != nil:
		return err
	case c.ApprovalFlag() != "" && (q.FreeText || len(q.Choices) > 0):
		return fmt.Errorf("%s is for an approval, so it must not be combined with --choice or --text", c.ApprovalFlag())
	case len(q.Choices) == 1 && !q.FreeText:
		// Also what `ask "$text" --detail more` becomes if $text is "--choice".
		return errors.New("--choice must be given at least twice, or combined with --text")
	case fromInput && q.Detail == "-":
		return errors.New("the text and --detail must not both be read from standard input")
	case c.picturePath == "-" && q.Detail == "-":
		return errPictureHasInput
	}
	q.Text = text
	if fromInput {
		q.Text, err = c.readInput(ctx)
	} else if q.Detail == "-" {
		q.Detail, err = c.readInput(ctx)
	}
	if err != nil {
		return err
	}
	c.picture, err = c.readPicture(ctx, picture.ForRequest) // the program before the pipe may have written it
	return err
}

func (c *askCommand) readInput(ctx context.Context) (string, error) {
	data, err := askcmd.ReadAll(ctx, c.Env.Stdin, ipc.MaxText)
	return string(data), err
}

func (c *askCommand) print(o outcome) error {
	if c.json {
		return c.printOutcome(o)
	}
	if o.Cut {
		c.Note("the request was too long, so the phone showed only its beginning, marked as cut")
	}
	if o.Answer == nil {
		if o.Reason != "" {
			o.Reason = ": " + terminal.Sanitize(o.Reason)
		}
		c.Note("%s on %s%s", o.Status, cmp.Or(strings.Join(o.ApprovedBy, ", "), o.Phone), o.Reason)
		return nil
	}
	answer := *o.Answer
	if _, _, isTerminal := terminal.Size(c.Env.Stdout); isTerminal {
		answer = terminal.Sanitize(answer)
	}
	_, err := fmt.Fprintln(c.Env.Stdout, answer)
	return err
}
