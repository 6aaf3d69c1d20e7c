package browser

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"blindpost/shared/client/skald"
)

const (
	// maxPhones bounds what visitors can make the relay keep. One more revokes the oldest.
	maxPhones = 8
	// whileAsleep is how many notifications a phone finds when it wakes.
	whileAsleep = 5
)

// story is what the agent says. It asks for an approval. When the phone has answered and gone to
// sleep, it sends some notifications and asks again. Only the agent's events call it, one by one.
//
// The story ignores errors of sending. They mean that the connection is gone, and the page shows
// that. A phone asks for the open request when the agent is back.
type story struct {
	agent  *skald.Agent
	phones []*phone // the oldest first
}

type phone struct {
	key      skald.PublicKey
	request  int // the number of the latest request
	asked    time.Time
	answered bool
}

func (s *story) event(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.PairingRequested:
		if s.find(e.Peer.Key) == nil {
			s.welcome(ctx, e.PairingRequest)
		}
	case skald.Message:
		if p := s.find(e.From); p != nil {
			s.hear(ctx, p, e.Payload)
		}
	case skald.PresenceChange:
		if p := s.find(e.Peer); p != nil && !e.Online && p.answered {
			for n := range whileAsleep {
				s.say(ctx, p, fmt.Sprintf("Message %d of %d, sent while you slept.", n+1, whileAsleep))
			}
			s.ask(ctx, p)
		}
	}
}

func (s *story) find(key skald.PublicKey) *phone {
	if i := slices.IndexFunc(s.phones, func(p *phone) bool { return p.key == key }); i >= 0 {
		return s.phones[i]
	}
	return nil
}

// welcome lets a phone in without a comparison: this agent is part of the relay, and guards nothing.
func (s *story) welcome(ctx context.Context, r skald.PairingRequest) {
	if len(s.phones) == maxPhones {
		s.dismiss(ctx, s.phones[0])
	}
	p := &phone{key: r.Peer.Key}
	s.phones = append(s.phones, p)
	_ = s.agent.ApproveUncompared(ctx, p.key) // the next connection declares it otherwise
	s.say(ctx, p, fmt.Sprintf("We are paired. My digits are %s. A real agent asks you to compare them first.", r.Fingerprint))
	s.ask(ctx, p)
}

func (s *story) dismiss(ctx context.Context, p *phone) {
	s.phones = slices.DeleteFunc(s.phones, func(q *phone) bool { return q == p })
	_ = s.agent.Revoke(ctx, p.key) // the next connection declares it otherwise
	_ = s.agent.Forget(p.key)      // fails only for a client that is unknown or authorised
}

func (s *story) hear(ctx context.Context, p *phone, m skald.Payload) {
	switch m.Kind {
	case skald.KindInboxRequest:
		s.sendInbox(ctx, p, true)
	case skald.KindLogout:
		s.dismiss(ctx, p)
	case skald.KindApprovalResponse:
		var a struct {
			Request  string `json:"request_id"`
			Decision string `json:"decision"`
		}
		if m.Decode(&a) != nil || p.answered || a.Request != strconv.Itoa(p.request) {
			return
		}
		p.answered = true
		outcome := "You said no, so the backups stay."
		if a.Decision == "approved" {
			outcome = "You said yes, so a real agent would delete them now."
		}
		s.sendInbox(ctx, p, false)
		s.say(ctx, p, outcome+" Now switch to another tab, or close this one. I will write while you are away.")
	}
}

func (s *story) ask(ctx context.Context, p *phone) {
	p.request, p.asked, p.answered = p.request+1, time.Now(), false
	s.sendInbox(ctx, p, false)
}

func (s *story) sendInbox(ctx context.Context, p *phone, live bool) {
	approvals := []any{}
	if !p.answered {
		approvals = append(approvals, map[string]any{
			"request_id": strconv.Itoa(p.request), "tool_name": "delete_backups", "agent_label": "Demo agent",
			"summary": fmt.Sprintf("May I delete %d old backups?", p.request+2), "created_at": p.asked.UnixMilli(),
		})
	}
	s.send(ctx, p, skald.KindInboxUpdate, map[string]any{"badge": len(approvals), "approvals": approvals, "clarifications": []any{}}, live)
}

func (s *story) say(ctx context.Context, p *phone, text string) {
	s.send(ctx, p, skald.KindNotification, map[string]any{"title": "Demo agent", "body": text}, false)
}

func (s *story) send(ctx context.Context, p *phone, kind skald.Kind, body map[string]any, live bool) {
	if payload, err := s.agent.NewPayload(kind, body); err == nil {
		_ = s.agent.Send(ctx, p.key, payload, live)
	}
}
