//go:build long

package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// ordered are the breaks of the newest release's user docs that this version makes on purpose. A release empties the
// table. No row excuses a loss of stored data.
var ordered = orderedBreaks{
	{what: "run reports a standard output that goes into a pipe", step: "add `2>&1` to `run`", edits: []string{
		`blindpost run --title Copy cat'`, `blindpost run --title Copy cat 2>&1'`,
		`blindpost run --on failure sh -c 'expr 4000 + 711; exit 3'`, `sh -c 'blindpost run --on failure sh -c "expr 4000 + 711; exit 3" 2>&1'`,
	}},
	{what: "daemon stop exits 0 with notifications in the outbox", step: "`daemon stop` exits 4"},
	{what: "notify --lines exits 0 with lines in the outbox", step: "`notify --lines` exits 4"},
	{what: "the npm package delivers a message that repeats an id", step: "an `ID` of its own"},
	{what: "a comment in admit -", step: "a word that begins with `#`"},
	{what: "a label that is an id without its protocol", step: "64 hexadecimal digits"},
	{what: "used of admin quota", step: "omits live messages"},
	{what: "tables of the example's policies", step: "`Blindpost-Restored`"},
}

type orderedBreaks []struct {
	// what is the check's report, or its beginning up to a colon, such as "skald.Config.Store", "default of mailbox-cap"
	// or "make image".
	what string
	// step is a text that the upgrade steps in the changelog's top section must contain.
	step string
	// edits are pairs of an old and a new text. They apply the step to the release's Go programs and scripts, if those
	// use what is gone.
	edits []string
}

// Each ordered break has its upgrade step, also one that no other part can see.
func TestCompatOrdered(t *testing.T) {
	only(t, newest)
	for _, b := range ordered {
		wantOrdered(t, []string{b.what})
	}
}

func TestCompatOrderedPlanted(t *testing.T) {
	t.Parallel()
	table := orderedBreaks{{what: "a.Told", step: "`Told`"}, {what: "a.Listed", step: "`Listed`"}, {what: "a.Earlier", step: "`Earlier`"}}
	changelog := "# Changelog\n\n## v2.0.0\n\n### Upgrade steps\n\n* Delete `Told` and `Unnamed`.\n\n### Changed\n\n* `Listed` is gone.\n\n" +
		"## v1.0.0\n\n### Upgrade steps\n\n* Delete `Earlier`.\n"
	breaks := []string{"a.Told: gone", "a.ToldApart: gone", "a.Unnamed: gone", "a.Listed: gone", "a.Earlier: gone"}
	wantBreaks(t, table.unexcused(breaks, changelog), "a.ToldApart", "a.Unnamed", "must contain `Listed`", "must contain `Earlier`")
}

// wantOrdered is wantNone, except for the ordered breaks that have their upgrade step.
func wantOrdered(t *testing.T, breaks []string) {
	t.Helper()
	wantNone(t, ordered.unexcused(breaks, current.read("CHANGELOG.md")))
}

func (o orderedBreaks) unexcused(breaks []string, changelog string) (left []string) {
	topSection := strings.Split(changelog, "\n## ")[1]
	_, steps, _ := strings.Cut(topSection, "\n### Upgrade steps\n")
	steps, _, _ = strings.Cut(steps, "\n### ")
	for _, report := range breaks {
		switch step, isNamed := o.stepFor(report); {
		case !isNamed:
			left = append(left, report)
		case !strings.Contains(steps, step):
			left = append(left, fmt.Sprintf("%s: this break is ordered, so the changelog's top upgrade steps must contain %s", report, step))
		}
	}
	return slices.Compact(left)
}

func (o orderedBreaks) stepFor(report string) (step string, isNamed bool) {
	for _, b := range o {
		if report == b.what || strings.HasPrefix(report, b.what+":") {
			return b.step, true
		}
	}
	return "", false
}

// edited returns the files of a release by their paths, as a user has them after the upgrade steps.
func (o orderedBreaks) edited(old tree, paths []string) map[string]string {
	var edits []string
	for _, b := range o {
		edits = append(edits, b.edits...)
	}
	files := map[string]string{}
	for _, path := range paths {
		files[path] = strings.NewReplacer(edits...).Replace(old.read(path))
	}
	return files
}
