//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

// These tests run testscript files with released binaries and today's.

// promises is the folder, in each tree, of the scripts that later releases must pass.
const promises = "cmd/blindpost/testdata/promises"

// promise returns the path of a release's own script, which cannot be edited together with today's code. A release from
// before the scripts gets today's.
func (tr tree) promise(name string) string {
	if !tr.has(promises) {
		tr = current
	}
	return filepath.Join(tr.dir, promises, name+".txtar")
}

// A release runs each of its scripts that has the command upgrade, and today's binary goes on with what it has stored.
func TestCompatStoredByScripts(t *testing.T) {
	eachRelease(t, sinceAsk, func(t *testing.T, r release, old tree) {
		v := harness.Versions{Command: old.binary(t), Upgrade: current.binary(t), Oldest: r.version}
		if r.isBefore(sinceSetup) {
			v.Phone = v.Command // the harness's own phone expects cards, which this release cannot send
		}
		scripts := slices.DeleteFunc(must(filepath.Glob(old.promise("*"))), func(path string) bool {
			return !strings.Contains(string(must(os.ReadFile(path))), "\nupgrade\n")
		})
		atLeast(t, 4, len(scripts), "scripts with an upgrade")
		harness.RunFiles(t, scripts, v)
	})
}

// Today's binary passes the scripts of the newest release. `make test-slow` runs today's scripts.
func TestCompatScripts(t *testing.T) {
	old := only(t, newest)
	scripts := writeTree(t, ordered.edited(old, old.glob(promises+"/*.txtar")))
	harness.Run(t, filepath.Join(scripts.dir, promises), harness.Versions{Command: current.binary(t)})
}

func TestCompatScriptsPlanted(t *testing.T) {
	t.Parallel()
	now := current.binary(t)
	broken := planted(t, `case "$*" in
		"notify x") exit 1 ;;
		"phones --json") echo null; exit ;;
		"ask --json x") "$real" "$@" | sed s/error/cause/; exit 4 ;;
		"run --ask true") exit 4 ;;
		"status --json") "$real" "$@" | sed s/rings/ringing/; exit 1 ;;
		esac`)
	breaks := scriptBreaks(t, current.promise("no-phone"), harness.Versions{Command: broken}, true)
	wantBreaks(t, breaks, "notify x", "phones --json", "ask --json x", "run --ask true", "status --json")

	for _, c := range []struct{ script, fault, want string }{
		{"upgrade-secret", `[ -z "$BLINDPOST_SECRET" ] || BLINDPOST_SECRET=blindpost0_${BLINDPOST_SECRET#*_}`, "From the new job."},
		{"bridge", `rm -f "$HOME/.config/blindpost/bridge.token"`, "the status is 401"},
		{"upgrade-state", `[ "$1" != phones ] || sed -i s/pocket/other/ "$HOME/.config/blindpost/ask.json.conf"`, "phones --json"},
		{"upgrade-guards", `[ "$1" != phones ] || sed -i s/passkey/unknown/ "$HOME/.config/blindpost/ask.json.conf"`, "phones --json"},
	} {
		wantBreaks(t, scriptBreaks(t, current.promise(c.script), harness.Versions{Command: now, Upgrade: planted(t, c.fault)}, false), c.want)
	}
}

// A script's negative assertions notice a message that is still on its way.
func TestCompatScriptsOnItsWayPlanted(t *testing.T) {
	t.Parallel()
	v := harness.Versions{Command: current.binary(t)}
	for _, name := range []string{"alarm", "drain", "outbox"} {
		wantBreaks(t, scriptBreaks(t, "testdata/scripts/on-its-way-"+name+".txtar", v, false), "the phone has the notification")
	}
}

// selectedMixes have a bit for each part that is new: from the left the phone, the background process, the commands
// and the relay. In the first four one part is old, so each two parts meet in both directions. In the others the
// computer is upgraded first or last.
var selectedMixes = []int{0b0111, 0b1011, 0b1101, 0b1110, 0b0110, 0b1001}

// Relay, commands, background process and phone work together when some are of the newest release.
func TestCompatAskMixes(t *testing.T) {
	old, now := binaries(t, newest)
	names := []string{"old", "new"}
	programs := []string{old, now}
	phones := []string{old, ""} // "" is the harness's own phone
	scripts := writeTree(t, ordered.edited(newest.checkout(t), []string{promises + "/answers.txtar"}))
	for _, mix := range selectedMixes {
		relay := mix & 1
		commands := mix >> 1 & 1
		daemon := mix >> 2 & 1
		phone := mix >> 3
		t.Run(fmt.Sprintf("relay=%s,commands=%s,daemon=%s,phone=%s", names[relay], names[commands], names[daemon], names[phone]), func(t *testing.T) {
			t.Parallel()
			v := harness.Versions{Relay: programs[relay], Command: programs[commands], Daemon: programs[daemon], Phone: phones[phone], Oldest: newest.version}
			testscript.Run(t, scriptParams(scripts.promise("answers"), v))
		})
	}
}

// scriptParams adds the condition [newest], which holds unless a part is older than the newest release.
func scriptParams(file string, v harness.Versions) testscript.Params {
	p := harness.Params(v)
	p.Files = []string{file}
	holds := p.Condition
	p.Condition = func(condition string) (bool, error) {
		if condition == "newest" {
			return v.Oldest == "" || v.Oldest == newest.version, nil
		}
		return holds(condition)
	}
	return p
}

// withVariable gives the scripts an environment variable. The value may refer to other variables.
func withVariable(p testscript.Params, name, value string) testscript.Params {
	setUp := p.Setup
	p.Setup = func(env *testscript.Env) error {
		env.Setenv(name, os.Expand(value, env.Getenv))
		return setUp(env)
	}
	return p
}

// scriptBreaks returns the first failure of a script, or all of them, each behind the last program that it has run.
func scriptBreaks(t *testing.T, file string, v harness.Versions, all bool) (breaks []string) {
	p := scriptParams(file, v)
	p.ContinueOnError = all
	run := &expectedFailure{T: t}
	testscript.RunT(run, p)
	program := ""
	for line := range strings.Lines(run.log.String()) {
		if strings.HasPrefix(line, "> exec ") || strings.HasPrefix(line, "> exits ") {
			program = line
		}
		if strings.HasPrefix(line, "FAIL: ") {
			breaks = append(breaks, program+line)
		}
	}
	return breaks
}

// expectedFailure keeps the log of a script instead of failing the test.
type expectedFailure struct {
	*testing.T
	log strings.Builder
}

func (f *expectedFailure) Log(args ...any) { fmt.Fprintln(&f.log, args...) }
func (f *expectedFailure) FailNow()        { runtime.Goexit() }
func (f *expectedFailure) Parallel()       {}
func (f *expectedFailure) Verbose() bool   { return false }

func (f *expectedFailure) Run(_ string, script func(testscript.T)) {
	var running sync.WaitGroup
	running.Go(func() { script(f) })
	running.Wait()
}
