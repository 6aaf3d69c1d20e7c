package daemon

import (
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// Errors and warnings advise commands such as `blindpost pair`. Only the caller knows how its user has named the state,
// so the client adds --state to them: to each line of the background process, and to each error that precedes a call.

// WithState adds the caller's --state to the commands that an error advises. The result matches what err matches.
func (c Client) WithState(err error) error {
	if err == nil {
		return nil
	}
	if text := c.textWithState(err.Error()); text != err.Error() {
		return reworded{err, text}
	}
	return err
}

func (c Client) addState(r *ipc.Reply) {
	if r.Failure != nil {
		r.Failure.Text = c.textWithState(r.Failure.Text)
	}
	if r.Warning != nil {
		r.Warning.Text = c.textWithState(r.Warning.Text)
	}
}

func (c Client) textWithState(text string) string {
	return terminal.WithState(cli.Env{Environ: c.environ}, c.state, text)
}

// reworded is an error with another text.
type reworded struct {
	cause error
	text  string
}

func (e reworded) Error() string { return e.text }

func (e reworded) Unwrap() error { return e.cause }
