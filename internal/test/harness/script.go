package harness

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/mod/semver"

	"blindpost/internal/test/rig"
)

// Versions are the binaries that a script tests.
type Versions struct {
	// Command is the script's blindpost. The default is the one in PATH, which testscript.Main provides.
	Command string
	// Relay and Daemon default to Command. Another Daemon pairs the phones, and holds a request open so that Command
	// does not replace its background process.
	Relay, Daemon string
	// Lambda, if set, is a program from [BuildLambda]. It replaces Relay, and scripts find it in $LOCAL_LAMBDA.
	Lambda string
	// Phone, if set, plays the phones with `blindpost client`, which can only answer requests and show notifications.
	Phone string
	// Upgrade, if set, replaces all of them at the script's command upgrade.
	Upgrade string
	// Oldest is the version of the oldest of them, or "" if none is a release.
	Oldest string
}

// scriptTime bounds a whole script, because testscript's own commands wait without a limit.
const scriptTime = 8 * time.Minute

// Run runs each script of a folder as a parallel subtest.
func Run(t *testing.T, dir string, v Versions) {
	p := Params(v)
	p.Dir = dir
	runBounded(t, p)
}

// RunFiles is [Run] for some scripts.
func RunFiles(t *testing.T, files []string, v Versions) {
	p := Params(v)
	p.Files = files
	runBounded(t, p)
}

func runBounded(t *testing.T, p testscript.Params) {
	if _, ok := t.Deadline(); !ok {
		p.Deadline = time.Now().Add(scriptTime)
	}
	testscript.Run(t, p)
}

// Params returns the testscript parameters with this package's commands. The caller must add the scripts, in Dir or
// Files.
func Params(v Versions) testscript.Params {
	commands := map[string]func(*testscript.TestScript, bool, []string){}
	for name, c := range scriptCommands {
		commands[name] = func(ts *testscript.TestScript, negated bool, args []string) {
			w := ts.Value(worldKey{}).(*world)
			w.ts = ts
			w.negated = negated
			if len(args) < c.leastArguments || (negated && name != "phone") {
				ts.Fatalf("wrong use of %s: see the documentation of package harness", name)
			}
			c.run(w, args)
		}
	}
	return testscript.Params{
		Cmds:                commands,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup:               func(env *testscript.Env) error { return setUp(env, v) },
		Condition: func(condition string) (bool, error) {
			if condition == "lambda" {
				return v.Lambda != "", nil
			}
			version, ok := strings.CutPrefix(condition, "before:")
			if !ok || !semver.IsValid(version) {
				return false, fmt.Errorf("there is no condition %q", condition)
			}
			return v.Oldest != "" && semver.Compare(v.Oldest, version) < 0, nil
		},
	}
}

var scriptCommands = map[string]struct {
	leastArguments int
	run            func(*world, []string)
}{
	"exits":    {2, (*world).exits},
	"json":     {1, (*world).json},
	"keep":     {1, (*world).keep},
	"until":    {2, (*world).until},
	"start":    {2, (*world).start},
	"await":    {2, (*world).await},
	"type":     {1, (*world).enter},
	"signal":   {2, (*world).signal},
	"pause":    {1, (*world).pause},
	"resume":   {1, (*world).resume},
	"ends":     {2, (*world).ends},
	"computer": {1, (*world).computer},
	"crash":    {0, (*world).crash},
	"upgrade":  {0, (*world).upgrade},
	"http":     {3, (*world).http},
	"picture":  {3, (*world).picture},
	"relay":    {0, (*world).relay},
	"push":     {1, (*world).push},
	"phone":    {2, (*world).phone},
	"call":     {2, (*world).call},
	"repeat":   {3, (*world).repeat},
	"request":  {2, (*world).request},
	"response": {1, (*world).nextResponse},
	"event":    {2, (*world).event},
	"ack":      {1, (*world).ack},
}

type worldKey struct{}

// world is all that one script has started. As a [testing.TB] it reports a failure with the script's line, and cleans
// up before the script's folder is removed.
type world struct {
	testing.TB
	env      *testscript.Env
	ts       *testscript.TestScript // nil before the first of our commands
	negated  bool                   // the current line begins with "!"
	versions Versions

	cert      rig.Certificate
	pushes    *PushService
	relays    map[string]*scriptRelay
	phones    map[string]*scriptPhone
	processes map[string]*Process
	backends  map[*Process]*Backend
	holder    *Process // keeps the background process of Versions.Daemon
	// lastRequest is the one that a phone has shown or answered last.
	lastRequest Request
}

func (w *world) Fatalf(format string, args ...any) { w.ts.Fatalf(format, args...) }
func (w *world) Cleanup(f func())                  { w.env.Defer(f) }

const firstComputer = "desk"

func setUp(env *testscript.Env, v Versions) (err error) {
	if v.Command == "" {
		if v.Command, err = exec.LookPath("blindpost"); err != nil {
			return err
		}
	}
	v.Relay = cmp.Or(v.Relay, v.Command)
	v.Daemon = cmp.Or(v.Daemon, v.Command)
	t := env.T().(testing.TB)
	w := &world{TB: t, env: env, versions: v, cert: rig.NewCertificate(t)}
	w.relays = map[string]*scriptRelay{}
	w.phones = map[string]*scriptPhone{}
	w.processes = map[string]*Process{}
	w.backends = map[*Process]*Backend{}
	w.pushes = NewPushService(w, w.cert.Pair)
	env.Values[worldKey{}] = w
	env.Defer(w.stopDaemons)

	bin := filepath.Join(env.WorkDir, ".bin")
	if err := os.Mkdir(bin, 0o700); err != nil {
		return err
	}
	if err := os.Symlink(v.Command, filepath.Join(bin, "blindpost")); err != nil {
		return err
	}
	env.Setenv("PATH", bin+string(os.PathListSeparator)+env.Getenv("PATH"))
	env.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	env.Setenv("LOCAL_LAMBDA", v.Lambda)
	env.Setenv("CA", w.cert.Cert)
	return w.moveTo(firstComputer, env.Setenv)
}

// moveTo switches the script to another simulated computer, which has its own HOME and TMPDIR. TMPDIR matters because
// the background process of an identity that is passed as a secret keeps its files there.
func (w *world) moveTo(computer string, setenv func(name, value string)) error {
	home := filepath.Join(w.env.WorkDir, computer)
	setenv("COMPUTER", computer)
	setenv("HOME", home)
	setenv("TMPDIR", filepath.Join(home, ".tmp"))
	return os.MkdirAll(filepath.Join(home, ".tmp"), 0o700)
}

func (w *world) computer(args []string) { check(w, w.moveTo(args[0], w.ts.Setenv)) }

// upgrade acts as a package manager does: processes that are running stay as they are.
func (w *world) upgrade([]string) {
	binary := w.versions.Upgrade
	if binary == "" {
		return
	}
	w.versions.Command = binary
	w.versions.Relay = binary
	w.versions.Daemon = binary
	if w.versions.Phone != "" {
		w.versions.Phone = binary
	}
	link := filepath.Join(w.env.WorkDir, ".bin", "blindpost")
	check(w, os.Remove(link))
	check(w, os.Symlink(binary, link))
}

// stopDaemons finds the background processes by their sockets, whatever states and secrets the script has used.
func (w *world) stopDaemons() {
	_ = filepath.WalkDir(w.env.WorkDir, func(path string, entry fs.DirEntry, err error) error {
		state, inRunDir := strings.CutSuffix(filepath.Dir(path), ".run")
		if err == nil && inRunDir && entry.Type() == fs.ModeSocket {
			stop := exec.Command(w.versions.Command, "daemon", "stop", "--state", state) //nolint:gosec // the binary under test
			stop.Env = w.env.Vars
			_ = stop.Run() // a script may have spoiled the state, and the process then ends when it is idle
		}
		return nil
	})
}
