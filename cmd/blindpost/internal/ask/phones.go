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
	"blindpost/cmd/blindpost/internal/escape"
)

const phonesAbout = `List the paired phones, or revoke one: it gets nothing more, and its answers no longer count.`

type phonesCommand struct {
	*command
	json bool
}

func newPhones(e cli.Env) *phonesCommand {
	c := &phonesCommand{command: newCommand(e, "phones", "[flags] [remove NAME]", phonesAbout)}
	c.BoolVar(&c.json, "json", false, "print the phones, or the name of the removed one, as one line of JSON")
	return c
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
	case call.Op == askd.OpPhones && (err == nil || errors.Is(err, askd.ErrNotPaired)):
		err = c.list(r.Phones)
	case err == nil && c.json:
		err = printJSON(e.Stdout, map[string]string{"removed": r.Phone})
	case err == nil:
		fmt.Fprintf(e.Stdout, "Removed %s.\n", escape.Line(r.Phone))
	}
	if err != nil {
		return c.fail(1, err)
	}
	return 0
}

// listedPhone is a phone in the output of --json.
type listedPhone struct {
	Name     string    `json:"name"`
	Key      string    `json:"key"`
	PairedAt time.Time `json:"paired_at"`
}

func (c *phonesCommand) list(phones []askd.Phone) error {
	if c.json {
		all := []listedPhone{}
		for _, p := range phones {
			all = append(all, listedPhone{p.Name, p.Key.Hex(), p.PairedAt.UTC()})
		}
		return printJSON(c.env.Stdout, all)
	}
	if len(phones) == 0 {
		c.note("%v", askd.ErrNotPaired)
		return nil
	}
	w := tabwriter.NewWriter(c.env.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tPAIRED\tKEY")
	for _, p := range phones {
		fmt.Fprintf(w, "%s\t%s\t%.12s\n", escape.Line(p.Name), p.PairedAt.Local().Format("2006-01-02 15:04"), p.Key.Hex())
	}
	return w.Flush()
}
