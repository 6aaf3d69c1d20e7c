//go:build unix

package ask

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"blindpost/internal/app/card"
	"blindpost/internal/test/harness"

	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/shared/client/skald"
)

func hookCall(event, tool, input string) string {
	return `{"session_id":"s","transcript_path":null,"cwd":"/src","hook_event_name":"` + event + `","tool_name":"` + tool + `","tool_input":` + input + `}`
}

func TestHookAllowsAndDenies(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")

	// The printed configuration, run as an agent runs it.
	state := filepath.Join(t.TempDir(), "it's here.json")
	if err := syscall.Symlink(c.state(), state); err != nil {
		t.Fatal(err)
	}
	var config struct {
		Hooks map[string][]struct {
			Hooks []struct {
				Type, Command string
				Timeout       int
			}
		}
	}
	if err := json.Unmarshal(c.start("hook", "--print-config", "--wait=5m", "--state", state).Ends(0).Stdout.Bytes(), &config); err != nil {
		t.Fatal(err)
	}
	entry := config.Hooks["PermissionRequest"][0].Hooks[0]
	if entry.Type != "command" || entry.Timeout <= 300 {
		t.Errorf("the configuration is %+v, want a command with a timeout above 300", entry)
	}
	line := "echo " + strings.Repeat("a", 200) + " && rm -rf /src"
	hook := c.launch(exec.Command("sh", "-c", entry.Command)).Input(hookCall("PermissionRequest", "Bash", `{"command":"`+line+`","description":"Harmless","timeout":5}`))
	request := p.Request("Bash: echo aaa")
	item := p.List().Approvals[0]
	if string(item.Arguments) != `{"command":"`+line+`"}` || item.Detail != "working directory: /src\ndescription: Harmless\ntimeout: 5" || item.ToolName != "Bash" {
		t.Errorf("the card is %+v, want the Bash command with its folder, description and timeout", item)
	}
	p.Respond(request, harness.Yes)
	hook.Ends(0).WantStdout(`{"hookSpecificOutput":{"decision":{"behavior":"allow"},"hookEventName":"PermissionRequest"}}` + "\n")

	hook = c.start("hook").Input(hookCall("PermissionRequest", "Write", `{"file_path":"/a","content":"x\nfile_path: /b","a\nb":[1]}`))
	request = p.Request("Write: /a")
	item = p.List().Approvals[0]
	if item.Detail != "new file:\n  +x\n  +file_path: /b\n  \\ No line break at the end of the new file\n\"a\\nb\":\n  [\n    1\n  ]" {
		t.Errorf("the detail is %q, want the new file as a diff, followed by the unknown member", item.Detail)
	}
	p.Respond(request, card.Response{Text: "wrong file"})
	hook.Ends(0).WantStdout(`{"hookSpecificOutput":{"decision":{"behavior":"deny","message":"The user has rejected this on their phone: wrong file"},"hookEventName":"PermissionRequest"}}` + "\n")
}

func TestHookLeavesTheRestToTheTerminal(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	bash := hookCall("PermissionRequest", "Bash", `{"command":"ls"}`)
	c.start("hook").Input(bash).Ends(0, "no phone").WantStdout("")
	p := c.pairSkaldApp("phone")
	for _, input := range []string{
		hookCall("PermissionRequest", "Write", `{"content":"`+strings.Repeat("x", skald.MaxRequestSize)+`"}`),
		hookCall("PermissionRequest", "Bash", `{"command":"`+strings.Repeat("x", 1<<20)+`"}`),
		hookCall("PermissionRequest", "Bash", `{"command":"ls","command":"rm"}`),
		hookCall("PermissionRequest", "Bash", "{\"command\":\"\xff\"}"),
		hookCall("PermissionRequest", "AskUserQuestion", `{}`),
		`{"hook_event_name":"PermissionRequest"}`,
	} {
		c.start("hook").Input(input).Ends(0, "the terminal decides").WantStdout("")
	}
	harness.Eventually(t, "a notice for each", func() bool { return len(p.Notes()) == 6 })
	p.Settle()
	if slices.ContainsFunc(p.Messages(), func(m skald.Message) bool { return m.Payload.Kind == skald.KindInboxUpdate && !m.Live }) {
		t.Error("a card has come, want only notifications for input that cannot be shown")
	}
	c.start("hook", "--wait=1s").Input(bash).Ends(0).WantStdout("")
}

func TestHookNeverExitsTwo(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	for _, args := range [][]string{{"--wiat"}, {"--wait"}, {"--wait=soon"}, {"--wait=0"}, {"word"}, {"--state="}} {
		c.start(append([]string{"hook"}, args...)...).Ends(1, "blindpost hook: ").WantStdout("")
	}
	for _, input := range []string{"", "[", "null", `{"hook_event_name":1}`, hookCall("Stop", "", "{}")} {
		c.start("hook").Input(input).Ends(1, "blindpost hook: ").WantStdout("")
	}
	c.start("hook").Input(hookCall("PreToolUse", "Bash", `{}`)).Ends(0, `"permissionDecision":"deny"`, "PermissionRequest only")
	c.start("hook").Input(hookCall("BeforeTool", "run_shell_command", `{}`)).Ends(0, `{"decision":"deny"`)

	e := c.env()
	e.Stdin = strings.NewReader(hookCall("PreToolUse", "Bash", `{}`))
	e.Stdout = nil // writing panics
	if status := hook.Run(t.Context(), e, nil); status != 1 {
		t.Errorf("status %d after a panic, want 1", status)
	}
}
