package cli

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

const programHelp = "Blindpost, an end-to-end encrypted relay between computers and their phones.\n\nUsage: blindpost COMMAND [flags]\n"

// helpCommon prints the first screen, which must fit a terminal of 80 by 24.
func (t Table) helpCommon(w io.Writer) {
	fmt.Fprint(w, programHelp, "\n")
	for _, c := range t {
		if c.Common {
			c.helpLine(w)
		}
	}
	fmt.Fprintln(w)
	HelpExample(w, "ask")
	fmt.Fprint(w, "`blindpost --help-all` lists all commands, such as hook, pair and serve.\n"+
		"`blindpost COMMAND --help` shows an example and the flags of a command.\n")
}

// helpAll prints every command in its group.
func (t Table) helpAll(w io.Writer) {
	fmt.Fprint(w, programHelp)
	group := ""
	for _, c := range t {
		if c.Group != group {
			group = c.Group
			fmt.Fprintf(w, "\n%s:\n", group)
		}
		c.helpLine(w)
	}
	fmt.Fprint(w, "\n`blindpost COMMAND --help` shows an example and the flags of a command.\n")
}

func (c Command) helpLine(w io.Writer) { fmt.Fprintf(w, "  %-11s %s\n", c.Name, c.Summary) }

// Help prints the help of the command whose flags are f: an example, the usage, which follows the command's name, the
// text about it, and its flags with the common ones first.
func Help(w io.Writer, f *flag.FlagSet, usage, about string) {
	command := strings.Fields(f.Name())[1]
	HelpExample(w, command)
	fmt.Fprintf(w, "Usage: blindpost %s %s\n\n%s\n\n", command, usage, about)
	common := strings.Fields(introductions[command].commonFlags)
	if len(common) > 0 {
		fmt.Fprintln(w, "Common flags:")
		for _, name := range common {
			HelpFlag(w, f.Lookup(name))
		}
		fmt.Fprint(w, "\nOther flags:\n")
	}
	f.VisitAll(func(fl *flag.Flag) {
		if !slices.Contains(common, fl.Name) {
			HelpFlag(w, fl)
		}
	})
}

// HelpExample prints the beginning of a command's help.
func HelpExample(w io.Writer, command string) {
	fmt.Fprintf(w, "Example:\n  %s\n\n", introductions[command].example)
}

// HelpFlag prints one flag, with its default unless that is empty or false.
func HelpFlag(w io.Writer, fl *flag.Flag) {
	placeholder, usage := flag.UnquoteUsage(fl)
	fmt.Fprintf(w, "  --%s", fl.Name)
	if placeholder != "" {
		fmt.Fprintf(w, " %s", strings.ToUpper(placeholder))
	}
	fmt.Fprintf(w, "\n      %s", usage)
	if fl.DefValue != "" && fl.DefValue != "false" {
		fmt.Fprintf(w, " (default %s)", fl.DefValue)
	}
	fmt.Fprintln(w)
}
