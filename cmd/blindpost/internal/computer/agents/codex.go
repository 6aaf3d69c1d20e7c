package agents

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/card"
)

const (
	codexName = "Codex"
	// codexQuestion is the tool with which Codex asks. No hook can answer it, and only PreToolUse announces it.
	codexQuestion = "request_user_input"
	codexPatch    = "apply_patch"
)

// codex is OpenAI's Codex: https://developers.openai.com/codex/hooks.
func codex() Agent {
	return Agent{
		ID: "codex", Name: codexName, Read: readCodex, Locate: locateCodex,
		Dir: codexDir, File: codexHooksFile,
		NextStep: "Start Codex and trust the hooks when it asks, or with /hooks. Until then they do not run.",
		Hooks:    codexHooks,
		Obstacle: whyCodexHookIsDisabled,
		Pasted:   &PastedHook{Where: "~/.codex/hooks.json for Codex and trust it there with /hooks", Mark: "turn_id", Read: readPastedCodex},

		MessageEvents: []string{"UserPromptSubmit"},
	}
}

func codexDir(e cli.Env) string { return configDir(e, "CODEX_HOME", ".codex") }

func codexHooks(bool) []Hook {
	return []Hook{
		{Event: PermissionRequest, Waits: true, Options: object{"statusMessage": "Asking your phone; press a key to answer here"}},
		{Event: "PreToolUse", Matcher: "^(" + codexQuestion + "(_async)?|" + codexPatch + ")$"},
		{Event: "Stop", Waits: true},
		{Event: "PostToolUse"},
		{Event: "UserPromptSubmit"},
	}
}

// codexOrigin takes the project from Codex's session log, because the input has only the command's directory.
func codexOrigin(in Input) origin {
	o := hookOrigin(codexName, in)
	if dir := sessionDir(in.Text("transcript_path")); dir != "" {
		o.project = projectOf(dir)
	}
	return o
}

func readPastedCodex(e cli.Env, in Input) *Prompt {
	o := codexOrigin(in)
	p := pastedPrompt(o, in)
	p.Blocking = true
	p.Contested = func(Terminal) bool { return codexHasOtherResponder(e, o) }
	return p
}

func readCodex(s Setting, in Input) Event {
	o := codexOrigin(in)
	switch in.Event() {
	case PermissionRequest:
		return Event{Ends: []Key{o.turnKey()}, Prompt: codexPrompt(s, o, in)}
	case "PreToolUse":
		return readCodexPreToolUse(o, in)
	case "Stop":
		return codexStop(s, o, in)
	}
	return readEndEvent(o, in)
}

// patchNote records the id of a patch for later hooks. Codex's app server names a patch only by its id, and a
// PermissionRequest only by its text, so the note links the two. A second note with an empty id lets a hook check for
// the link without knowing the id.
func patchNote(o origin, in Input, id string) Note { return Note{Key: o.key(callOf(in)), Text: id} }

// readCodexPreToolUse records the id of a patch, or returns a notification about a question.
func readCodexPreToolUse(o origin, in Input) Event {
	tool := in.Text("tool_name")
	switch tool {
	case codexPatch:
		return Event{Notes: []Note{patchNote(o, in, in.Text("tool_use_id")), patchNote(o, in, "")}}
	case codexQuestion, codexQuestion + "_async":
		p := o.notice(callOf(in), questionsText(toolInput(in)))
		p.Blocking = true
		if tool != codexQuestion {
			p.Key.Agent = "question" // it outlasts its call and the turn
		}
		return Event{Prompt: p}
	}
	return Event{}
}

func codexPrompt(s Setting, o origin, in Input) *Prompt {
	p := permission(o, in, codexLayout)
	p.Blocking = true
	p.Reject = func(reason string) any { return permissionDecision(object{"behavior": "deny", "message": reason}) }
	p.AutoReviewed = hasReviewer(in.Text("transcript_path"), in.Text("turn_id"))
	p.Contested = func(Terminal) bool { return codexHasOtherResponder(s.Env, o) }

	tool := in.Text("tool_name")
	announcedPatch := tool == codexPatch && s.HasNote(patchNote(o, in, ""))
	serverAsks := tool == "Bash" || strings.HasPrefix(tool, "mcp__") || announcedPatch
	// The server cannot give a subagent the reason for a no, so the hook serves a subagent's prompts if it may block.
	if p.AutoReviewed || (serverAsks && o.subagent == "") {
		p.Dial = func(ctx context.Context) (Server, error) { return dialCodex(ctx, s, o, in) }
	}
	return p
}

func codexStop(s Setting, o origin, in Input) Event {
	var reply func(string) Output
	if s.Replies {
		reply = func(text string) Output {
			return Output{Run: func(ctx context.Context, t Terminal) error { return queueInCodex(ctx, t, o.session, text) }}
		}
	}
	event := o.finished("Finished", in.Text("last_assistant_message"), reply)
	event.Prompt.Blocking = true
	event.Prompt.Repeated = in.isTrue("stop_hook_active")
	event.Prompt.Observe = func(Terminal) func() Stage { return observeCodexTurn(in.Text("transcript_path"), in.Text("turn_id")) }
	return event
}

// codexLayout shows a call of apply_patch as a diff, and records which files it writes.
func codexLayout(c *toolCall) {
	if c.tool != codexPatch || !c.hasTexts("command") {
		return
	}
	patch := c.rest.Text("command")
	var names []string
	for line := range strings.Lines(patch) {
		for _, verb := range []string{"Add File", "Update File", "Delete File", "Move to"} {
			path, ok := strings.CutPrefix(strings.TrimSpace(line), "*** "+verb+": ")
			if !ok {
				continue
			}
			names = append(names, c.origin.relative(path))
			if verb != "Delete File" { // which removes a link, and not its target
				c.files = append(c.files, path)
			}
		}
	}
	c.subject = strings.Join(names, ", ")
	c.show(func() card.Block { return card.Patch("", patch) }, "command")
}

func queueInCodex(ctx context.Context, t Terminal, thread, text string) error {
	program := "codex"
	if len(t.Processes) > 0 && filepath.IsAbs(t.Processes[0].Args[0]) {
		program = t.Processes[0].Args[0]
	}
	out, err := exec.CommandContext(ctx, program, "queue", "--thread="+thread, "--message="+text).CombinedOutput() //nolint:gosec // the agent itself, and no shell
	if err != nil {
		return fmt.Errorf("codex queue: %w: %s", err, shorten(strings.TrimSpace(string(out)), 300))
	}
	return nil
}

// locateCodex has to guess: the hooks of all terminals run in one shared process, which has no terminal itself.
func locateCodex(_ cli.Env, in Input, all, ancestry presence.Processes) Terminal {
	isCodex := func(p presence.Process) bool { return p.Program() == "codex" }
	isHeadless := func(p presence.Process) bool {
		isReview := slices.Index(p.Args, "review") == 1 // elsewhere the word may name a profile
		return isReview || hasArgument(p, "exec", "e")
	}
	isServer := func(p presence.Process) bool { return hasArgument(p, "app-server") }
	if i := slices.IndexFunc(ancestry, isCodex); i >= 0 && !isServer(ancestry[i]) {
		return Terminal{Processes: ancestry[i : i+1], Headless: isHeadless(ancestry[i])}
	}
	var anywhere, inProject presence.Processes
	for _, p := range all {
		isInteractive := isCodex(p) && !isServer(p) && !isHeadless(p)
		if !isInteractive || p.Terminal == "" {
			continue
		}
		anywhere = append(anywhere, p)
		if p.Dir != "" && strings.HasPrefix(in.Text("cwd")+"/", p.Dir+"/") {
			inProject = append(inProject, p)
		}
	}
	if len(inProject) > 0 {
		return Terminal{Processes: inProject, Shared: true}
	}
	return Terminal{Processes: anywhere, Shared: true}
}
