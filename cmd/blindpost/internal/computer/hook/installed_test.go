//go:build unix

package hook

import (
	"os"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/presence"
)

func TestInputThatDecidesNothing(t *testing.T) {
	h := newHome(t)
	deep := strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000)
	for _, args := range [][]string{nil, {"--agent", "claude"}} {
		for _, copilot := range []string{
			`{"hookName":"permissionRequest","sessionId":"1","toolName":"bash","toolInput":{"command":"ls"}}`,
			`{"hook_event_name":"Stop","session_id":"1","timestamp":"now","stop_reason":"end_turn"}`,
		} {
			if out := h.hook(0, copilot, args...); out != "" {
				t.Errorf("Copilot is told %q, want no output", out)
			}
		}
		for _, event := range []string{"PreToolUse", "BeforeTool"} {
			if out := h.hook(0, `{"tool_input":`+deep+`,"hook_event_name":"`+event+`"}`, args...); !strings.Contains(out, `"deny"`) {
				t.Errorf("%s is told %q, want a denial", event, out)
			}
		}
	}
	if entries, _ := os.ReadDir(h.dir); len(entries) > 0 {
		t.Errorf("the hook created %v, want no file", entries)
	}
}

// No phone is paired here, so a hook that tries to reach one says so.
func TestWhichHeadlessRunsAreServed(t *testing.T) {
	const prompt = `{"hook_event_name":"PermissionRequest","prompt_id":"1","tool_name":"Bash","tool_input":{"command":"ls"}}`
	for _, c := range []struct {
		flags, variable string
		served          bool
	}{
		{"--agent claude", "", false},
		{"--agent claude", "on", true},
		{"--agent claude --headless=on", "", true},
		{"--agent claude --headless=on", "off", false},
		{"--agent claude --headless=off", "", false},
		{"--agent claude --headless=off", "on", true},
		{"--agent claude --headless=on", "OFF", false},
		{"--agent claude --headless=on", "0", false},
		{"--agent claude --headless=on", "False", false},
		{"--agent claude --headless=on", "no", false},
		{"--agent claude --headless=off", "1", true},
		{"--agent claude --headless=off", "TRUE", true},
		{"--agent claude --headless=off", "Yes", true},
		{"--agent claude --headless=on", "maybe", true},
		{"", "", false},
		{"", "on", true},
		{"--headless=on", "", true},
		{"--headless=on", "off", false},
		{"--headless=on", "0", false},
	} {
		h := newHome(t)
		h.variables = []string{"CLAUDE_CODE_SESSION_ATTENDED=0", cli.HookVariable + "=" + c.variable}
		out := h.hook(0, prompt, strings.Fields(c.flags)...)
		if strings.Contains(out, "no phone") != c.served || (out == "") == c.served {
			t.Errorf("%+v: the hook printed %q, want a remark about the missing phone only if the run is served", c, out)
		}
	}
}

func TestAnUnknownSwitchIsReported(t *testing.T) {
	h := newHome(t)
	h.variables = []string{cli.HookVariable + "=maybe"}
	const submit = `{"hook_event_name":"UserPromptSubmit","session_id":"1"}`
	if out := h.hook(0, submit, "--agent", "claude"); !strings.HasPrefix(out, `{"systemMessage":`) || !strings.Contains(out, "must be on or off") {
		t.Errorf("the hook printed %q, want a system message about the invalid value", out)
	}
	h.variables = []string{cli.HookVariable + "=Off"}
	if out := h.hook(0, submit, "--agent", "claude"); out != "" {
		t.Errorf("for a known value the hook printed %q, want nothing", out)
	}
}

func TestAHeadlessRunSaysWhyAtItsEnd(t *testing.T) {
	h := newHome(t)
	h.variables = []string{"CLAUDE_CODE_SESSION_ATTENDED=0"}
	const prompt = `{"hook_event_name":"PermissionRequest","session_id":"1","tool_name":"Bash","tool_input":{"command":"ls"}}`
	if out := h.hook(0, prompt, "--agent", "claude", "--headless=on"); strings.Contains(out, "behavior") {
		t.Errorf("the hook printed %s, want no decision", out)
	}
	h.hook(0, `{"hook_event_name":"SessionEnd","session_id":"2"}`, "--agent", "claude")
	const end = `{"hook_event_name":"SessionEnd","session_id":"1"}`
	if out := h.hook(1, end, "--agent", "claude"); !strings.Contains(out, "without the phone: no phone is paired") {
		t.Errorf("the hook printed %q, want it to say that no phone is paired", out)
	}
	h.hook(0, end, "--agent", "claude")
}

func TestInstallWarnsOfOpenCodesDownload(t *testing.T) {
	h := newHome(t)
	const cure = "npm_config_offline=true"
	if out := h.hook(0, "", "install", "opencode"); !strings.Contains(out, cure) {
		t.Errorf("before the download install printed %q, want %q", out, cure)
	}
	h.write(".config/opencode/node_modules/@opencode-ai/plugin/package.json", "{}")
	if out := h.hook(0, "", "install", "opencode"); strings.Contains(out, cure) {
		t.Errorf("after the download install printed %q, want no %q", out, cure)
	}
}

// waitFor adds the marker of a prompt.
func (h home) waitFor(members string) (marker, agents.Key) {
	claude, _ := agents.Find("claude")
	in, err := agents.ReadInput(strings.NewReader(`{"hook_event_name":"PermissionRequest","tool_name":"Bash",` + members + `}`))
	h.check(err)
	key := claude.Read(agents.Setting{Env: h.env()}, in).Prompt.Key
	m, err := h.markers().add(key)
	h.check(err)
	return m, key
}

func (h home) markers() markers { return markers{presence.Dir(h.env().StateFile("ask"))} }

func TestLaterEventsEndAWait(t *testing.T) {
	h := newHome(t)
	var waits []marker
	for _, members := range []string{
		`"session_id":"1","tool_input":{"command":"a","timeout":5,"description":"x"}`,
		`"session_id":"1","tool_input":{"command":"b"}`,
		`"session_id":"1","agent_id":"sub","tool_input":{"command":"a","timeout":5}`,
		`"session_id":"1","agent_id":"other","tool_input":{"command":"a","timeout":5}`,
		`"session_id":"2","tool_input":{"command":"a","timeout":5}`,
	} {
		m, _ := h.waitFor(members)
		waits = append(waits, m)
	}
	for n, event := range []string{
		`"PostToolUse","tool_name":"Bash","tool_input":{"timeout":5,"command":"a"}`, `"UserPromptSubmit"`, `"SubagentStop","agent_id":"sub"`, `"SessionEnd"`,
	} {
		h.hook(0, `{"session_id":"1","hook_event_name":`+event+`}`, "--agent", "claude")
		for i, m := range waits {
			if m.isRemoved() != (i <= n) {
				t.Errorf("after %s, wait %d has ended: %v, want %v", event, i, m.isRemoved(), i <= n)
			}
		}
	}
}

// Two identical tool calls can wait at once. When the one that the phone has allowed finishes, the other must keep
// waiting. Only the second PostToolUse ends that wait.
func TestACallThatThePhoneAllowedEndsNoEqualWait(t *testing.T) {
	h := newHome(t)
	m, key := h.waitFor(`"tool_input":{"command":"a"}`)
	h.markers().addApproval(key)
	for _, wantEnded := range []bool{false, true} {
		h.hook(0, `{"hook_event_name":"PostToolUse","tool_name":"Bash","tool_input":{"command":"a"}}`, "--agent", "claude")
		if m.isRemoved() != wantEnded {
			t.Errorf("the wait has ended: %v, want %v", m.isRemoved(), wantEnded)
		}
	}
}
