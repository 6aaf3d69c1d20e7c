//go:build linux

package setup

import (
	"encoding/xml"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/test/rig"
)

// launchd is a mock. It has no graphical domain without a login at the screen, and loads a file only into the
// domain of its session type.
type launchd struct {
	graphical, ending bool
	loaded            []string // the names of the running services
}

func (d *launchd) run(args []string) outcome {
	isGraphical := strings.HasPrefix(args[1], "gui/")
	switch {
	case isGraphical && !d.graphical:
		return outcome{Stderr: "125: Domain does not support specified action", Status: 125}
	case args[0] == "bootout":
		d.loaded = slices.DeleteFunc(d.loaded, func(name string) bool { return name == args[1] })
		d.ending = true
	case args[0] == "print" && strings.Count(args[1], "/") == 2 && !slices.Contains(d.loaded, args[1]):
		return outcome{Stderr: "Could not find service", Status: 113}
	case args[0] == "bootstrap":
		name := args[1] + "/" + localrelay.LaunchdLabel
		inBackground := strings.Contains(string(must(os.ReadFile(args[2]))), "<key>LimitLoadToSessionType</key><string>Background<")
		if d.ending || slices.Contains(d.loaded, name) || inBackground == isGraphical {
			d.ending = false
			return outcome{Stderr: "Bootstrap failed: 5: Input/output error", Status: 5}
		}
		d.loaded = append(d.loaded, name)
	}
	return outcome{}
}

// Installing the service loads it into exactly one launchd domain, and reloads it only if the domain or the program has
// changed. A reload takes two bootstraps, because the mock refuses the first while the old process is ending.
func TestLaunchd(t *testing.T) {
	m := newMachine(t, rig.NewCertificate(t))
	d := new(launchd)
	m.mock("launchctl", d.run)
	loaded := func() (names []string) {
		m.locked(func() { names = slices.Clone(d.loaded) })
		return names
	}
	t.Setenv("HOME", m.home)
	t.Setenv("PATH", m.bin)
	e := cli.Env{Stdout: io.Discard, Stderr: io.Discard, Environ: m.env}
	var v service
	for _, run := range []struct {
		program, domain string
		bootstraps      int
	}{
		{"/a&b/blindpost", "user/", 1},
		{"/a&b/blindpost", "user/", 0},
		{"/a&b/blindpost", "gui/", 2},
		{"/a&b/blindpost", "gui/", 0},
		{"/moved/blindpost", "gui/", 2},
	} {
		m.locked(func() { d.graphical = run.domain == "gui/" })
		s := &setup{env: e, screen: terminal.NewScreen(e, ""), self: run.program}
		v = must(s.serviceFor(t.Context(), "darwin", "/<relay>.yaml"))
		if err := v.install(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		var plist struct {
			Arguments []string `xml:"dict>array>string"`
		}
		if err := xml.Unmarshal(must(os.ReadFile(v.file)), &plist); err != nil || !slices.Equal(plist.Arguments, []string{run.program, "serve", "--config", "/<relay>.yaml"}) {
			t.Errorf("the plist has the arguments %q (%v), want %s serve with its settings file", plist.Arguments, err, run.program)
		}
		if calls := m.takeCalls(); strings.Count(calls, "bootstrap") != run.bootstraps || len(loaded()) != 1 || !strings.HasPrefix(loaded()[0], run.domain) {
			t.Errorf("the loaded services do not match %+v: got %q after:\n%s", run, loaded(), calls)
		}
	}
	if err := v.uninstall(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(v.file); err == nil || len(loaded()) > 0 {
		t.Errorf("after uninstall, %q are loaded and Stat of the plist = %v, want both gone", loaded(), err)
	}
}

func TestAPathThatAServiceFileWouldMangleIsRefused(t *testing.T) {
	m := newMachine(t, rig.NewCertificate(t))
	t.Setenv("HOME", m.home)
	t.Setenv("PATH", m.bin)
	e := cli.Env{Stdout: io.Discard, Stderr: io.Discard, Environ: m.env}
	for _, program := range []string{"/caf\xe9/blindpost", "/a\rb/blindpost"} {
		s := &setup{env: e, screen: terminal.NewScreen(e, ""), self: program}
		if _, err := s.planLocalRelay(t.Context()); err == nil || !strings.Contains(err.Error(), "must be valid UTF-8") {
			t.Errorf("planLocalRelay for the program %q = %v, want a refusal with the cause", program, err)
		}
	}
}
