package main

import (
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The flags in the table are those that each command's help lists.
func TestTableHasTheFlagsOfTheHelp(t *testing.T) {
	listed := regexp.MustCompile(`(?m)^  --([a-z0-9-]+)`)
	for _, c := range commands() {
		ask := "--help"
		var inTable, inHelp []string
		if c.Flags != nil {
			c.Flags().VisitAll(func(f *flag.Flag) {
				if f.Name == "help-all" {
					ask = "--help-all"
				} else {
					inTable = append(inTable, f.Name)
				}
			})
		}
		for _, m := range listed.FindAllStringSubmatch(output(t, c.Name, ask), -1) {
			inHelp = append(inHelp, m[1])
		}
		if slices.Sort(inHelp); !slices.Equal(inTable, inHelp) {
			t.Errorf("%s: the table has %v, the help %v", c.Name, inTable, inHelp)
		}
	}
}

func TestSubcommandsArePrinted(t *testing.T) {
	fish, manual := output(t, "completion", "fish"), output(t, "manual")
	for _, c := range commands() {
		for _, s := range c.Subcommands {
			if !regexp.MustCompile(`from ` + c.Name + `; .* -a ` + s.Name + ` -d '([^'\\]|\\.)+'\n`).MatchString(fish) {
				t.Errorf("fish lacks %s %s", c.Name, s.Name)
			}
			if !strings.Contains(manual, ".B blindpost "+c.Name+" "+s.Name) {
				t.Errorf("the manual lacks %s %s", c.Name, s.Name)
			}
		}
	}
}

// helpStatus returns the exit status of a command's --help. For ask and notify it is 2, because a script would take 0
// to mean that the request was approved or the notification sent.
func helpStatus(command string) int {
	if command == "ask" || command == "notify" {
		return 2
	}
	return 0
}
