package agents

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"blindpost/internal/app/card"
)

// Codex's app server sends each approval request to all its clients, and takes the first answer. This file recognises
// the request that belongs to the hook's tool call, makes a card of it, and sends the phone's answer back.

// serverWait is how long the hook waits for the app server to act on what it was sent. The server drops what a
// client has sent just before it left.
const serverWait = 10 * time.Second

// approval is a request of the app server, as a prompt.
type approval struct {
	prompt *Prompt
	// result returns the result of the request for a response. It is nil for a notice.
	result func(card.Response) object
}

// approvalOf returns nil for a request that is not about the hook's call. The card shows the server's request where
// that names the call, because the request is what an answer approves.
func (s *codexServer) approvalOf(m rpcMessage) *approval {
	if m.params.Text("turnId") != s.hook.Text("turn_id") {
		return nil
	}
	switch m.method() {
	case "item/commandExecution/requestApproval":
		return s.commandApproval(m)
	case "item/fileChange/requestApproval":
		return s.patchApproval(m)
	case "mcpServer/elicitation/request":
		return s.mcpApproval(m)
	}
	return nil
}

// bookkeeping are the members of a request that say nothing about its effect.
var bookkeeping = []string{"threadId", "turnId", "itemId", "startedAtMs"}

func plainDecision(r card.Response) object {
	if r.Yes {
		return object{"decision": "accept"}
	}
	return object{"decision": "decline"}
}

func (s *codexServer) commandApproval(m rpcMessage) *approval {
	words := ShellWords(m.params.Text("command")) // a shell, its flag and the command
	if len(words) != 3 || words[2] != toolInput(s.hook).Text("command") {
		return nil
	}
	others := m.params.Without(bookkeeping...)
	others = others.Without("command", "cwd", "kind", "commandActions", "proposedExecpolicyAmendment", "availableDecisions")
	if others.Text("environmentId") == "local" {
		others = others.Without("environmentId")
	}
	input := append(Object{{"command", Encode(words[2])}, {"shell", Encode(words[0] + " " + words[1])}}, others...)
	o := s.origin
	o.dir = m.params.Text("cwd")
	call := newToolCall(o, "Bash", input.Encode(), codexLayout)
	p := o.withCard(call.notice(callOf(s.hook)), m.Input, call.card)

	var prefix []string
	_ = json.Unmarshal(m.params.Get("proposedExecpolicyAmendment"), &prefix) // without it "always" is not offered
	offersRule := strings.Contains(string(m.params.Get("availableDecisions")), `"acceptWithExecpolicyAmendment"`)
	if p.Card != nil && len(prefix) > 0 && offersRule {
		p.Card.Options = allowAlways(fmt.Sprintf("commands that start with %s\nstored in ~/.codex/rules, for all projects", Encode(prefix)))
	}
	return &approval{p, func(r card.Response) object {
		if r.Option == "" {
			return plainDecision(r)
		}
		return object{"decision": object{"acceptWithExecpolicyAmendment": object{"execpolicy_amendment": prefix}}}
	}}
}

// patchApproval shows the hook's input, because the server does not repeat a patch for a new client.
func (s *codexServer) patchApproval(m rpcMessage) *approval {
	id := m.params.Text("itemId")
	if id == "" || !s.setting.HasNote(patchNote(s.origin, s.hook, id)) {
		return nil
	}
	input := toolInput(s.hook)
	for _, member := range m.params.Without(bookkeeping...) {
		if string(member.Value) != "null" {
			input = append(input, member)
		}
	}
	call := newToolCall(s.origin, codexPatch, input.Encode(), codexLayout)
	return &approval{s.origin.withCard(call.notice(callOf(s.hook)), s.hook, call.card), plainDecision}
}

func (s *codexServer) mcpApproval(m rpcMessage) *approval {
	meta := m.params.object("_meta")
	tool := "mcp__" + m.params.Text("serverName") + "__" + meta.Text("tool_name")
	// Codex replaces punctuation in the name that hooks get.
	punctuation := regexp.MustCompile(`[^A-Za-z0-9]`)
	sameTool := punctuation.ReplaceAllString(tool, "") == punctuation.ReplaceAllString(s.hook.Text("tool_name"), "")
	sameInput := canonical(meta.object("tool_params").Encode()) == canonical(toolInput(s.hook).Encode())
	if meta.Text("codex_approval_kind") != "mcp_tool_call" || !sameTool || !sameInput {
		return nil
	}
	call := newToolCall(s.origin, tool, meta.object("tool_params").Encode(), codexLayout)
	return &approval{s.origin.withCard(call.notice(callOf(s.hook)), m.Input, call.card), func(r card.Response) object {
		if r.Yes {
			return object{"action": "accept", "content": object{}}
		}
		return object{"action": "decline"}
	}}
}

// follow returns the prompt for a request, and from then on reads the connection until the request is resolved.
func (s *codexServer) follow(request rpcMessage, a *approval) *Prompt {
	resolved := make(chan struct{})
	steered := make(chan struct{}, 1)
	go func() {
		defer close(resolved) // also when the server is gone
		for {
			m, err := s.next(context.Background())
			if err != nil || m.resolves(request) {
				return
			}
			if m.Text("id") == "turn/steer" {
				steered <- struct{}{}
			}
		}
	}()
	stage := func() Stage {
		select {
		case <-resolved:
			return Decided
		default:
			return Shown
		}
	}
	send := func(ctx context.Context, message object, done <-chan struct{}) error {
		if err := s.write(ctx, message); err != nil {
			return err
		}
		select {
		case <-done:
		case <-resolved:
		case <-time.After(serverWait):
		}
		return nil
	}
	answer := func(ctx context.Context, r card.Response) error {
		if !r.Yes && r.Text != "" { // a result has no room for a reason
			steer := object{"threadId": s.thread(), "expectedTurnId": s.hook.Text("turn_id"), "input": []object{{"type": "text", "text": rejection(r)}}}
			if err := send(ctx, object{"id": "turn/steer", "method": "turn/steer", "params": steer}, steered); err != nil {
				return err
			}
		}
		if stage() == Decided {
			return errAnswered
		}
		return send(ctx, object{"id": request.Get("id"), "result": a.result(r)}, resolved)
	}
	a.prompt.Observe = func(Terminal) func() Stage { return stage }
	a.prompt.Answer = func(r card.Response) Output {
		return Output{Run: func(ctx context.Context, _ Terminal) error { return answer(ctx, r) }}
	}
	return a.prompt
}
