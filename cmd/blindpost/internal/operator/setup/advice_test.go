//go:build linux

package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/shortform"
	"blindpost/internal/util/port"
)

// useRealHook replaces the mock of `blindpost hook`, and puts the coding agents on the PATH.
func (m *machine) useRealHook() {
	for _, agent := range []string{"claude", "codex", "opencode"} {
		m.link(agent)
	}
	m.env = append(m.env, realHookVariable+"=1", "XDG_CONFIG_HOME="+filepath.Join(m.home, ".config"))
}

func TestSetupKeepsAnInstalledHook(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.useRealHook()
	again := []string{"setup", "--yes", "--no-test"}
	d.start(again...).Ends(0).Says("Claude Code, Codex and OpenCode", `at any time:\n blindpost hook install\n`).Omits("is installed")

	d.start("hook", "install", "claude", "--replies", "--idle", "5s", "--hold=false", "--headless=on").Ends(0)
	file := d.file(".claude/settings.json")
	before := string(must(os.ReadFile(file)))
	d.start(again...).Ends(0).Says("is installed for Claude Code", "prompts of Codex and OpenCode")
	for _, program := range []string{"blindpost", "gone/blindpost"} {
		moved := strings.ReplaceAll(before, filepath.Join(d.bin, "blindpost"), filepath.Join(d.bin, program))
		check(t, os.WriteFile(file, []byte(moved), 0o600))
		d.start(append(again, "--hook", "yes")...).Ends(0)
		if after := string(must(os.ReadFile(file))); after != before {
			t.Errorf("with %s, setup has changed\n%s\nto\n%s", program, before, after)
		}
	}
	if all := hook.Installed(cli.Env{Environ: d.env}); len(all) != 3 || !all[1].HeadlessOff || !all[2].HeadlessOff {
		t.Errorf("the hooks are %v, want three, with headless off for the two new ones", all)
	}
	d.start("status").Expect(`Claude Code.*with replies.*--headless=on.*12h.*\nHook Codex.*neither ring nor wait`)
}

func TestYesShowsNoMenu(t *testing.T) {
	d := newLocalSetup(t)
	d.start("setup", "--yes", "--no-test").Ends(0).Says("runs its own relay").Omits("Press Enter", "An existing relay")
	newMachine(t, d.cert).start("setup", "--yes").Ends(2).Says("give --on").Omits("Press Enter", "An existing relay")
}

func TestOnlyWhatWorksIsRecommended(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	systemd := m.mockSystemd()
	tailnet := m.mockTailscale()
	m.start("setup").Ends(2).Says("The recommended choice is 2")
	m.locked(func() { tailnet.state = "NeedsLogin" })
	m.start("setup").Ends(2).Says("2 On this computer", "The recommended choice is [13]")
	m.locked(func() {
		tailnet.state = "Running"
		systemd.hasBus = false
	})
	m.start("setup").Ends(2).Says("2 On this computer is not available", "systemd", "The recommended choice is [13]")
}

func TestAdminNamesTheCureForAStoppedRelay(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(d.systemd.stop)
	for _, flags := range [][]string{nil, {"--data-dir", d.file(".local/share/blindpost")}} {
		d.start(append([]string{"admin", "list"}, flags...)...).Ends(1).Says("`blindpost setup --on this-computer` starts it").Omits("blindpost serve")
	}
	d.start("admin", "list", "--data-dir", t.TempDir()).Ends(1).Says("`blindpost serve`")
}

func TestAComputerThatIsNotAdmitted(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	other := newMachine(t, d.cert)
	const refused = "has not admitted this computer"
	fits(t, other.startInTerminal("setup", "--relay", d.public).Ends(1).Says(refused, "admin admit skald/").Omits("The relay answers", "phone at hand", "cannot be reached"))
	fits(t, other.startInTerminal("doctor", d.public, "--quick").Ends(0).Says("admits only", "not checked", "pair --print-id").Omits("Everything works"))
	other.start("notify", "x").Ends(4).Says(refused)
	other.start("status", "--json").Ends(1).Says(`"problem":"no_phone"`)
	status := other.start("status").Ends(1).Says(refused).Omits("no relay yet")
	again := status.Expect("`(.* setup --relay .*)`")
	d.paste(status.Expect(`made the relay:\s+(blindpost admin admit .*)`)).Ends(0)

	s := other.paste(again + " --yes")
	other.scan(s).Wake()
	s.Ends(0).Says("has approved")
	other.start("status").Ends(0).Omits("admit")
}

func TestStatusAfterAMove(t *testing.T) {
	shortform.Skip(t)
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	first, second := port.Reserve(t), port.Reserve(t)
	m.serve(first)
	m.serve(second)
	state := "--state=" + filepath.Join(t.TempDir(), "other.json")
	t.Cleanup(func() { m.start("daemon", "stop", state).Ends(0) })
	s := m.start("pair", state, "--relay", first, "--yes", "--name=-Jo's phone")
	m.scan(s)
	s.Ends(0)
	m.start("move", state, "--relay", second).Ends(0)
	remove := m.start("status", state).Ends(1).Omits("push unknown").Expect("remove it with `(.*)`")
	m.paste(remove).Ends(0).Says("Removed -Jo's phone")
}

func TestProseFitsTheTerminal(t *testing.T) {
	d := newLocalSetup(t)
	d.useRealHook()
	fits(t, d.startInTerminal("hook", "install", "--headless=on").Ends(0))
	fits(t, d.startInTerminal("hook", "list").Ends(1))
	fits(t, d.startInTerminal("status").Ends(1))
	d.locked(d.systemd.stop)
	fits(t, d.startInTerminal("admin", "list").Ends(1))
	fits(t, d.startInTerminal("admin", "check").Ends(0))
	fits(t, d.startInTerminal("admin").Ends(2))
	d.start("hook", "install", "--headless=on").Ends(0).Says(`Scripts that[^\n]*at each prompt`)
}
