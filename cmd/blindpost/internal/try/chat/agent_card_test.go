package chat

import (
	"context"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/shared/client/skald"
)

// app behaves as the open iOS app does: it asks for its inbox after each connection, ignores
// notifications, and drops a list that lacks a required member.
type app struct {
	t       *testing.T
	client  *skald.Client
	updates chan skald.Payload
}

type approval struct {
	RequestID  string `json:"request_id"`
	CreatedAt  int64  `json:"created_at"`
	ToolName   string `json:"tool_name"`
	AgentLabel string `json:"agent_label"`
	Summary    string `json:"summary"`
}

// pairApp pairs an app, which the user lets in. It returns the digits that the agent has shown.
func (h *fixture) pairApp(agent *harness.Process, platform string) (a *app, shown string) {
	t := h.t
	qr, err := skald.ParsePairingQR([]byte(agent.Line(`{"v":1,`)))
	if err != nil {
		t.Fatal(err)
	}
	a = &app{t: t, updates: make(chan skald.Payload, 16)}
	store, err := skald.OpenFileStore(h.dir + "/app.json")
	if err != nil {
		t.Fatal(err)
	}
	a.client, err = skald.NewClient(skald.ClientConfig{
		Store: store, Dial: skald.DialOptions{TLSConfig: h.tls()}, DisableAcks: true,
		OnEvent: func(_ context.Context, e skald.Event) {
			switch e := e.(type) {
			case skald.Connected:
				a.send(skald.KindHello, skald.Hello{Device: skald.DeviceInfo{Platform: platform, Name: "app"}}, false)
				a.send(skald.KindInboxRequest, struct{}{}, true)
			case skald.Message:
				if e.Payload.Kind == skald.KindInboxUpdate {
					a.updates <- e.Payload
				}
			}
		},
	})
	if err == nil {
		err = a.client.Pair(t.Context(), qr)
	}
	if err != nil {
		t.Fatal(err)
	}
	agent.Line("Compare these digits")
	shown = digits.FindString(agent.Line("    "))
	agent.Enter("y")
	agent.Line("is in.")
	ended := make(chan error)
	go func() { ended <- a.client.Run(t.Context()) }()
	t.Cleanup(func() { <-ended; _ = store.Close() })
	return a, shown
}

func (a *app) send(kind skald.Kind, body any, live bool) {
	p, err := a.client.NewPayload(kind, body)
	if err == nil {
		err = a.client.Send(a.t.Context(), p, live)
	}
	if err != nil {
		a.t.Error(err)
	}
}

func (a *app) decide(id, decision string) {
	a.send(skald.KindApprovalResponse, map[string]string{"request_id": id, "decision": decision}, false)
}

// card waits for a list with one approval that is not the given one.
func (a *app) card(not approval) approval {
	a.t.Helper()
	for {
		if list := a.list(); len(list) == 1 && list[0] != not {
			return list[0]
		}
	}
}

// list waits for the next list.
func (a *app) list() []approval {
	a.t.Helper()
	var list struct {
		Badge          *int       `json:"badge"`
		Approvals      []approval `json:"approvals"`
		Clarifications []any      `json:"clarifications"`
	}
	select {
	case p := <-a.updates:
		if err := p.Decode(&list); err != nil {
			a.t.Fatal(err)
		}
	case <-time.After(harness.Patience):
		a.t.Fatal("the app received no list of requests in time")
	}
	if list.Badge == nil || *list.Badge != len(list.Approvals) || list.Approvals == nil || list.Clarifications == nil {
		a.t.Fatalf("the list is %+v, want approvals, clarifications and a matching badge, or the app drops it", list)
	}
	for _, c := range list.Approvals {
		if c.RequestID == "" || c.CreatedAt == 0 || c.ToolName == "" || c.AgentLabel == "" || len(c.Summary) > 120 {
			a.t.Fatalf("the approval is %+v, want all required members and a summary of at most 120 bytes", c)
		}
	}
	return list.Approvals
}

// A Skald app does not show the digits of the key fingerprint when it pairs, so the agent sends them in an approval
// request (a "card"). Rejecting that card revokes the app.
func TestSkaldAppIsConfirmedByACard(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	phone, shown := h.pairApp(agent, "ios")
	first := phone.card(approval{})
	if shown == "" || !strings.Contains(first.Summary, shown) {
		t.Errorf("the card says %q, want the agent's digits %q", first.Summary, shown)
	}
	agent.Line("should now show an approval card")
	agent.Line(shown)
	phone.decide(first.RequestID, "approved")
	agent.Line("has approved the card")
	for len(phone.list()) > 0 {
		t.Log("The card is still there.")
	}

	t.Log("An old answer does not settle a new card, and a rejected card revokes.")
	agent.Enter("/confirm 1")
	second := phone.card(first)
	phone.decide(first.RequestID, "approved")
	phone.decide(second.RequestID, "rejected")
	agent.Line("has rejected the card")
	agent.Line("is out")
	wantTimes(t, agent, 1, "has approved the card")
}

// A browser shows the fingerprint itself while it pairs, so it needs no card.
func TestBrowserGetsNoCard(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agent := h.agent()
	page, _ := h.pairApp(agent, "web")
	if list := page.list(); len(list) > 0 {
		t.Errorf("the browser received %+v, want no card", list)
	}
	page.send(kindChat, chatText{Text: "behind the request for the list"}, false)
	agent.Line("behind the request for the list")
	wantTimes(t, agent, 0, "should now show")
}
