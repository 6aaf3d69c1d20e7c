package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

const relayIsWell = "Everything works: agents and apps can use this relay from here."

// closedVerdict claims nothing about this computer's own identity, which the doctor does not use.
func closedVerdict(relay string, paired bool) string {
	if paired {
		return "No check failed. The relay admits only known computers, and this check used a new identity. `" +
			escape.Line(terminal.Command("status")) + "` checks this computer's own connection."
	}
	return "No check failed, but the relay admits only known computers, and has not admitted the new identity of this check. " +
		"Whether it admits this computer is not checked: `" + escape.Line(terminal.Command("setup", "--relay", relay)) + "` finds that out.\n" +
		"To admit it, run `blindpost admin admit ID` at the relay, with the id from `blindpost pair --print-id`."
}

// report prints the checks as they end, or one JSON object at the end.
type report struct {
	env     cli.Env
	json    bool
	relay   string // its URL or stack; "" if only settings are checked
	allWell string // the verdict if no check fails or warns
}

// begin names what is checked, and returns what to call with each check.
func (r report) begin(subject string) func(check) {
	if r.json {
		return func(check) {}
	}
	fmt.Fprintf(r.env.Stdout, "Checking %s\n\n", escape.Line(subject))
	width, _, _ := terminal.Size(r.env.Stdout)
	return func(c check) { printCheck(r.env.Stdout, c, width) }
}

// end prints the result, and returns the exit status.
func (r report) end(checks []check, ok bool) int {
	var err error
	if r.json {
		err = escape.PrintJSON(r.env.Stdout, struct {
			Relay  string  `json:"relay"`
			OK     bool    `json:"ok"`
			Checks []check `json:"checks"`
		}{r.relay, ok, checks})
	} else {
		_, err = fmt.Fprintf(r.env.Stdout, "\n%s\n", terminal.Fit(r.env.Stdout, r.verdict(checks, ok)))
	}
	if err != nil {
		return cli.Fail(r.env, "doctor", err)
	}
	if !ok {
		return 1
	}
	return 0
}

func (r report) verdict(checks []check, ok bool) string {
	switch {
	case !ok:
		return failureSummary(checks)
	case anyBecause(checks, errAdmissionClosed):
		return "No check failed, but delivery is not verified, because admission is closed.\n" +
			"`blindpost aws verify` admits a throwaway identity and runs the skipped checks."
	case anyBecause(checks, errDeliveryUntried):
		return "No check failed, but delivery is not verified."
	case slices.ContainsFunc(checks, func(c check) bool { return c.Status == checkWarning }):
		return "No check failed, but see the warning."
	}
	return r.allWell
}

func failureSummary(checks []check) string {
	failures := 0
	for _, c := range checks {
		if c.Status == checkFailed {
			failures++
		}
	}
	if failures == 1 {
		return "1 check failed."
	}
	return fmt.Sprintf("%d checks failed. Start with the first.", failures)
}

// detailColumn is where the details of the checks begin.
const detailColumn = 25

// printCheck prints the outcome of a check, and the advice below. It wraps both for a window of this width, unless that is 0.
func printCheck(w io.Writer, c check, width int) {
	word := string(c.Status)
	if c.Status == checkFailed {
		word = "FAILED"
	}
	column := func(head, text string) {
		lines := []string{escape.Line(text)}
		switch {
		case width <= 2*detailColumn:
		case !terminal.IsCommand(text):
			lines = terminal.Wrap(lines[0], width-detailColumn-1)
		case utf8.RuneCountInString(lines[0]) >= width:
			lines = terminal.BreakAtFlags(lines[0])
		}
		if width > 0 && detailColumn+utf8.RuneCountInString(lines[0]) >= width {
			lines = slices.Insert(lines, 0, "")
		}
		for _, line := range lines {
			// A long name or address moves left instead of running over the edge.
			indent := detailColumn
			if head == "" && width > 0 {
				indent = max(0, min(indent, width-1-utf8.RuneCountInString(line)))
			}
			fmt.Fprintf(w, "%*s%s\n", indent, head, line)
			head = ""
		}
	}
	column(fmt.Sprintf("%-8s %-15s ", word, escape.Line(c.Name)), c.Detail)
	for line := range strings.Lines(c.Advice) {
		column("-> ", strings.TrimSuffix(line, "\n"))
	}
}
