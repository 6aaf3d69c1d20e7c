package agents

import (
	"errors"

	"blindpost/cmd/blindpost/internal/cli"
)

// PastedHook describes a hook that the user has pasted from `hook --print-config` into a coding agent's settings. Its
// command line names no coding agent, so that is recognised from the input. It passes on only a yes or a no.
type PastedHook struct {
	// Where says where to paste it.
	Where string
	// Mark is a member that only this coding agent's inputs have.
	Mark string
	Read func(cli.Env, Input) *Prompt
}

// PastedCaller returns the coding agent that has called a pasted hook, and false if the input does not reveal it.
func PastedCaller(in Input) (Agent, bool) {
	for _, a := range All() {
		if a.Pasted != nil && in.hasAny(a.Pasted.Mark) {
			return a, true
		}
	}
	return Agent{}, false
}

// ReadPasted reads a PermissionRequest for a pasted hook.
func ReadPasted(e cli.Env, in Input) *Prompt {
	if a, isKnown := PastedCaller(in); isKnown {
		return a.Pasted.Read(e, in)
	}
	return pastedPrompt(hookOrigin("Coding agent", in), in)
}

// pastedPrompt shows the tools of any coding agent that takes a pasted hook.
func pastedPrompt(o origin, in Input) *Prompt {
	var p *Prompt
	switch in.Text("tool_name") {
	case askUserQuestion:
		p = o.notice("", questionsText(toolInput(in)))
	case exitPlanMode:
		p = o.notice("", planText(toolInput(in)))
	default:
		p = permission(o, in, func(c *toolCall) {
			claudeLayout(c)
			codexLayout(c)
		})
	}
	if p.Card == nil && p.Why == nil {
		p.Why = errors.New("questions and plans need `blindpost hook install`")
	}
	p.Blocking = o.subagent != ""
	return p
}
