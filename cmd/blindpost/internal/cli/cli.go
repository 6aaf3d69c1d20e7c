// Package cli is what all commands of blindpost share: the command table with the help, the shell completion and the manual
// page that are generated from it, the parsing of flags, and facts about the process such as its version.
package cli

import (
	"context"
	"flag"
	"fmt"
)

// RunFunc runs a command with the arguments after its name. It returns the exit status: 0 for success, 1 for a failure,
// 2 for wrong usage.
type RunFunc func(ctx context.Context, e Env, args []string) int

// Command is one row of the command table.
type Command struct {
	Name    string
	Group   string // the heading in the help; the rows of a group follow each other
	Summary string
	Common  bool // the first screen of the help lists it
	Run     RunFunc
	// Flags makes the flag set that Run parses; nil for a command without flags.
	Flags func() *flag.FlagSet
	// Subcommands are the words that may follow the name. Run dispatches them itself.
	Subcommands []Subcommand
}

// Subcommand is a word that selects what a command does.
type Subcommand struct {
	Name    string
	Args    string // as in "ID [PEER]"
	Summary string
}

// Table lists the commands in the order of the help.
type Table []Command

// Run runs the command that args name, and returns its exit status.
func (t Table) Run(ctx context.Context, e Env, args []string) int {
	if len(args) == 0 {
		t.helpCommon(e.Stderr)
		return 2
	}
	if len(args) == 2 && args[0] == "help" && args[1] == "all" {
		args = []string{"--help-all"}
	}
	if args[0] == "help" && len(args) > 1 {
		args = []string{args[1], "--help"}
	}
	name := args[0]
	switch name {
	case "help", "-h", "-help", "--help":
		t.helpCommon(e.Stdout)
		return 0
	case "-help-all", "--help-all":
		t.helpAll(e.Stdout)
		return 0
	case "-version", "--version":
		name = "version"
	}
	for _, c := range t {
		if c.Name == name {
			return c.Run(ctx, e, args[1:])
		}
	}
	PrintError(e, "", t.unknown(name))
	fmt.Fprintln(e.Stderr, "`blindpost --help-all` lists all commands.")
	return 2
}

func (t Table) names() (names []string) {
	for _, c := range t {
		names = append(names, c.Name)
	}
	return names
}
