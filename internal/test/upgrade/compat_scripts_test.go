//go:build judges

package upgrade

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
)

// These tests run testscript files with mixes of released binaries and today's. A "break" describes one
// incompatibility. Each test named Planted introduces a fault on purpose, to show that the check reports it.

// promises is the folder, in each tree, of the scripts that later releases must pass.
const promises = "cmd/blindpost/testdata/promises"

// promises returns the release's own scripts, which cannot be edited together with today's code. A release from before
// the scripts gets today's.
func (tr tree) promises() string {
	if tr.has(promises) {
		return filepath.Join(tr.dir, promises)
	}
	return filepath.Join(current.dir, promises)
}

func (tr tree) promise(name string) string { return filepath.Join(tr.promises(), name+".txtar") }

// phone returns the binary that acts as the phone in a release's scripts. It returns "", which selects the
// harness's own phone, if the release can send cards (structured requests).
func (r release) phone(binary string) string {
	if r.setsUp {
		return ""
	}
	return binary
}

// Each release passes the scripts, which shows that they expect only what it did. Where they say so it is upgraded, and
// today's binary goes on with what it has stored.
func TestCompatScripts(t *testing.T) {
	eachUpgrade(t, asks, func(t *testing.T, r release, old, now string) {
		source := r.checkout(t)
		t.Run("upgraded", func(t *testing.T) {
			t.Parallel()
			harness.Run(t, source.promises(), harness.Versions{Command: old, Phone: r.phone(old), Upgrade: now, Oldest: r.version})
		})
		if source.has(promises) { // `make test-slow` runs today's
			harness.Run(t, source.promises(), harness.Versions{Command: now})
		}
	})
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

// Relay, commands, background process and phone work together in every mix.
func TestCompatAskMixes(t *testing.T) {
	eachUpgrade(t, mixed(asks), func(t *testing.T, r release, old, now string) {
		names := []string{"old", "new"}
		binaries := []string{old, now}
		phones := []string{old, r.phone(now)}
		for mix := 1; mix < 15; mix++ { // TestCompatScripts has all old, and `make test-slow` all new
			if !r.allMixes && !slices.Contains(selectedMixes, mix) {
				continue
			}
			relay := mix & 1
			commands := mix >> 1 & 1
			daemon := mix >> 2 & 1
			phone := mix >> 3
			t.Run(fmt.Sprintf("relay=%s,commands=%s,daemon=%s,phone=%s", names[relay], names[commands], names[daemon], names[phone]), func(t *testing.T) {
				t.Parallel()
				v := harness.Versions{Relay: binaries[relay], Command: binaries[commands], Daemon: binaries[daemon], Phone: phones[phone], Oldest: r.version}
				testscript.Run(t, scriptParams(r.checkout(t).promise("answers"), v, ""))
			})
		}
	})
}

// scriptParams gives the script the variable CAUSE.
func scriptParams(file string, v harness.Versions, cause string) testscript.Params {
	p := harness.Params(v)
	p.Files = []string{file}
	setUp := p.Setup
	p.Setup = func(env *testscript.Env) error {
		env.Setenv("CAUSE", cause)
		return setUp(env)
	}
	return p
}

// scriptBreaks returns the first failure of a script, or all of them, each behind the last program that it has run.
func scriptBreaks(t *testing.T, file string, v harness.Versions, all bool) (breaks []string) {
	p := scriptParams(file, v, ".")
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
