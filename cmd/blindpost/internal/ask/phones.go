package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"text/tabwriter"
	"time"

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
)

const phonesAbout = `List the paired phones, or revoke one: it gets nothing more, and its answers no longer count.`

func newPhones(e cli.Env) *command {
	return newCommand(e, "phones", "[flags] [remove NAME]", phonesAbout)
}

// PhonesFlags are the flags of `blindpost phones`.
func PhonesFlags() *flag.FlagSet { return newPhones(cli.Env{}).FlagSet }

// PhonesSubcommands are the words that may follow `blindpost phones`.
func PhonesSubcommands() []cli.Subcommand {
	return []cli.Subcommand{{Name: "remove", Args: "NAME", Summary: "revoke a phone"}}
}

// RunPhones is `blindpost phones`.
func RunPhones(ctx context.Context, e cli.Env, args []string) int {
	c := newPhones(e)
	words, err := c.parse(args)
	call := askd.Call{Op: askd.OpPhones, Deadline: time.Now().Add(30 * time.Second)}
	switch {
	case err != nil:
		return c.misuse(err)
	case len(words) == 2 && words[0] == "remove":
		call.Op, call.Name = askd.OpRemove, words[1]
	case len(words) > 0:
		return c.misuse(errors.New("it takes nothing, or `remove NAME`; put a name with spaces in quotes"))
	}
	r, err := c.do(ctx, call)
	switch {
	case call.Op == askd.OpPhones && (err == nil && len(r.Phones) == 0 || errors.Is(err, askd.ErrNotPaired)):
		return c.fail(0, askd.ErrNotPaired)
	case err != nil:
		return c.fail(1, err)
	case call.Op == askd.OpRemove:
		fmt.Fprintf(e.Stdout, "Removed %s.\n", r.Phone)
		return 0
	}
	w := tabwriter.NewWriter(e.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tPAIRED\tKEY")
	for _, p := range r.Phones {
		fmt.Fprintf(w, "%s\t%s\t%.12s\n", p.Name, p.PairedAt.Local().Format("2006-01-02 15:04"), p.Key.Hex())
	}
	if err := w.Flush(); err != nil {
		return c.fail(1, err)
	}
	return 0
}
