//go:build others && linux

package deploytest

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/internal/test/harness"
)

// The pages of the manual whose commands the scenarios run.
const (
	awsPage             = "docs/relay/aws.md"
	changesPage         = "docs/relay/aws-changes.md"
	troubleshootingPage = "docs/relay/aws-troubleshooting.md"
	clientsPage         = "docs/relay/clients.md"
	teamPage            = "docs/relay/aws-team.md"
	hostingPage         = "docs/relay/aws-hosting.md"
	ownAppPage          = "docs/relay/aws-own-app.md"
	otherClientsPage    = "docs/relay/aws-clients.md"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```")
	cliCommand = regexp.MustCompile(`(?m)(^ *|[({;] *|; do )aws `)
)

// block returns the section's only shell block that contains a text.
func (s section) block(text string) string {
	s.t.Helper()
	var found []string
	for _, match := range shellBlock.FindAllStringSubmatch(s.text, -1) {
		if strings.Contains(match[1], text) {
			found = append(found, match[1])
		}
	}
	if len(found) != 1 {
		s.t.Fatalf("%d shell blocks have %q, want one, in:\n%s", len(found), text, s.text)
	}
	return found[0]
}

// shell runs blocks of the manual with the real AWS CLI.
type shell struct {
	t      *testing.T
	env    []string
	folder string   // in which the scripts run, if not the test's
	pasted []string // all scripts so far, with their placeholders
}

// newShell returns a shell that has only the AWS CLI in its PATH.
func newShell(t *testing.T, e *emulator, as aws.Credentials) *shell {
	programs := t.TempDir()
	must(t, os.Symlink(*awsCLI, filepath.Join(programs, "aws")))
	return &shell{t: t, env: append(e.clientEnvironment(as), "AWS_CA_BUNDLE="+e.file, "HOME="+t.TempDir(), "PATH="+programs)}
}

// paste starts a script, which ends at its first failure and does not sleep. Each placeholder is followed by its value.
func (s *shell) paste(script string, placeholders ...string) *harness.Process {
	s.t.Helper()
	s.pasted = append(s.pasted, script)
	filled := strings.NewReplacer(placeholders...).Replace(script)
	return startUnlogged(s.t, s.env, "/bin/sh", "-ec", "sleep() { :; }\ncd \"$0\"\n"+filled, cmp.Or(s.folder, ".")).Input("")
}

// operatorPages returns the pages of the operator's manual, except those that the scenarios "team" and "own-app" follow.
func operatorPages(t *testing.T) []string {
	t.Helper()
	pages, err := fs.Glob(os.DirFS(root), "docs/relay/*.md")
	must(t, err)
	return slices.DeleteFunc(pages, func(page string) bool { return page == teamPage || page == ownAppPage })
}

// wantAllBlocksRun fails for each block of the pages that calls the AWS CLI, and that none of the shells has run.
func wantAllBlocksRun(t *testing.T, pages []string, shells ...*shell) {
	t.Helper()
	var pasted string
	for _, s := range shells {
		pasted += strings.Join(s.pasted, "")
	}
	for _, page := range pages {
		for _, match := range shellBlock.FindAllStringSubmatch(readFile(t, page), -1) {
			if cliCommand.MatchString(match[1]) && !strings.Contains(pasted, match[1]) {
				t.Errorf("this block of %s has not been run:\n%s", filepath.Base(page), match[1])
			}
		}
	}
}

// stopFunctions stops the functions of the stack Blindpost, until the returned function is called. That many must
// answer.
func (s *shell) stopFunctions(want int) (restart func()) {
	s.t.Helper()
	steps := readSection(s.t, changesPage, "Stop and start the functions")
	stopped := s.paste(steps.block("put-function-concurrency")).Ends(0)
	answer := steps.find("answers with `(.+?)`")
	if n := strings.Count(stopped.Output.String(), answer); n != want {
		s.t.Errorf("%d functions have answered with %s, want %d: %v", n, answer, want, stopped)
	}
	return func() {
		s.t.Helper()
		wantSilent(s.t, s.paste(steps.block("delete-function-concurrency")))
	}
}

// protectKeptTable finds the table of a deleted stack, and turns its deletion protection on.
func (s *shell) protectKeptTable(e *emulator, table string) {
	s.t.Helper()
	if e.isProtected(s.t, table) {
		s.t.Errorf("the table %s is protected already", table)
	}
	steps := readSection(s.t, changesPage, "Bring back a deleted stack")
	s.paste(steps.block("list-tables")).Ends(0, table, steps.find("Find the table, `(.+?)\\.\\.\\.`"))
	s.paste(steps.block("update-table"), "TABLE", table).Ends(0)
	e.wantProtected(s.t, table)
}

// wantSilent checks that a command succeeds and prints nothing.
func wantSilent(t *testing.T, p *harness.Process) {
	t.Helper()
	if p.Ends(0).Output.String() != "" {
		t.Errorf("want no output from %v", p)
	}
}
