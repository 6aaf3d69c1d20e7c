package deploy

import (
	"errors"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/orgpolicy"
)

// lineWidth leaves the last of 80 columns free, where some terminals would break the line again.
const lineWidth = 79

// errorIndent is how far cli.PrintError indents the further lines of an error.
const errorIndent = 4

// fit wraps the long lines of a text. An indented line is an item of a list, whose rest is indented further.
func fit(text string, width int) string { return terminal.Fold(text, width, "  ") }

// pasteable indents a command, and continues it before each flag if it is too long.
func pasteable(command string) string {
	if len(command)+2+errorIndent <= lineWidth {
		return "  " + command
	}
	return "  " + strings.Join(terminal.BreakAtFlags(command), "\n  ")
}

// explained is an error as the user reads it: wrapped, and with the missing permissions named.
type explained struct{ error }

func (e explained) Unwrap() error { return e.error }

func (e explained) Error() string {
	// cli.PrintError puts the name of the command before the first line.
	name := strings.Repeat("_", len("blindpost aws destroy:")-errorIndent)
	located, _ := errors.AsType[regionalError](e.error)
	text := fit(name+" "+withAdvice(e.error.Error(), located.region), lineWidth-errorIndent)
	return strings.TrimSpace(strings.TrimPrefix(text, name))
}

// regionalError is an error that has occurred in a region of AWS.
type regionalError struct {
	error
	region string
}

func (e regionalError) Unwrap() error { return e.error }

// withAdvice appends advice about any denied permissions that text mentions. The region is "" if it
// is not known.
func withAdvice(text, region string) string {
	_, missing := orgpolicy.DeniedActions(text)
	if orgpolicy.Denies(text) {
		// An error of package stack has this advice already, but without the region.
		text = strings.ReplaceAll(text, " "+orgpolicy.Advice(text, ""), "")
		text += "\n" + orgpolicy.Advice(text, region)
	}
	if missing != nil {
		text += "\nThe credentials lack " + strings.Join(missing, ", ") + ". " + policyAdvice
	}
	return text
}

const policyAdvice = "`blindpost aws policy` prints all that this command needs."
