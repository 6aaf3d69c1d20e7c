package demo

import (
	"fmt"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// demoReport prints the narration of a demo and records its checks.
type demoReport struct {
	screen  *terminal.Screen
	failed  []string
	results []checkResult
}

// demoResult is the output of --json.
type demoResult struct {
	Dialect string        `json:"dialect"`
	OK      bool          `json:"ok"`
	Checks  []checkResult `json:"checks"`
	Folder  string        `json:"folder,omitempty"` // with --keep
}

type checkResult struct {
	Claim string `json:"claim"`
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
}

// chapter prints the title and the introduction of a part of the demo.
func (r *demoReport) chapter(title string, paragraphs ...string) {
	r.screen.Print("\n%s", r.screen.Styled(terminal.StyleBold, title))
	for _, paragraph := range paragraphs {
		r.tell("%s", paragraph)
	}
}

// demoColumns is how wide the text is at most.
const demoColumns = 78

// tell prints a paragraph of narration.
func (r *demoReport) tell(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	for _, l := range terminal.Wrap(text, min(demoColumns, r.screen.Width)-2) {
		r.screen.Print("  %s", l)
	}
}

// check prints and records a claim, which holds if err is nil. It returns err, so that a chapter
// can stop if later steps depend on the claim.
func (r *demoReport) check(err error, format string, args ...any) error {
	claim := fmt.Sprintf(format, args...)
	result := checkResult{Claim: claim, OK: err == nil}
	mark := r.screen.Styled(terminal.StyleGreen, "✓")
	if err != nil {
		mark = r.screen.Styled(terminal.StyleRed, "✗")
		claim += ": " + terminal.Sanitize(err.Error())
		r.failed = append(r.failed, claim)
		result.Error = err.Error()
	}
	r.results = append(r.results, result)
	for i, l := range terminal.Wrap(claim, min(demoColumns, r.screen.Width)-4) {
		if i == 0 {
			r.screen.Print("  %s %s", mark, l)
		} else {
			r.screen.Print("    %s", l)
		}
	}
	return err
}

// finish prints the result and returns the exit status. Scripts can read the last line.
func (r *demoReport) finish() int {
	if len(r.failed) == 0 {
		r.screen.Print("%s", r.screen.Styled(terminal.StyleGreen, fmt.Sprintf("demo: %s passed", terminal.Plural(len(r.results), "check"))))
		return 0
	}
	r.screen.Print("\nWhat failed:")
	for _, claim := range r.failed {
		r.screen.Print("  ✗ %s", claim)
	}
	r.screen.Print("%s", r.screen.Styled(terminal.StyleRed, fmt.Sprintf("demo: %d of %s failed", len(r.failed), terminal.Plural(len(r.results), "check"))))
	return 1
}
