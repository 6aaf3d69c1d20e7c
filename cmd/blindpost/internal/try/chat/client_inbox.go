package chat

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

const (
	// listWait is how long an answer from a pipe waits for the agent's list.
	listWait = 3 * time.Second
	// maxUnacked bounds the responses whose ack is awaited. The published agent sends none.
	maxUnacked = 256
)

// openRequest is an item of the agent's list.
type openRequest struct {
	skald.InboxItem
	response skald.Kind
	title    string
	more     []string // lines below the title
	// choices, if not empty, lists the only valid answers.
	choices []string
	// field names the field that receives the answer to an elicitation. It is "" for a confirmation.
	field string
}

func (r openRequest) expired() bool { return r.ExpiresAt != 0 && time.Now().UnixMilli() >= r.ExpiresAt }

// requestsOf returns the items of a list that have not expired, newest first.
func requestsOf(u skald.InboxUpdate) (all []openRequest) {
	for _, a := range u.Approvals {
		all = append(all, openRequest{InboxItem: a.InboxItem, response: skald.KindApprovalResponse,
			title: a.Summary, more: []string{string(a.Arguments), a.Detail}})
	}
	for _, c := range u.Clarifications {
		r := openRequest{InboxItem: c.InboxItem, response: skald.KindClarificationResponse, title: c.Question, more: []string{c.Context}}
		if len(c.SuggestedAnswers) > 0 {
			r.more = append(r.more, fmt.Sprintf("answers: %q", c.SuggestedAnswers))
		}
		if c.ChoicesOnly {
			r.choices = c.SuggestedAnswers
		}
		all = append(all, r)
	}
	for _, e := range u.Elicitations {
		all = append(all, openRequest{InboxItem: e.InboxItem, response: skald.KindElicitationResponse, title: e.Message, field: e.FieldName})
	}
	slices.SortStableFunc(all, func(a, b openRequest) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) })
	return slices.DeleteFunc(all, openRequest.expired)
}

func listText(requests []openRequest) string {
	if len(requests) == 0 {
		return "[the agent has no open questions]"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "[the agent's open questions: %d; /approve, /reject and /answer are for the newest, listed first]", len(requests))
	for _, r := range requests {
		text := strings.Join(slices.DeleteFunc(append([]string{r.title}, r.more...), func(s string) bool { return s == "" }), "\n")
		// A shell continues a line after a backslash and LF, but not after a backslash and CR LF.
		text = strings.ReplaceAll(text, "\r", "⟨CR⟩")
		// Indented, so that no line of a request looks like another request.
		b.WriteString("\n- " + strings.ReplaceAll(text, "\n", "\n  "))
	}
	return b.String()
}

func (c *clientChat) ownCommands() []chatCommand {
	command := func(name, args, help string) chatCommand {
		// Offline, because a line that waits for the connection might answer a later request.
		return chatCommand{name, args, help, true, func(ctx context.Context, rest string) { c.respond(ctx, name, rest) }}
	}
	return []chatCommand{
		command("approve", "", "approve the newest request"),
		command("reject", "[REASON]", "reject the newest request"),
		command("answer", "TEXT", "answer the newest request, if it is a question"),
	}
}

// askForList asks an agent that is online what is open. If this fails, the next connection asks again.
func (c *clientChat) askForList(ctx context.Context) {
	if p, err := c.client.NewPayload(skald.KindInboxRequest, nil); err == nil {
		_ = c.client.Send(ctx, p, true)
	}
}

// updateList takes a new list, and shows it unless it is the same as before.
func (c *clientChat) updateList(ctx context.Context, m skald.Message) {
	var u skald.InboxUpdate
	if m.Payload.Decode(&u) != nil {
		c.received(m, c.who(m.From), payloadText(m.Payload))
		return
	}
	before := listText(c.open)
	c.open = slices.DeleteFunc(requestsOf(u), func(r openRequest) bool {
		return slices.ContainsFunc(c.unacked, func(a sentResponse) bool { return a.requestID == r.RequestID && a.kind == r.response })
	})
	if text := listText(c.open); text != before {
		c.show(m, c.who(m.From), escape.Lines(text)) // not truncated, because /approve approves all of it
	}
	if m.Live { // a stored one may be out of date
		c.stopWaitingForList(ctx)
	}
}

func (c *clientChat) stopWaitingForList(ctx context.Context) {
	if !c.hasList {
		c.hasList = true
		c.release(ctx)
	}
}

// sentResponse is a response whose ack has not come.
type sentResponse struct {
	id, requestID, title string
	kind                 skald.Kind
}

func (c *clientChat) respond(ctx context.Context, verb, text string) {
	if !c.interactive && !c.hasList { // piped input arrives before the first list
		line := strings.TrimSpace("/" + verb + " " + text)
		c.held = append(c.held, line)
		c.bytes += len(line)
		return
	}
	if len(c.open) == 0 {
		c.mistake("No request is open.")
		return
	}
	r := c.open[0]
	title := terminal.SanitizeLine(r.title)
	if r.expired() { // the user did not mean to answer the next request
		c.open = c.open[1:]
		c.mistake("Too late: %q has expired.", title)
		return
	}
	body, wrong := r.body(verb, text)
	if body == nil {
		c.mistake("Not sent: %s.", wrong)
		return
	}
	agent, _ := c.client.Agent()
	if id := c.send(ctx, agent.Key, "the agent", r.response, body, false); id != "" {
		c.open = c.open[1:]
		c.unacked = append(c.unacked[max(0, len(c.unacked)-maxUnacked+1):], sentResponse{id, r.RequestID, title, r.response})
		c.screen.Note("Sending /%s for %q.", verb, title)
	}
}

// body returns the response for a command, or nil and the reason why the command does not apply.
func (r openRequest) body(verb, text string) (body any, wrong string) {
	question := r.response == skald.KindClarificationResponse
	wantsText := question || r.field != ""
	switch {
	case verb == "approve" && wantsText, verb == "reject" && question:
		return nil, "the newest request is a question: /answer TEXT"
	case verb == "answer" && !wantsText:
		return nil, "the newest request needs /approve or /reject"
	case verb == "approve" && text != "":
		return nil, "/approve takes no text, and is for the newest request"
	case verb == "answer" && text == "":
		return nil, "/answer needs a text"
	case len(r.choices) > 0 && !slices.Contains(r.choices, text):
		return nil, fmt.Sprintf("the answer must be one of %q", r.choices)
	case question:
		return skald.ClarificationResponse{RequestID: r.RequestID, Answer: text}, ""
	case r.response == skald.KindApprovalResponse && verb == "approve":
		return skald.ApprovalResponse{RequestID: r.RequestID, Decision: skald.DecisionApproved}, ""
	case r.response == skald.KindApprovalResponse:
		return skald.ApprovalResponse{RequestID: r.RequestID, Decision: skald.DecisionRejected, Reason: text}, ""
	case verb == "reject":
		return skald.ElicitationResponse{RequestID: r.RequestID, Action: skald.ActionDecline}, ""
	}
	accept := skald.ElicitationResponse{RequestID: r.RequestID, Action: skald.ActionAccept}
	if wantsText {
		accept.Content = map[string]string{r.field: text}
	}
	return accept, ""
}

// acked tells the user whether the agent has accepted a response.
func (c *clientChat) acked(p skald.Payload) {
	var ack struct {
		RefID    string `json:"ref_id"`
		Accepted *bool  `json:"accepted"`
	}
	if p.Decode(&ack) != nil {
		return
	}
	i := slices.IndexFunc(c.unacked, func(r sentResponse) bool { return r.id == ack.RefID })
	if i < 0 {
		return
	}
	switch {
	case ack.Accepted == nil:
		c.screen.Note("The agent has your answer to %q, but did not say whether it was used.", c.unacked[i].title)
		return // a later ack may say so
	case *ack.Accepted:
		c.screen.Note("The agent has taken your answer to %q.", c.unacked[i].title)
	default:
		c.fail("Too late: %q was answered or withdrawn before.", c.unacked[i].title)
	}
	c.unacked = slices.Delete(c.unacked, i, i+1)
}
