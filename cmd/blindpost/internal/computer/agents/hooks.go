package agents

import (
	"blindpost/internal/app/card"
	"blindpost/internal/util/textfile"
	"maps"
)

// This file has what the hooks of Claude Code and Codex share.

// PermissionRequest is the event of a permission prompt.
const PermissionRequest = "PermissionRequest"

// The tools of Claude Code that ask for more than a permission. They gain members between prompt and result.
const (
	askUserQuestion = "AskUserQuestion"
	exitPlanMode    = "ExitPlanMode"
)

func hookOrigin(agent string, in Input) origin {
	o := newOrigin(agent, in.Text("session_id"), in.Text("cwd"))
	o.subagent = in.Text("agent_id")
	return o
}

// toolInput returns nothing if the input is no object.
func toolInput(in Input) Object { return in.object("tool_input") }

// callOf returns a string that identifies a tool call both at its prompt and after it has run. A prompt has no id, so
// the tool's name and input are used, without the description, which Codex drops in between.
func callOf(in Input) string {
	tool := in.Text("tool_name")
	if tool == askUserQuestion || tool == exitPlanMode {
		return "call " + tool
	}
	return "call " + tool + canonical(toolInput(in).Without("description").Encode())
}

// readEndEvent reads the events that only say that something is over.
func readEndEvent(o origin, in Input) Event {
	switch in.Event() {
	case "PostToolUse", "PostToolUseFailure":
		// A call after the end of a turn shows that another hook has sent the coding agent back to work.
		return Event{Ran: new(o.key(callOf(in))), Ends: []Key{o.turnKey()}}
	case "UserPromptSubmit":
		return Event{Ends: []Key{o.key("")}, NewTurn: new(o.turnKey())}
	case "SubagentStop":
		if o.subagent != "" {
			return Event{Ends: []Key{o.key("")}}
		}
	case "SessionEnd":
		return Event{Ends: []Key{o.sessionKey("")}}
	}
	return Event{}
}

// decide turns the phone's response into the answer to a PermissionRequest. An approval also gets the members in more.
func decide(r card.Response, more object) Output {
	decision := object{"behavior": "deny", "message": rejection(r)}
	if r.Yes {
		decision = object{"behavior": "allow"}
		maps.Copy(decision, more)
	}
	return Output{JSON: permissionDecision(decision)}
}

func permissionDecision(decision object) object {
	return object{"hookSpecificOutput": object{"hookEventName": PermissionRequest, "decision": decision}}
}

// permission returns a prompt that takes a plain yes or no. layout says how to show the coding agent's own tools.
func permission(o origin, in Input, layout layout) *Prompt {
	call := newToolCall(o, in.Text("tool_name"), in.Get("tool_input"), layout)
	p := call.notice(callOf(in))
	p.Answer = func(r card.Response) Output { return decide(r, nil) }
	return o.withCard(p, in, call.card)
}

// readSettings returns a JSON file of settings, or nil if it cannot be read.
func readSettings(file string) Object {
	doc, _ := textfile.ReadBytes(file, textfile.MaxAgentSettings)
	doc, _ = textfile.ToUTF8(doc) // the coding agent uses a file with a stray byte too
	settings, _ := ParseObject(doc)
	return settings
}

// countPermissionHooks counts the entries for PermissionRequest in settings, ours among them.
func countPermissionHooks(settings Object) (count int) {
	groups, _ := settings.object("hooks").objects(PermissionRequest)
	for _, group := range groups {
		entries, _ := group.objects("hooks")
		count += len(entries)
	}
	return count
}
