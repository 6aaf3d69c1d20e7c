package cli

import (
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Shells are the subcommands of `blindpost completion`.
func Shells() []Subcommand {
	return []Subcommand{
		{Name: "bash", Summary: "print the completion for bash"},
		{Name: "zsh", Summary: "print the completion for zsh"},
		{Name: "fish", Summary: "print the completion for fish"},
	}
}

// Completion makes `blindpost completion`. It takes a function because the command is itself a row of the table.
func Completion(table func() Table) RunFunc {
	return func(_ context.Context, e Env, args []string) int {
		out, status := e.Stderr, 2
		switch strings.Join(args, " ") {
		case "bash":
			table().completeBash(e.Stdout)
			return 0
		case "zsh":
			table().completeZsh(e.Stdout)
			return 0
		case "fish":
			table().completeFish(e.Stdout)
			return 0
		case "--help", "-h":
			out = e.Stdout
			status = 0
		}
		HelpExample(out, "completion")
		fmt.Fprint(out, "Usage: blindpost completion bash|zsh|fish\n\n"+
			"Prints a script that completes commands and flags. Load it in ~/.bashrc or ~/.zshrc.\n")
		return status
	}
}

// flagNames are all flags of the command, and those of them that take the next word as their value.
func (c Command) flagNames() (all, valued []string) {
	if c.Flags != nil {
		c.Flags().VisitAll(func(f *flag.Flag) {
			all = append(all, "--"+f.Name)
			if b, ok := f.Value.(interface{ IsBoolFlag() bool }); !ok || !b.IsBoolFlag() {
				valued = append(valued, "--"+f.Name)
			}
		})
	}
	return append(all, "--help"), valued
}

func (c Command) subcommandNames() string {
	var names []string
	for _, s := range c.Subcommands {
		names = append(names, s.Name)
	}
	return strings.Join(names, " ")
}

// completeBash offers a subcommand until the line has one, but not as the value of a flag: flags may come before it.
func (t Table) completeBash(w io.Writer) {
	fmt.Fprint(w, "_blindpost() {\n  local flags='' subs='' valued='' i word=\"${COMP_WORDS[COMP_CWORD]}\"\n  case \"${COMP_WORDS[1]}\" in\n")
	for _, c := range t {
		all, valued := c.flagNames()
		fmt.Fprintf(w, "    %s) flags='%s'", c.Name, strings.Join(all, " "))
		if len(c.Subcommands) > 0 {
			fmt.Fprintf(w, " subs='%s' valued='%s'", c.subcommandNames(), strings.Join(valued, " "))
		}
		fmt.Fprint(w, " ;;\n")
	}
	fmt.Fprintf(w, `    help) subs='%[1]s' ;;
  esac
  for ((i = 2; i <= COMP_CWORD; i++)); do
    if [[ " $valued = " == *" ${COMP_WORDS[i-1]} "* ]]; then
      [ "$i" -lt "$COMP_CWORD" ] || subs=''
    elif [[ "$i" -lt "$COMP_CWORD" && " $subs " == *" ${COMP_WORDS[i]} "* ]]; then
      subs=''
    fi
  done
  if [ "$COMP_CWORD" -eq 1 ]; then
    COMPREPLY=($(compgen -W '%[1]s help' -- "$word"))
  elif [[ "$word" == -* ]]; then
    COMPREPLY=($(compgen -W "$flags" -- "$word"))
  elif [ -n "$subs" ]; then
    COMPREPLY=($(compgen -W "$subs" -- "$word"))
  else
    COMPREPLY=($(compgen -f -- "$word"))
  fi
}
complete -o filenames -F _blindpost blindpost
`, strings.Join(t.names(), " "))
}

// completeZsh writes the same for zsh, which understands completion for bash.
func (t Table) completeZsh(w io.Writer) {
	fmt.Fprint(w, "autoload -U +X compinit && compinit\nautoload -U +X bashcompinit && bashcompinit\n")
	t.completeBash(w)
}

func (t Table) completeFish(w io.Writer) {
	escape := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	for _, c := range t {
		fmt.Fprintf(w, "complete -c blindpost -n __fish_use_subcommand -f -a %s -d '%s'\n", c.Name, escape(c.Summary))
		for _, s := range c.Subcommands {
			fmt.Fprintf(w, "complete -c blindpost -n '__fish_seen_subcommand_from %s; and not __fish_seen_subcommand_from %s' -f -a %s -d '%s'\n",
				c.Name, c.subcommandNames(), s.Name, escape(s.Summary))
		}
		all, valued := c.flagNames()
		for _, f := range all {
			fmt.Fprintf(w, "complete -c blindpost -n '__fish_seen_subcommand_from %s' -l %s", c.Name, strings.TrimPrefix(f, "--"))
			if slices.Contains(valued, f) {
				fmt.Fprint(w, " -r")
			}
			fmt.Fprintln(w)
		}
	}
}
