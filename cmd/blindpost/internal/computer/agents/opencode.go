package agents

import (
	"bytes"
	"cmp"
	_ "embed" // for the plugin
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/card"
)

const (
	openCodeName = "OpenCode"
	openCodeFile = "plugins" + separator + "blindpost.js"
)

//go:embed opencode.js
var openCodePlugin []byte

// openCode is OpenCode: https://opencode.ai/docs/plugins.
func openCode() Agent {
	return Agent{
		ID: "opencode", Name: openCodeName, Read: readOpenCode, Locate: locateOpenCode,
		Dir: openCodeDir, File: openCodeFile,
		NextStep: "Restart OpenCode if it is running.",
		Caution:  openCodeCaution,
		Obstacle: func(e cli.Env, _ []Entry) string { return whyOpenCode2SkipsPlugin(e) },
		Plugin:   &Plugin{Write: writeOpenCodePlugin, Command: openCodeCommand, Refusal: openCodeRefusal},

		RejectsHeadless: true,
	}
}

// openCodeCaution names the limits of OpenCode 2, or warns that OpenCode 1 waits at startup for a download from npm
// once any plugin is installed. Our plugin does not use that package, but only a forged package-lock.json would prevent
// the download.
func openCodeCaution(e cli.Env) string {
	if hasOpenCode2(e) {
		return strings.TrimSpace(openCode2Limits + "\n" + whyOpenCode2SkipsPlugin(e))
	}
	if _, err := os.Stat(filepath.Join(openCodeDir(e), "node_modules", "@opencode-ai", "plugin")); err == nil {
		return ""
	}
	return "With any plugin, OpenCode 1 waits at startup until it has downloaded @opencode-ai/plugin from npm. " +
		"Start it once while you are online. Offline, set npm_config_offline=true, or each start hangs for a minute or more."
}

func openCodeDir(e cli.Env) string {
	return filepath.Join(configDir(e, "XDG_CONFIG_HOME", ".config"), "opencode")
}

func writeOpenCodePlugin(command []string) []byte {
	return bytes.Replace(openCodePlugin, []byte(`["blindpost"]`), Encode(command), 1)
}

func openCodeCommand(file []byte) (command []string) {
	_, rest, _ := bytes.Cut(file, []byte("\nconst BLINDPOST = "))
	if json.NewDecoder(bytes.NewReader(rest)).Decode(&command) != nil {
		return nil
	}
	return command
}

// locateOpenCode takes the hook's parent for OpenCode 1, in which the plugin runs.
func locateOpenCode(_ cli.Env, in Input, all, ancestry presence.Processes) Terminal {
	if isOpenCode2(in) && len(ancestry) > 0 {
		return locateOpenCode2(in, all, ancestry)
	}
	return Terminal{Processes: ancestry[:min(len(ancestry), 1)], Headless: in.isTrue("headless")}
}

// openCodePost has the plugin call OpenCode's server.
func openCodePost(body object, path ...string) Output {
	return Output{JSON: object{"path": path, "body": body}}
}

func readOpenCode(s Setting, in Input) Event {
	o := newOrigin(openCodeName, in.Text("root"), in.Text("cwd"))
	if in.Text("sessionID") != o.session {
		o.subagent = in.Text("sessionID")
	}
	switch in.Event() {
	case "permission.asked":
		return Event{Prompt: openCodePermission(o, in)}
	case "question.asked":
		return Event{Prompt: openCodeQuestions(o, in)}
	case "form.created":
		return Event{Prompt: openCodeForm(o, in)}
	case openCodeInstruction:
		return Event{AsksForClient: true}
	case "session.error":
		return o.failed(in.Text("message"))
	case "session.idle":
		if !s.Replies {
			return o.finished("Finished", in.Text("message"), nil)
		}
		return o.finished("Finished", in.Text("message"), func(text string) Output { return openCodeReply(o, in, text) })
	}
	return Event{}
}

func openCodeReply(o origin, in Input, text string) Output {
	body := object{"parts": []object{{"type": "text", "text": text}}}
	// Without these the turn would run as the default agent, which may be allowed more than the last one.
	for _, name := range []string{"agent", "model"} {
		if value := in.Get(name); value != nil {
			body[name] = value
		}
	}
	return openCodePost(body, "session", o.session, "prompt_async")
}

func openCodeQuestions(o origin, in Input) *Prompt {
	id := in.Text("id")
	p := o.notice(id, questionsText(in.Object))
	p.Answer = func(r card.Response) Output {
		if !r.Yes {
			return openCodePost(object{}, "question", id, "reject")
		}
		return openCodePost(object{"answers": r.Answers}, "question", id, "reply")
	}
	return o.withCard(p, in, func() (card.Card, error) { return formCard(Object{{"questions", in.Get("questions")}}) })
}

func openCodeLayout(c *toolCall) {
	if c.tool != "edit" {
		return
	}
	if showOpenCodeFiles(c) {
		return
	}
	if c.hasTexts("path") && !c.hasTexts("filepath") { // OpenCode 2 has no diff for a text that it cannot find
		c.writes("path")
		return
	}
	c.writes("filepath")
	if diff := c.rest.Text("diff"); c.hasTexts("filepath", "diff") {
		c.showChange(func() card.Block { return card.Detail(diff) }, "filepath", "diff")
	}
}

// openCodeInput collects all that a prompt says about its call.
func openCodeInput(o origin, in Input) Object {
	input := in.object("metadata")
	var patterns []string
	_ = json.Unmarshal(in.Get("patterns"), &patterns) // anything else is shown below
	command := cmp.Or(input.Text("command"), in.object("arguments").Text("command"))
	repeats := len(patterns) == 1 && (patterns[0] == command || patterns[0] == o.relative(input.Text("filepath")))
	if files := openCodeFiles(input); files != nil {
		repeats = slices.EqualFunc(patterns, files, func(pattern string, file Object) bool { return pattern == file.Text("file") })
	}
	if !repeats && in.hasAny("patterns") {
		input = append(input, Member{"patterns", in.Get("patterns")})
	}
	if in.Text("permission") == "edit" && input.hasAny("diff", "files") {
		return input
	}
	// The prompt has no arguments for tools of MCP servers and most tools of OpenCode 2, so the plugin adds the call's.
	shown := map[string]json.RawMessage{}
	for _, m := range input {
		shown[m.Name] = m.Value
	}
	for _, m := range in.object("arguments") {
		if bytes.Equal(shown[m.Name], m.Value) {
			continue
		}
		if shown[m.Name] != nil {
			m.Name = "arguments." + m.Name
		}
		input = append(input, m)
		shown[m.Name] = m.Value
	}
	return input
}

func openCodePermission(o origin, in Input) *Prompt {
	tool := in.Text("permission")
	call := newToolCall(o, tool, openCodeInput(o, in).Encode(), openCodeLayout)
	p := o.withCard(call.notice(in.Text("id")), in, call.card)
	p.Answer = func(r card.Response) Output {
		body := object{"reply": "once"}
		switch {
		case !r.Yes:
			body = object{"reply": "reject", "message": rejection(r)}
		case r.Option != "":
			body = object{"reply": "always"}
		}
		return openCodePost(body, "permission", in.Text("id"), "reply")
	}
	if isOpenCode2(in) {
		// A terminal with --auto approves each prompt just after the server has announced it.
		p.Contested = func(Terminal) bool { return true }
	}
	always, scope := openCodeRule(in)
	grantsMore := tool == "external_directory" || tool == "doom_loop"
	canBeShown := len(always) > 0 && len(tool) <= card.MaxSize/len(always) // the terms repeat the tool for each
	if p.Card != nil && canBeShown && !grantsMore {
		p.Card.Options = allowAlways(tool + "(" + strings.Join(always, ")\n"+tool+"(") + ")\n" + scope)
	}
	return p
}

// openCodeRule returns the patterns that "always" allows, and for how long and where it allows them.
func openCodeRule(in Input) (patterns []string, scope string) {
	name, scope := "always", "until OpenCode is restarted"
	if isOpenCode2(in) {
		name, scope = "save", openCode2Scope(in.Text("project"))
	}
	_ = json.Unmarshal(in.Get(name), &patterns) // without them "always" is not offered
	return patterns, scope
}
