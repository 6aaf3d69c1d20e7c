//go:build judges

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
	{what: "blindpost bridge in an outage", step: "`bridge --queue=false`", edits: []string{
		"start bridge blindpost bridge --listen 127.0.0.1:0\nawait bridge '(127\\.0\\.0\\.1:\\d+)'\nkeep BRIDGE\nhttp 503",
		"start bridge blindpost bridge --queue=false --listen 127.0.0.1:0\nawait bridge '(127\\.0\\.0\\.1:\\d+)'\nkeep BRIDGE\nhttp 503",
	}},
	{what: "setting agentknock-wake-interval", step: "`agentknock-wake-interval`"},
	{what: "setting lambda-path-parameter", step: "`lambda-path-parameter`"},
	{what: "setting front-secret-file", step: "`front-secret-file`"},
	{what: "setting front-secret-arn", step: "`front-secret-arn`"},
	{what: "setting callback-url of the functions", step: "`callback-url`"},
	{what: "skald.Config.AtLeastOnce", step: "`Config.AtLeastOnce`", edits: []string{
		", AtLeastOnce: true", "", "AtLeastOnce: true,", "", "agentConfig.AtLeastOnce = true", "", "config.AtLeastOnce = true", "",
	}},
	{what: "skald.AgentConfig.AtLeastOnce", step: "`Config.AtLeastOnce`"},
	{what: "skald.ClientConfig.AtLeastOnce", step: "`Config.AtLeastOnce`"},
	{what: "skald.InboxConfig.AtLeastOnce", step: "`Config.AtLeastOnce`"},
	{what: "default of admission", step: "`admission: open`", edits: []string{
		"\tnode, err := standalone.Open(config)", "\tconfig.Limits.Relay.Admission.Modes = map[string]string{\"\": \"open\"}\n\tnode, err := standalone.Open(config)",
	}},
	{what: "make run on other interfaces", step: "`BLINDPOST_LISTEN=:8443 make run`"},
	{what: "skald.Request.Whole", step: "`Request.AllowCut`"},
	{what: "default of ask --no-cut", step: "`--no-cut=false`", edits: []string{
		"--detail - 'Restore?'", "--no-cut=false --detail - 'Restore?'", "--detail - 'Restart?'", "--no-cut=false --detail - 'Restart?'",
	}},
	{what: "default of hook --headless", step: "`--headless=on`"},
	{what: "a secret that begins with #", step: "`#OLDSECRET`"},
	{what: "notify --replace across sources", step: "`notify --replace`"},
	{what: "title of an untitled notification", step: "empty `title`"},
	{what: "short prefixes in admin commands", step: "lengthen a prefix of an id"},
	{what: "status of admin show before the first connection", step: "`admin show` now exits with 0"},
	{what: "default of personal", step: "`personal`"},
	{what: "default of brake", step: "`brake`"},
	{what: "default of throttle-rate", step: "`throttle-rate`"},
	{what: "default of throttle-burst", step: "`throttle-burst`"},
	{what: "files in UTF-16 without a byte order mark", step: "UTF-16 without a byte order mark"},
	{what: "text in undeclared Windows-1252", step: "Windows-1252"},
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
