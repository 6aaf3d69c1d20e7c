package ask

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

const phonesAbout = `List the paired phones with their last contact and push state, or revoke one: it gets
nothing more, and its answers no longer count. add-passkey has a phone make the passkey
that ask --verify needs, and pins it after you have compared digits.

With --ssh or --via, remove also removes the phone from computers that this one has
introduced. It then exits with 1 while one of them may still have the phone.`

// listWait is how long the list waits for the relay, without which it only lacks two columns.
const listWait = 2 * time.Second

type phonesCommand struct {
	*askcmd.Command
	json  bool
	hosts hostFlags
	// hostToForget is the value of --forget-host.
	hostToForget string
}

func newPhones(e cli.Env) *phonesCommand {
	c := &phonesCommand{Command: askcmd.New(e, "phones", "[flags] [list | remove NAME | add-passkey NAME | remove-passkey NAME]", phonesAbout)}
	c.BoolVar(&c.json, "json", false, "print the phones, or the name of the changed one, as one line of JSON")
	c.hosts.addTargets(c.FlagSet, "with remove: also remove the phone from this `host`, through ssh; can be repeated")
	c.Func("forget-host", "with remove and no NAME: forget this `host`, and abandon the removals that are outstanding there", c.setHostToForget)
	return c
}

// PhonesFlags are the flags of `blindpost phones`.
func PhonesFlags() *flag.FlagSet { return newPhones(cli.Env{}).FlagSet }

// PhonesSubcommands are the words that may follow `blindpost phones`.
func PhonesSubcommands() []cli.Subcommand {
	return []cli.Subcommand{
		{Name: "list", Summary: "list the paired phones (the default)"},
		{Name: "remove", Args: "NAME", Summary: "revoke a phone"},
		{Name: "add-passkey", Args: "NAME", Summary: "enrol or replace a phone's passkey, for ask --verify"},
		{Name: "remove-passkey", Args: "NAME", Summary: "remove a phone's passkey"},
	}
}

// RunPhones is `blindpost phones`.
func RunPhones(ctx context.Context, e cli.Env, args []string) int {
	c := newPhones(e)
	words, err := c.ParseWords(args)
	switch {
	case err != nil:
		return c.Misuse(err)
	case c.hosts.isHost:
		return c.Misuse(errors.New("--ssh must name a host"))
	case c.hostToForget != "":
		if len(c.hosts.targets) > 0 || !slices.Equal(words, []string{"remove"}) {
			return c.Misuse(errors.New("--forget-host must be used with `remove`, and without a phone's name, --ssh or --via"))
		}
		err = c.forgetHost()
	case len(c.hosts.targets) > 0 && len(words) == 2 && words[0] == "remove":
		return c.removeWithHosts(ctx, words[1])
	case len(c.hosts.targets) > 0:
		return c.Misuse(errors.New("--ssh and --via must be used with `remove NAME`"))
	case len(words) == 0, len(words) == 1 && words[0] == "list":
		err = c.list(ctx)
	case len(words) == 2 && words[0] == "remove":
		err = c.remove(ctx, words[1])
	case len(words) == 2 && words[0] == "add-passkey":
		err = c.addPasskey(ctx, words[1])
	case len(words) == 2 && words[0] == "remove-passkey":
		err = c.removePasskey(ctx, words[1])
	default:
		return c.Misuse(errors.New("the subcommand must be `list`, `remove NAME`, `add-passkey NAME` or `remove-passkey NAME`; put a name with spaces in quotes"))
	}
	status := 0
	if err != nil {
		status = c.Fail(1, err)
	}
	hasChanged := len(words) == 2 && daemon.IsRemoved(err)
	if hasChanged && words[0] == "remove" {
		c.adviseHosts(words[1])
	}
	if hasChanged {
		adviseExport(c.Command)
	}
	return status
}

func (c *phonesCommand) remove(ctx context.Context, name string) error {
	client := c.Client()
	recordRemoval(c.Command, client, name)
	removed, err := client.Remove(ctx, name)
	switch {
	case err != nil:
		return err
	case c.json:
		return askcmd.PrintJSON(c.Env.Stdout, map[string]string{"removed": removed})
	}
	fmt.Fprintf(c.Env.Stdout, "Removed %s.\n", escape.Line(removed))
	return nil
}

func (c *phonesCommand) list(ctx context.Context) error {
	client := c.Client()
	r, unchecked, err := checkPhones(ctx, client, listWait)
	phones := listPhones(r)
	if place, err := client.Place(); err == nil {
		if w, is := outdatedSecret(place, phones); is {
			c.Note("warning: %s", w.Text)
		}
		if !c.json {
			c.adviseUnconfirmed(place, r)
		}
	}
	switch {
	case err != nil && !errors.Is(err, ipc.ErrNotPaired) && !errors.Is(err, daemon.ErrIncomplete):
		return err
	case errors.Is(err, daemon.ErrIncomplete), err != nil && !c.json:
		c.Note("%v", err)
	case len(phones) == 0 && !c.json:
		c.Note("%v", client.NotPaired())
	case unchecked != nil && !c.json:
		c.Note("the last contact and the push state are unknown: %v", unchecked)
	}
	if c.json {
		return askcmd.PrintJSON(c.Env.Stdout, phones)
	}
	return c.printTable(phones)
}

// adviseUnconfirmed gives the next step for each phone whose pairing may have been cancelled.
func (c *phonesCommand) adviseUnconfirmed(place statefile.Place, r daemon.Report) {
	for _, phone := range r.Phones {
		if problem := stateOf(r, phone).Push; ipc.MayBeCancelled(phone, problem) {
			c.Note("%s", ipc.Describe(place, inbox.Warning{Problem: problem}, phone))
		}
	}
}

// printTable has a column for passkeys only if a phone has one.
func (c *phonesCommand) printTable(phones []listedPhone) error {
	hasPasskeys := slices.ContainsFunc(phones, func(p listedPhone) bool { return p.Passkey != nil })
	w := tabwriter.NewWriter(c.Env.Stdout, 0, 0, 2, ' ', 0)
	printRow := func(columns, passkey string) {
		if hasPasskeys {
			columns += "\t" + passkey
		}
		fmt.Fprintln(w, columns)
	}
	for i, p := range phones {
		if i == 0 {
			printRow("NAME\tPAIRED\tKEY\tLAST CONTACT\tPUSH", "PASSKEY")
		}
		paired := localTime(p.PairedAt) + p.confirmationWords()
		columns := fmt.Sprintf("%s\t%s\t%.12s\t%s\t%s", escape.Line(p.Name), paired, p.Key, p.contactWords(), p.pushWords())
		printRow(columns, p.passkeyWords())
	}
	return w.Flush()
}

// checkPhones returns the phones with what the relay says about them. If only that part is missing, unchecked
// says why.
func checkPhones(ctx context.Context, client daemon.Client, wait time.Duration) (r daemon.Report, unchecked, err error) {
	r, unchecked = client.Check(ctx, wait)
	if unchecked != nil {
		r, err = client.List(ctx)
	}
	return r, unchecked, err
}

func stateOf(r daemon.Report, phone statefile.Phone) inbox.PhoneStatus {
	if r.Check != nil {
		for _, p := range r.Check.Phones {
			if p.Key == phone.Key {
				return p
			}
		}
	}
	return inbox.PhoneStatus{Push: inbox.PushUnknown}
}

// pushWorks is the push state of a phone without a problem.
const pushWorks = "ok"

// listedPhone is a phone in the output of --json.
type listedPhone struct {
	Name        string    `json:"name"`
	Key         string    `json:"key"`
	PairedAt    time.Time `json:"paired_at"`
	Online      bool      `json:"online"`
	LastContact time.Time `json:"last_contact,omitzero"`
	// Push is pushWorks or an [inbox.Problem]. The last failure is listed also after a later push has succeeded.
	Push         string    `json:"push"`
	PushFailedAt time.Time `json:"push_failed_at,omitzero"`
	PushReason   string    `json:"push_reason,omitempty"`

	Passkey     *listedPasskey `json:"passkey,omitempty"`
	Unconfirmed bool           `json:"unconfirmed,omitempty"`
}

func listPhones(r daemon.Report) []listedPhone {
	all := []listedPhone{}
	for _, p := range r.Phones {
		s := stateOf(r, p)
		all = append(all, listedPhone{Name: p.Name, Key: p.Key.Hex(), PairedAt: p.PairedAt.UTC(), Online: s.Online, LastContact: s.LastContact.UTC(),
			Push: cmp.Or(string(s.Push), pushWorks), PushFailedAt: s.FailedAt.UTC(), PushReason: s.Reason, Passkey: listPasskey(p.Passkey),
			Unconfirmed: p.Unconfirmed})
	}
	return all
}

func (p listedPhone) pushWords() string {
	return strings.ReplaceAll(strings.TrimPrefix(p.Push, "push_"), "_", " ")
}

// pushPhrase is pushWords for a place without the heading of a column.
func (p listedPhone) pushPhrase() string {
	switch inbox.Problem(p.Push) {
	case inbox.UnknownToRelay:
		return "not known to this relay"
	case inbox.NoSubscription, inbox.NoProvider:
		return strings.Replace(p.pushWords(), "no ", "no push ", 1)
	}
	return "push " + p.pushWords()
}

func (p listedPhone) contactWords() string {
	switch {
	case p.Online:
		return "now"
	case p.LastContact.IsZero():
		return "unknown"
	}
	return localTime(p.LastContact)
}

func (p listedPhone) confirmationWords() string {
	if p.Unconfirmed {
		return ", never confirmed"
	}
	return ""
}

func (p listedPhone) failureWords() string {
	if p.PushFailedAt.IsZero() {
		return ""
	}
	return ", last failed push " + strings.TrimSuffix(localTime(p.PushFailedAt)+" ("+p.PushReason+")", " ()")
}

func localTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }
