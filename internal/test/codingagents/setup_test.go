//go:build agents && linux

package codingagents

import (
	"fmt"
	"strings"
)

// This file starts each agent without an account, and with the hook from `blindpost hook install`.

func (c *computer) setUpClaude(flags ...string) {
	c.env = append(c.env, "ANTHROPIC_BASE_URL="+c.model.url, "ANTHROPIC_API_KEY="+dummyKey, "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1", "DISABLE_AUTOUPDATER=1")
	c.write(c.home+"/.claude.json", encode(object{
		"hasCompletedOnboarding": true,
		"customApiKeyResponses":  object{"approved": []string{dummyKey[len(dummyKey)-20:]}},
		"projects":               object{c.project: object{"hasTrustDialogAccepted": true}},
	}))
	c.blindpost(append([]string{"hook", "install", "claude"}, flags...)...)
}

func (c *computer) claude() *terminal {
	c.Helper()
	t := c.open("claude", "--permission-mode", "default")
	t.shows("mode on")
	return t
}

func (c *computer) setUpCodex(flags ...string) {
	c.env = append(c.env, "SCRIPTED_KEY="+dummyKey)
	c.write(c.home+"/.codex/config.toml", fmt.Sprintf(`model_provider = "scripted"
approval_policy = "on-request"
sandbox_mode = "read-only"
check_for_update_on_startup = false
analytics.enabled = false

[model_providers.scripted]
name = "scripted"
base_url = "%s/v1"
wire_api = "responses"
env_key = "SCRIPTED_KEY"

[projects.%q]
trust_level = "trusted"
`, c.model.url, c.project))
	c.blindpost(append([]string{"hook", "install", "codex"}, flags...)...)
}

func (c *computer) setUpOpenCode(flags ...string) {
	c.env = append(c.env, "OPENCODE_DISABLE_AUTOUPDATE=1", "OPENCODE_DISABLE_MODELS_FETCH=1", "OPENCODE_DISABLE_DEFAULT_PLUGINS=1", "npm_config_offline=true")
	c.write(c.home+"/.config/opencode/opencode.json", encode(object{
		"model":      "scripted/model",
		"permission": object{"bash": "ask", "edit": "ask"},
		"snapshot":   false,
		"provider": object{"scripted": object{
			"npm":     "@ai-sdk/anthropic",
			"options": object{"baseURL": c.model.url + "/v1", "apiKey": dummyKey},
			"models":  object{"model": object{"limit": object{"context": 200000, "output": 8000}}},
		}},
	}))
	c.blindpost(append([]string{"hook", "install", "opencode"}, flags...)...)
}

// setUpOpenCode2 relies on version 2 reading the settings of version 1.
func (c *computer) setUpOpenCode2(flags ...string) {
	c.env = append(c.env, "PATH="+*agentsDir+"/v2:/usr/bin:/bin")
	c.setUpOpenCode(flags...)
}

// codex trusts the hooks in the first session, as a user has to.
func (c *computer) codex(variables ...string) *terminal {
	c.Helper()
	t := c.open(append(variables, "codex")...)
	if len(c.terminals) == 1 {
		t.shows("Trust all")
		t.pressUntil("2", "the choice", func() bool { return !strings.Contains(t.screen(), "› 1.") })
		t.pressUntil("Enter", "the trust", func() bool { return !strings.Contains(t.screen(), "Trust all") })
	}
	t.shows("for shortcuts")
	return t
}

func (c *computer) openCode(flags ...string) *terminal {
	c.Helper()
	t := c.open(append([]string{"opencode"}, flags...)...)
	t.shows("Ask anything")
	return t
}
