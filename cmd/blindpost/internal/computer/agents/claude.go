package agents

import (
	"errors"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/app/card"
)

const claudeName = "Claude Code"

// claudeDialogs are the types of notification that say that a dialog is open.
var claudeDialogs = []string{"permission_prompt", "elicitation_dialog", "elicitation_url_dialog", "agent_needs_input"}

// claudeIdle is the type of notification that comes a minute after any turn.
const claudeIdle = "idle_prompt"

// claude is Claude Code: https://code.claude.com/docs/en/hooks.
func claude() Agent {
	return Agent{
		ID: "claude", Name: claudeName, Read: readClaude, Locate: locateClaude,
		Dir: claudeDir, File: "settings.json",
		NextStep:   "Restart the sessions that are running.",
		Hooks:      claudeHooks,
		PowerShell: object{"shell": "powershell"},
		Obstacle:   whyClaudeHookIsDisabled,
		Pasted:     &PastedHook{Where: "~/.claude/settings.json for Claude Code", Mark: "prompt_id", Read: readPastedClaude},

		MessageEvents: []string{"UserPromptSubmit", "Stop"},
		FinalEvent:    "SessionEnd",
	}
}

func claudeDir(e cli.Env) string { return configDir(e, "CLAUDE_CONFIG_DIR", ".claude") }

func claudeHooks(replies bool) []Hook {
	stop := Hook{Event: "Stop", Waits: true}
	if replies {
		stop.Options = object{"asyncRewake": true}
	}
	return []Hook{
		{Event: PermissionRequest, Waits: true},
		{Event: "Notification", Matcher: strings.Join(claudeDialogs, "|") + "|" + claudeIdle, Waits: true, Options: object{"async": true}},
		stop,
		{Event: "StopFailure", Waits: true},
		{Event: "PostToolUse"},
		{Event: "PostToolUseFailure"},
		{Event: "SubagentStop"},
		{Event: "UserPromptSubmit"},
		{Event: "SessionEnd"},
	}
}

func claudeOrigin(e cli.Env, in Input) origin {
	o := hookOrigin(claudeName, in)
	if dir := e.Variable("CLAUDE_PROJECT_DIR"); dir != "" {
		o.project = dir
	}
	return o
}

func readPastedClaude(e cli.Env, in Input) *Prompt {
	o := claudeOrigin(e, in)
	p := pastedPrompt(o, in)
	p.Contested = func(t Terminal) bool { return claudeHasOtherResponder(e, o, t) }
	return p
}

// readClaude translates a hook input of Claude Code. A turn is the work that follows one instruction of the user.
func readClaude(s Setting, in Input) Event {
	if in.borrowsClaudeSettings() {
		return Event{}
	}
	o := claudeOrigin(s.Env, in)
	// handled tells the idle notification that the end of this turn needs no second notice.
	handled := Note{Key: o.key("handled")}
	switch in.Event() {
	case PermissionRequest:
		p := claudePrompt(o, in)
		p.Blocking = o.subagent != "" // the main agent's dialog runs beside the hook
		p.Contested = func(t Terminal) bool { return claudeHasOtherResponder(s.Env, o, t) }
		p.Observe = func(t Terminal) func() Stage { return observeClaudeCall(s.Env, o, in, t, p.Blocking) }
		return Event{Ends: []Key{o.turnKey()}, Prompt: p}
	case "Notification":
		kind := in.Text("notification_type")
		if kind == claudeIdle && !s.HasNote(handled) {
			return Event{Prompt: o.endOfTurn("Waiting at the terminal", in.Text("message")).Prompt, Notes: []Note{handled}}
		}
		if !slices.Contains(claudeDialogs, kind) {
			return Event{}
		}
		p := o.notice("dialog", in.Text("message"))
		p.CatchAll = true
		p.Observe = func(t Terminal) func() Stage { return observeClaudeDialog(s.Env, t) }
		return Event{Prompt: p}
	case "StopFailure":
		event := o.failed(claudeFailure(in))
		event.Prompt.Blocking = true
		event.Notes = []Note{handled}
		return event
	case "Stop":
		event := claudeStop(s, o, in)
		event.Notes = []Note{handled}
		return event
	}
	return readEndEvent(o, in)
}

func claudeFailure(in Input) string {
	lines := []string{in.Text("last_assistant_message"), in.Text("error"), in.Text("error_details")}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

// claudeStop translates the event Stop, which comes when the model has finished a reply. Background tasks or scheduled
// runs may still follow.
func claudeStop(s Setting, o origin, in Input) Event {
	tasks, _ := in.objects("background_tasks")
	crons, _ := in.objects("session_crons")
	understood := true
	for _, task := range tasks {
		switch task.Text("type") {
		case "subagent", "workflow": // another Stop follows when it has finished
			return Event{Ends: []Key{o.key("")}}
		case "shell", "monitor": // it may never end
		default:
			understood = false
		}
	}
	title := "Finished"
	switch {
	case len(crons) > 0:
		title = "Finished, with more scheduled"
	case len(tasks) > 0:
		title = "Finished, with commands still running"
	}
	var reply func(string) Output
	if s.Replies {
		reply = func(text string) Output { return Output{Wake: "The user has replied on their phone: " + text} }
	}
	event := o.finished(title, in.Text("last_assistant_message"), reply)
	p := event.Prompt
	p.Blocking = !s.Replies // with replies, the entry runs in the background
	p.Repeated = in.isTrue("stop_hook_active")
	if understood { // a task of another type may keep the session busy for ever
		p.Observe = func(t Terminal) func() Stage { return observeClaudeTurn(s.Env, t) }
	}
	if len(crons) > 0 {
		// Each run of a schedule ends like a turn. They ring once for each instruction that the user has typed.
		promptedAt := readClaudeStatus(s.Env, s.Env.Variable("CLAUDE_PID")).PromptedAt
		p.DedupeNote = &Note{Key: o.sessionKey("scheduled"), Text: promptedAt.String()}
	}
	return event
}

func planText(input Object) string {
	return strings.TrimSpace("It has a plan.\n" + input.Text("plan"))
}

// claudeLayout records which file a tool changes, and shows Edit and Write as a diff.
func claudeLayout(c *toolCall) {
	input := c.rest
	switch c.tool {
	case "Edit":
		c.writes("file_path")
		if c.hasTexts("file_path", "old_string", "new_string") {
			diff := func() card.Block { return card.Compare("", input.Text("old_string"), input.Text("new_string")) }
			c.showChange(diff, "file_path", "old_string", "new_string")
		}
	case "Write":
		c.writes("file_path")
		if c.hasTexts("file_path", "content") {
			diff := func() card.Block { return fileWriteDiff(input.Text("file_path"), input.Text("content")) }
			c.showChange(diff, "file_path", "content")
		}
	case "NotebookEdit":
		c.writes("notebook_path")
	}
}

func claudePrompt(o origin, in Input) *Prompt {
	switch in.Text("tool_name") {
	case askUserQuestion:
		return claudeQuestions(o, in)
	case exitPlanMode:
		return claudePlan(o, in)
	}
	p := permission(o, in, claudeLayout)
	if updates, terms := allowAlwaysRules(o, in); p.Card != nil && len(updates) > 0 {
		p.Card.Options = allowAlways(terms)
		p.Answer = func(r card.Response) Output {
			if r.Option == "" {
				return decide(r, nil)
			}
			return decide(r, object{"updatedPermissions": updates})
		}
	}
	return p
}

func claudeQuestions(o origin, in Input) *Prompt {
	input := toolInput(in)
	questions, _ := input.objects("questions")
	p := o.notice(callOf(in), questionsText(input))
	p.Answer = func(r card.Response) Output {
		answers := map[string]string{}
		for i := range min(len(questions), len(r.Answers)) {
			answers[questions[i].Text("question")] = strings.Join(r.Answers[i], ", ")
		}
		answered := append(input.Without("answers"), Member{"answers", Encode(answers)})
		return decide(r, object{"updatedInput": answered.Encode()})
	}
	return o.withCard(p, in, func() (card.Card, error) { return formCard(input) })
}

func claudePlan(o origin, in Input) *Prompt {
	input := toolInput(in)
	p := o.notice(callOf(in), planText(input))
	p.Answer = func(r card.Response) Output { return decide(r, object{"updatedInput": in.Get("tool_input")}) }
	return o.withCard(p, in, func() (card.Card, error) {
		if strings.TrimSpace(input.Text("plan")) == "" {
			return card.Card{}, errors.New("the agent has not passed on the plan")
		}
		blocks := []card.Block{{Type: card.Markdown, Text: input.Text("plan")}}
		blocks = append(blocks, memberBlocks(input.Without("plan"))...)
		return card.Card{Type: card.Approval, Title: "Start on this plan?", No: "Send back", Blocks: blocks}, nil
	})
}
