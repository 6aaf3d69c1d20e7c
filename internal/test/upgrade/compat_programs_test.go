//go:build long && linux

package upgrade

import (
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

// The Go programs that the newest release shows to users compile in another module against this tree, and run.
func TestCompatAPIPrograms(t *testing.T) {
	old := only(t, newest)
	now := current.binary(t)
	app := otherModule(t, old, ordered)
	if breaks := app.compileBreaks(); breaks != nil {
		t.Fatal(breaks)
	}
	wantNone(t, app.exampleBreaks())

	// The CDK app is only compiled, because it needs an account.
	programs := slices.DeleteFunc(app.glob("examples/*/main.go"), func(file string) bool { return file == "examples/own-cdk-app/main.go" })
	atLeast(t, 3, len(programs), "programs")
	for _, file := range programs {
		name := path.Base(path.Dir(file))
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if scenario := programScenarios[name]; scenario != nil {
				wantNone(t, programBreaks(t, filepath.Join(app.dir, "bin", name), now, scenario))
				return
			}
			p := harness.Params(harness.Versions{Command: now})
			p.Dir = filepath.Join(app.dir, "examples", name, "testdata") // without a script here, the test fails
			testscript.Run(t, withVariable(p, "PATH", filepath.Join(app.dir, "bin")+":$PATH"))
		})
	}
}

// The check must report a name that the library lacks, an example with another output, and a refused message.
func TestCompatAPIProgramsPlanted(t *testing.T) {
	t.Parallel()
	old := newest.checkout(t)
	wantBreaks(t, otherModule(t, old, orderedBreaks{{edits: []string{".NewAgent(", ".NewComputer("}}}).compileBreaks(), "undefined: skald.NewComputer")

	app := otherModule(t, old, slices.Concat(ordered, orderedBreaks{{edits: []string{"// paired\n", "// refused\n"}}}))
	wantNone(t, app.compileBreaks())
	wantBreaks(t, app.exampleBreaks(), "FAIL: Example_pairAndReply")

	tooSmall := planted(t, `[ "$1" != serve ] || set -- "$@" --mailbox-cap 1`)
	wantBreaks(t, programBreaks(t, filepath.Join(app.dir, "bin", "notify"), tooSmall, runNotify), "status 1, want 0")
}

// otherModule copies a release's Go programs into a user's module, which imports this tree. A workspace joins the two,
// so that they share the build cache and nothing is downloaded.
func otherModule(t *testing.T, old tree, steps orderedBreaks) tree {
	files := steps.edited(old, append(old.goPrograms(), old.glob("examples/*/testdata/*.txtar")...))
	for i, program := range captures("(?s)```go\n(package main\n.*?)```", old.userPages()) {
		files[fmt.Sprintf("manual/block%d/main.go", i)] = program // it names no real relay, so it is only compiled
	}
	versions := strings.Join(captures(`(?m)^((?:go|toolchain) .*\n)`, current.read("go.mod")), "")
	files["go.mod"] = "module example.org/app\n" + versions
	files["go.work"] = fmt.Sprintf("%suse .\nuse %q\n", versions, current.dir)
	return writeTree(t, files)
}

// compileBreaks builds the programs into the folder bin.
func (tr tree) compileBreaks() []string {
	if _, err := tr.run("go", "build", withCDK, "-buildvcs=false", "-ldflags=-s -w", "-o", "bin/", "./..."); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// exampleBreaks compiles all Example functions, and runs those that state their output.
func (tr tree) exampleBreaks() []string {
	out, err := tr.run("go", "test", "-vet=off", "-ldflags=-s -w", "-count=1", "-v", "-run", "^Example", "./shared/...")
	if err != nil {
		return []string{err.Error()}
	}
	if !strings.Contains(out, "--- PASS: Example") {
		return []string{"no Example function has run:\n" + out}
	}
	return nil
}

// starter starts a program of the examples, which trusts the site's certificate. That needs Linux.
type starter func(args ...string) *harness.Process

// programScenario runs such a program. now plays the other ends.
type programScenario func(t testing.TB, s *site, start starter, now string)

// programScenarios are for the programs that bring no scripts.
var programScenarios = map[string]programScenario{"notify": runNotify, "own-app": runOwnApp}

func programBreaks(t *testing.T, program, now string, scenario programScenario) []string {
	s := newSite(t)
	return breaksOf(t, func(t testing.TB) {
		s.serve(t, now)
		scenario(t, s, func(args ...string) *harness.Process {
			return harness.StartMerged(t, command(t.TempDir(), []string{"SSL_CERT_FILE=" + s.cert.Cert}, program, args...))
		}, now)
	})
}

func runNotify(t testing.TB, s *site, start starter, now string) {
	dir := t.TempDir()
	a := startChat(t, s, now, "agent", dir, "--yes")
	c := startChat(t, s, now, "client", dir, "--pair", a.Line(`{"v":1,`))
	a.Line("is called")
	quit(c)
	quit(a)
	start("wss://"+s.address+"/v1/ws", filepath.Join(dir, "agent.json")).Input("The disk is filling.\nThe disk is full.\n").Ends(0)
	startChat(t, s, now, "client", dir).Line("The disk is full.")
}

func runOwnApp(t testing.TB, s *site, start starter, now string) {
	app := start("-relay", "wss://"+s.address+"/v1/ws", "-listen", "127.0.0.1:0")
	_, code, _ := strings.Cut(app.Line("Open http://"), "#")
	c := startChat(t, s, now, "client", t.TempDir(), "--pair", must(url.PathUnescape(code)))
	app.Line("(y/n)")
	app.Enter("y")
	app.Enter("Deploy now?")
	c.Line("Deploy now?")
	app.CloseInput()
	app.Ends(0, "Revoked.")
}
