package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const commandsPage = "docs/app/commands.md"

var write = flag.Bool("write", false, "write "+commandsPage+" instead of checking that it is current")

// renderCommands is the reference page: the command table, then the help of each command that has flags.
func renderCommands(t *testing.T) string {
	var index, sections strings.Builder
	index.WriteString("# Commands\n\n`make settings` generates this page from the command table and each command's `--help`.\n\n" +
		"| Command | Purpose |\n| --- | --- |\n")
	for _, c := range commands() {
		name := "`" + c.Name + "`"
		if c.Flags != nil {
			help := output(t, c.Name, "--help")
			if strings.Contains(help, "\nEach flag can also be a variable") {
				name = "[" + name + "](../relay/settings.md)"
			} else {
				name = "[" + name + "](#" + c.Name + ")"
				fmt.Fprintf(&sections, "\n## %s\n\n```text\n%s\n```\n", c.Name, strings.TrimSpace(help))
			}
		}
		fmt.Fprintf(&index, "| %s | %s |\n", name, c.Summary)
	}
	return index.String() + withStateFlagOnce(t, withoutLocalDefaults(sections.String()))
}

// withStateFlagOnce moves the description of --state, which is the same for most commands, to the top.
func withStateFlagOnce(t *testing.T, sections string) string {
	match := regexp.MustCompile(`(?m)^  --state FILE\n +(file with this computer's identity.*)\n`).FindStringSubmatch(sections)
	if match == nil {
		t.Fatal("no command has the flag --state for this computer's identity")
	}
	return "\nThe commands from `setup` to `daemon` also take `--state FILE`, the " + match[1] + ".\n" +
		strings.ReplaceAll(strings.ReplaceAll(sections, match[0], ""), "\n\n```\n", "\n```\n")
}

// withoutLocalDefaults replaces the defaults that depend on the machine.
func withoutLocalDefaults(help string) string {
	if dir, err := os.UserConfigDir(); err == nil {
		help = strings.ReplaceAll(help, "(default "+filepath.Join(dir, "blindpost")+string(filepath.Separator), "(default ~/.config/blindpost/")
	}
	if host, err := os.Hostname(); err == nil {
		help = strings.ReplaceAll(help, "sees (default "+host+")", "sees (default: the host name)")
	}
	return help
}

func TestCommandsPage(t *testing.T) {
	want := renderCommands(t)
	if *write {
		if err := os.WriteFile(filepath.Join(treeRoot, commandsPage), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readInTree(t, commandsPage) != want {
		t.Errorf("%s is stale: run `make settings`", commandsPage)
	}
}
