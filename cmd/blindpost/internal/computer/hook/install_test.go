//go:build unix

package hook

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
)

// home is a fresh home directory, and all of the environment.
type home struct {
	*testing.T
	dir string
	// variables are further ones.
	variables []string
}

func newHome(t *testing.T) home { return home{T: t, dir: t.TempDir()} }

func (h home) env() cli.Env {
	return cli.Env{Environ: append([]string{"HOME=" + h.dir, "XDG_CONFIG_HOME=" + h.dir + "/.config"}, h.variables...)}
}

// hook returns both outputs.
func (h home) hook(status int, stdin string, args ...string) string {
	h.Helper()
	var out bytes.Buffer
	e := h.env()
	e.Stdin = strings.NewReader(stdin)
	e.Stdout = &out
	e.Stderr = &out
	if got := Run(h.Context(), e, args); got != status {
		h.Fatalf("%q: status %d, want %d: %s", args, got, status, &out)
	}
	return out.String()
}

func (h home) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h home) write(name, content string) {
	h.check(os.MkdirAll(filepath.Dir(filepath.Join(h.dir, name)), 0o700))
	h.check(os.WriteFile(filepath.Join(h.dir, name), []byte(content), 0o640))
}

func (h home) read(name string) string {
	content, _ := os.ReadFile(filepath.Join(h.dir, name))
	return string(content)
}

const theirs = `{
	"z": 12345678901234567890,
	"hooks": {
		"Stop": [
			{
				"hooks": [
					{
						"command": "test -e x && blindpost hook <in"
					}
				]
			}
		],
		"Unused": []
	},
	"a": "caf\u00e9"
}
`

func TestInstallKeepsAllElse(t *testing.T) {
	h := newHome(t)
	h.write("dotfiles/claude.json", theirs)
	h.check(os.Mkdir(h.dir+"/.claude", 0o700))
	h.check(os.Symlink("../dotfiles/claude.json", h.dir+"/.claude/settings.json"))

	h.hook(0, "", "install")
	once := h.read("dotfiles/claude.json")
	if out := h.hook(0, "", "install"); !strings.Contains(out, "already") || h.read("dotfiles/claude.json") != once {
		t.Errorf("a second run says %q, want it to say that the hook is already installed, and to change nothing", out)
	}
	h.hook(0, "", "install", "--replies")
	if all := Installed(h.env()); len(all) != 1 || all[0].Agent != "Claude Code" || !all[0].Replies || all[0].Pasted {
		t.Errorf("Installed = %+v, want only Claude Code, with replies and not pasted", all)
	}
	if info, err := os.Stat(h.dir + "/dotfiles/claude.json"); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the file's mode has changed: %v", err)
	}
	h.hook(0, "", "uninstall")
	for _, name := range []string{"dotfiles/claude.json", ".claude/settings.json" + backupSuffix} {
		if got := h.read(name); got != theirs {
			t.Errorf("%s is %s, want the original %s", name, got, theirs)
		}
	}
}

// install replaces a hook that the user has pasted from --print-config. It keeps that hook's --state, and the hooks of
// other programs.
func TestInstallReplacesAPastedHook(t *testing.T) {
	h := newHome(t)
	h.write(".codex/hooks.json", `{"hooks":{"PermissionRequest":[{"hooks":[{"command":"'/my tools/blindpost' hook --state '/it'\\''s.json' --wait 5s"},{"command":"log"}]}]}}`)
	if all := Installed(h.env()); len(all) != 1 || !all[0].Pasted || !strings.Contains(all[0].Problem, "/my tools/blindpost is gone") {
		t.Errorf("Installed = %+v, want one pasted hook whose program is gone", all)
	}
	out := h.hook(0, "", "install", "codex")
	got := h.read(".codex/hooks.json")
	if !strings.Contains(out, "trust") || strings.Contains(got, "--wait") || !strings.Contains(got, `--agent codex --state '/it'\\''s.json' --headless`) || !strings.Contains(got, `"log"`) {
		t.Errorf("install printed %q and wrote %s, want advice on trust, our hook replaced and the other one kept", out, got)
	}
}

func TestInstallLeavesWhatItCannotRead(t *testing.T) {
	for _, content := range []string{`{"a":1,}`, "// mine\n{}", `[]`, `{"hooks":[]}`, `{"hooks":{"Stop":{}}}`, `{} {}`} {
		h := newHome(t)
		h.write(".claude/settings.json", content)
		h.write(".config/opencode/plugins/blindpost.js", content)
		h.write(".codex/config.toml", "")
		if out := h.hook(1, "", "install"); strings.Count(out, "is unchanged") != 2 || h.read(".codex/hooks.json") == "" {
			t.Errorf("for %s install printed %q, want two files unchanged and the hook installed for Codex", content, out)
		}
		if h.read(".claude/settings.json") != content || h.read(".config/opencode/plugins/blindpost.js") != content {
			t.Errorf("install changed a file with the content %s, want it untouched", content)
		}
	}
}

func TestInstallNamesTheLineOfASyntaxError(t *testing.T) {
	for content, line := range map[string]string{
		"// mine\n{}":               "line 1",
		"\ufeff{\n\"a\": 1,\n}\n":   "line 3",
		"{\n\"a\": \"unclosed\n}\n": "line 2",
		"{\n\"a\": 1\n":             "line 2",
	} {
		h := newHome(t)
		h.write(".claude/settings.json", content)
		if out := h.hook(1, "", "install"); !strings.Contains(out, line+" is not valid JSON") {
			t.Errorf("for %q install printed %q, want a syntax error at %s", content, out, line)
		}
	}
}

func TestAWrongWordGetsTheRightOnes(t *testing.T) {
	if out := newHome(t).hook(1, "", "status"); !strings.Contains(out, "uninstall") || !strings.Contains(out, "`blindpost status`") {
		t.Errorf("hook status printed %q, want it to suggest uninstall and `blindpost status`", out)
	}
}

func TestInstallThePlugin(t *testing.T) {
	h := newHome(t)
	plugin := ".config/opencode/plugins/blindpost.js"
	h.hook(1, "", "install")
	h.hook(0, "", "install", "opencode", "--idle", "1m")
	opencode, _ := agents.Find("opencode")
	const want = "hook --agent opencode --idle 1m0s --headless=off --finished-after 3m0s --hold"
	if got := strings.Join(opencode.Plugin.Command([]byte(h.read(plugin)))[1:], " "); got != want {
		t.Errorf("the plugin runs %q, want %q", got, want)
	}
	h.hook(0, "", "uninstall", "opencode")
	if h.read(plugin) != "" {
		t.Error("the plugin is still there, want uninstall to remove it")
	}
}

func TestInstallSaysWhatItMeansForScripts(t *testing.T) {
	h := newHome(t)
	if out := h.hook(0, "", "install", "claude", "--headless=on"); !strings.Contains(out, "wait up to 12h at each prompt") {
		t.Errorf("install --headless=on printed %q, want a warning that scripts wait", out)
	}
	if out := h.hook(0, "", "install", "claude"); strings.Contains(out, "wait up to") || !Installed(h.env())[0].HeadlessOff {
		t.Errorf("install printed %q, want headless off and no warning that scripts wait", out)
	}
	h.hook(1, "", "install", "claude", "--headless=no")
}

func TestPrintConfigDropsNoNewFlagInSilence(t *testing.T) {
	for _, flag := range []string{"--finished-after=1m", "--hold"} {
		newHome(t).hook(1, "", "--print-config", flag)
	}
	if out := newHome(t).hook(0, "", "--print-config", "--headless=on"); !strings.Contains(out, "hook --headless=on") {
		t.Errorf("--print-config --headless=on printed %q, want the flag in the command", out)
	}
}

func TestPrintConfigPrintsAllAndChangesNothing(t *testing.T) {
	for _, a := range agents.All() {
		h := newHome(t)
		out := h.hook(0, "", "install", a.ID, "--print-config")
		if entries, _ := os.ReadDir(h.dir); len(entries) > 0 {
			t.Errorf("--print-config created %v, want no file", entries)
		}
		h.hook(0, "", "install", a.ID)
		if installed, _ := os.ReadFile(a.Path(h.env())); len(installed) == 0 || !strings.HasSuffix(out, string(installed)) {
			t.Errorf("for %s --print-config printed %s, want what install writes", a.ID, out)
		}
	}
}

func TestReadOnlySettingsGetAConfigurationToPaste(t *testing.T) {
	h := newHome(t)
	h.write("store/settings.json", theirs)
	h.check(os.Chmod(h.dir+"/store/settings.json", 0o444))
	h.check(os.Mkdir(h.dir+"/.claude", 0o700))
	h.check(os.Symlink("../store/settings.json", h.dir+"/.claude/settings.json"))
	out := h.hook(1, "", "install", "claude")
	if !strings.Contains(out, "read-only") || !strings.Contains(out, `"SessionEnd"`) {
		t.Errorf("install printed %s, want it to say read-only and print the configuration", out)
	}
	if h.read("store/settings.json") != theirs || h.read(".claude/settings.json"+backupSuffix) != "" {
		t.Error("it has written a file, want install to leave read-only settings unchanged, without a backup")
	}
}

func TestAnEntryWithoutItsProgramDoesNothing(t *testing.T) {
	h := newHome(t)
	h.write("it's here/blindpost", "#!/bin/sh\ncat; echo \"$@\"; exit 2")
	h.check(os.Chmod(h.dir+"/it's here/blindpost", 0o700))
	for program, want := range map[string]string{"/it's here/blindpost": "{}hook a b\n", "/gone/blindpost": ""} {
		line, _ := installedLine([]string{h.dir + program, "hook", "a b"})
		cmd := exec.Command("sh", "-c", line)
		cmd.Stdin = strings.NewReader("{}")
		if out, err := cmd.CombinedOutput(); string(out) != want || (err == nil) != (want == "") {
			t.Errorf("%s prints %q: %v, want %q", line, out, err, want)
		}
	}
}

func TestStatusNamesWhatSilencesTheHook(t *testing.T) {
	h := newHome(t)
	obstacles := func() (all string) {
		for _, i := range Installed(h.env()) {
			all += i.String() + "\n"
		}
		return all
	}
	h.write(".claude/settings.json", `{"disableAllHooks":true}`)
	h.hook(0, "", "install", "claude", "codex")
	if got := obstacles(); !strings.Contains(got, "disableAllHooks") || !strings.Contains(got, "Codex has not trusted") {
		t.Errorf("status says %s, want disableAllHooks and the untrusted Codex hook named", got)
	}
	h.write(".codex/config.toml", "[features]\nhooks = false\n")
	if got := obstacles(); !strings.Contains(got, "hooks are turned off") {
		t.Errorf("status says %s, want it to say that hooks are turned off", got)
	}
}
