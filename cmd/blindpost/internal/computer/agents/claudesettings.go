package agents

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
)

// Claude Code runs `blindpost hook` at a permission prompt, so that the user can answer on the phone. This file reads
// Claude Code's settings to find out whether the hook is disabled, and whether another program may answer too. It also
// builds the permission rules behind the phone's button "Allow always".

// claudeSettingsFiles lists the files that apply in a project. A later one overrides an earlier one.
func claudeSettingsFiles(e cli.Env, project string) []string {
	managed := "/etc/claude-code"
	switch runtime.GOOS {
	case "darwin":
		managed = "/Library/Application Support/ClaudeCode"
	case "windows":
		managed = `C:\Program Files\ClaudeCode`
	}
	return slices.Compact([]string{ // the home directory may be the project
		filepath.Join(claudeDir(e), "settings.json"),
		filepath.Join(project, ".claude", "settings.json"),
		filepath.Join(project, ".claude", "settings.local.json"),
		filepath.Join(managed, "managed-settings.json"),
	})
}

// whyClaudeHookIsDisabled names the setting that keeps our hook from running in the current project, or returns "".
func whyClaudeHookIsDisabled(e cli.Env, _ []Entry) (reason string) {
	dir, _ := os.Getwd()
	for _, file := range claudeSettingsFiles(e, projectOf(dir)) {
		settings := readSettings(file)
		switch {
		case settings.isTrue("disableAllHooks"):
			reason = "disableAllHooks in " + file + " turns it off"
		case settings.isTrue("allowManagedHooksOnly"):
			reason = "allowManagedHooksOnly in " + file + " turns it off"
		case settings.hasAny("disableAllHooks"): // an explicit false overrides the earlier files
			reason = ""
		}
	}
	return reason
}

// claudeHasOtherResponder reports whether a plugin, another hook or a program that embeds Claude Code may answer a
// prompt. Claude Code takes the first answer, and does not tell the other hooks that theirs were ignored.
func claudeHasOtherResponder(e cli.Env, o origin, t Terminal) bool {
	mayAddHooks := func(p presence.Process) bool { return hasArgument(p, "--settings", "--plugin-dir", "--input-format") }
	if t.Hosted || slices.ContainsFunc(t.Processes, mayAddHooks) {
		return true
	}
	hooks := 0
	for _, file := range claudeSettingsFiles(e, o.project) {
		settings := readSettings(file)
		hooks += countPermissionHooks(settings)
		if slices.ContainsFunc(settings.object("enabledPlugins"), func(m Member) bool { return string(m.Value) != "false" }) {
			return true
		}
	}
	return hooks > 1 // one of them is ours
}

// allowAlwaysRules returns the permission rules that "Allow always" would store, and their description for the phone.
// Claude Code suggests changes with each prompt. Only rules that allow the prompt's tool are used, because a new
// permission mode or working directory would grant much more. Each rule is rebuilt from the described fields, so the
// user grants only what the phone has shown.
func allowAlwaysRules(o origin, in Input) (updates []object, description string) {
	var lines []string
	tool := in.Text("tool_name")
	suggestions, _ := in.objects("permission_suggestions")
	for _, s := range suggestions {
		suggested, _ := s.objects("rules")
		allows := s.Text("type") == "addRules" && s.Text("behavior") == "allow" && len(suggested) > 0
		forOtherTools := slices.ContainsFunc(suggested, func(rule Object) bool { return rule.Text("toolName") != tool })
		if !allows || forOtherTools {
			continue
		}
		destination := describeDestination(o, s.Text("destination"))
		if destination == "" {
			continue
		}
		var rules []object
		for _, each := range suggested {
			rule := object{"toolName": tool}
			line := tool + ", with any input"
			if content := each.Text("ruleContent"); content != "" {
				rule["ruleContent"] = content
				line = tool + "(" + content + ")"
			}
			rules = append(rules, rule)
			lines = append(lines, line)
		}
		lines = append(lines, destination)
		updates = append(updates, object{"type": "addRules", "behavior": "allow", "destination": s.Text("destination"), "rules": rules})
	}
	return updates, strings.Join(lines, "\n")
}

// describeDestination says where Claude Code stores a rule, and returns "" for a destination that we do not know.
func describeDestination(o origin, destination string) string {
	switch destination {
	case "session":
		return "for this session"
	case "localSettings":
		if main := mainCheckout(projectOf(o.project)); main != "" {
			return "stored in " + filepath.Join(main, ".claude", "settings.local.json") + ", for the main checkout and all its worktrees"
		}
		return "stored in .claude/settings.local.json"
	case "projectSettings":
		return "stored in .claude/settings.json"
	case "userSettings":
		return "stored in ~/.claude/settings.json, for all projects"
	}
	return ""
}

// mainCheckout returns the checkout to which a linked Git worktree belongs, and "" for any other directory.
func mainCheckout(dir string) string {
	link, _ := readText(filepath.Join(dir, ".git"), maxPath)
	gitDir := filepath.FromSlash(strings.TrimSpace(strings.TrimPrefix(link, "gitdir:")))
	if !filepath.IsAbs(gitDir) {
		gitDir = filepath.Join(dir, gitDir)
	}
	main, _, isWorktree := strings.Cut(gitDir, filepath.FromSlash("/.git/worktrees/"))
	if !isWorktree {
		return ""
	}
	return main
}
