package main

import (
	"regexp"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

func TestFirstScreenFitsATerminal(t *testing.T) {
	lines := strings.Split(output(t, "--help"), "\n")
	if len(lines) > 24 {
		t.Errorf("--help prints %d lines, want at most 24", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("a line of --help has %d columns, want at most 80: %s", len(line), line)
		}
	}
}

func TestFullHelpListsEveryCommand(t *testing.T) {
	help := output(t, "--help-all")
	for _, c := range commands() {
		if !strings.Contains(help, "\n  "+c.Name+" ") {
			t.Errorf("--help-all does not list the command %s", c.Name)
		}
	}
}

func TestHelpBeginsWithAnExample(t *testing.T) {
	flagName := regexp.MustCompile(` --([a-z][a-z-]*)`)
	for _, c := range commands() {
		if c.Name == "manual" { // it prints the manual page, whatever its arguments are
			continue
		}
		example := regexp.MustCompile(`\AExample:\n  .*blindpost ` + c.Name + `\b(.*)\n\nUsage: `).FindStringSubmatch(output(t, c.Name, "--help"))
		if example == nil {
			t.Errorf("%s has no example: add one to the introductions of package cli", c.Name)
			continue
		}
		for _, used := range flagName.FindAllStringSubmatch(example[1], -1) {
			if c.Flags().Lookup(used[1]) == nil {
				t.Errorf("the example of %s uses%s, which does not exist", c.Name, used[0])
			}
		}
	}
}

func TestAdviceGetsTheStateForEachCommandThatSharesIt(t *testing.T) {
	for _, c := range commands() {
		advice := "`blindpost " + c.Name + "`"
		got := terminal.WithState(cli.Env{}, "ci.json", advice)
		if sharesState := c.Group == reach || c.Group == manage; (got != advice) != sharesState {
			t.Errorf("WithState(%q) = %q, want --state only for a command that reaches or manages phones", advice, got)
		}
	}
}
