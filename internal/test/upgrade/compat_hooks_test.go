//go:build long && unix

package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// The settings that `hook install` of a release has written keep working with the new binary, which also finds
// and removes them. The hooks ring at once only because the release has stored `away`.
func TestCompatHooks(t *testing.T) {
	eachUpgrade(t, sinceSetup, func(t *testing.T, _ release, old, now string) { wantNone(t, hookBreaks(t, old, now)) })
}

// The check must fail for a binary that deliberately rejects a flag of the installed hooks.
func TestCompatHooksPlanted(t *testing.T) {
	t.Parallel()
	withoutFlag := planted(t, `case "$*" in hook*--replies*) exit 1 ;; esac`)
	wantBreaks(t, hookBreaks(t, current.binary(t), withoutFlag), "status 1, want 0")
}

// The settings of the coding agents, below the home folder.
const (
	claudeSettings = ".claude/settings.json"
	codexSettings  = ".codex/hooks.json"
	openCodePlugin = ".config/opencode/plugins/blindpost.js"
)

// hookBreaks installs the coding agents' hooks with the binary old, uses and removes them with the binary now,
// and returns the failures.
func hookBreaks(t *testing.T, old, now string) []string {
	return computerBreaks(t, old, old, func(c *computer) {
		home := tree{"home", c.home}
		p := c.pair(harness.PhoneOptions{})
		check(os.Mkdir(filepath.Join(c.home, ".claude"), 0o700))
		check(os.WriteFile(filepath.Join(c.home, claudeSettings), []byte(`{"model": "the user's choice"}`), 0o600))
		install := []string{"hook", "install", "claude", "codex", "opencode", "--replies", "--idle", "1h", "--wait", "2h"}
		c.startProgram(c.install(), old, install...).Ends(0)
		c.start("away").Ends(0)

		c.binary = now
		c.install()
		for _, agent := range []struct{ name, settings string }{{"claude", claudeSettings}, {"codex", codexSettings}} {
			settings := home.read(agent.settings)
			c.callHook(agent.name, settings, "UserPromptSubmit", `{"hook_event_name":"UserPromptSubmit"}`).Ends(0)
			hook := c.callHook(agent.name, settings, "PermissionRequest", permissionRequest("make "+agent.name))
			approve(p, "make "+agent.name)
			c.wantJSON(hook, `{"hookSpecificOutput":{"decision":{"behavior":"allow"},"hookEventName":"PermissionRequest"}}`)
		}
		plugin := c.startProgram(nil, "node", "--input-type=module").Input(home.read(openCodePlugin) + openCodePrompt)
		approve(p, "make opencode")
		c.wantJSON(plugin, `{"url":"/permission/per_1/reply","body":{"reply":"once"}}`)

		c.wantJSON(c.start("status", "--json"), `{"presence":"?","hooks":[
			{"agent":"Claude Code","file":"?","replies":true,"pasted":null,"problem":null},
			{"agent":"Codex","file":"?","replies":true,"pasted":null,"problem":null},
			{"agent":"OpenCode","file":"?","replies":true,"pasted":null,"problem":null}]}`)
		c.start("hook", "uninstall").Ends(0)
		left := home.read(claudeSettings) + home.read(codexSettings)
		if strings.Contains(left, "blindpost") || !strings.Contains(left, "the user's choice") || home.has(openCodePlugin) {
			c.Errorf("hook uninstall leaves the plugin, or these settings: %s", left)
		}
	})
}

// approve says yes to the request that has a text, whatever its title is.
func approve(p *harness.Phone, text string) {
	p.Respond(p.RequestWhere(text, func(r harness.Request) bool { return strings.Contains(r.Body, text) }), harness.Yes)
}

// callHook runs the command that an agent's settings have for an event. The shell has the agent's name, or the hook
// would watch the terminal of a real agent on this machine.
func (c *computer) callHook(agent, settings, event, input string) *harness.Process {
	var config struct {
		Hooks map[string][]struct{ Hooks []struct{ Command string } }
	}
	check(json.Unmarshal([]byte(settings), &config))
	shell := filepath.Join(c.TempDir(), agent)
	check(os.Symlink("/bin/sh", shell))
	return c.startProgram(nil, shell, "-c", config.Hooks[event][0].Hooks[0].Command+"; exit $?").Input(input)
}

// openCodePrompt follows the plugin's code. It passes the plugin a prompt, and prints its call to OpenCode's server.
const openCodePrompt = `
const post = async (call) => {
  console.log(JSON.stringify(call));
  return { response: { ok: true } };
};
const plugin = await Blindpost({ client: { _client: { post } }, directory: "/srv/shop" });
const properties = { id: "per_1", sessionID: "ses_1", permission: "bash", metadata: { command: "make opencode" } };
await plugin.event({ event: { type: "permission.asked", properties } });
`
