package inbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"

	"blindpost/internal/app/card"
)

// Our web app shows a request as a structured card. Other apps know only the published Skald protocol, in which a
// request is a "plain" text item in a list. This file converts cards to such items, and their responses to answers.

// Skald's own payloads, for phones without the feature cards. Package skald exports types for their bodies.
const (
	kindInboxUpdate           = "inbox_update"
	kindNotification          = "notification"
	kindAck                   = "ack"
	kindHello                 = "hello"
	kindInboxRequest          = "inbox_request"
	kindApprovalResponse      = "approval_response"
	kindClarificationResponse = "clarification_response"
	kindElicitationResponse   = "elicitation_response"
	kindLogout                = "logout"
)

const (
	// maxPlain bounds one item as JSON, in bytes. Two of this size leave room in the list for dozens of ordinary ones.
	maxPlain = 24_000
	// maxSummary is how many characters of its title an approval has as its summary.
	maxSummary = 120
	// maxListSize bounds the items of a list. The rest of a stored message is for its other members and the framing.
	maxListSize = MaxNotification
	// plainClockSlack is how far a phone's clock may be ahead before expiry dates are moved for it.
	plainClockSlack = 5 * time.Second
)

// plainItem is a request as an item of an inbox_update.
type plainItem struct {
	item
	cut  bool
	size int // in a list, with its comma
	// err says why the request cannot be an item.
	err error
}

// item is an approval or a clarification.
type item struct {
	RequestID string `json:"request_id"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at,omitempty"`
	Cut       bool   `json:"cut,omitempty"`
	Label     string `json:"agent_label"`

	Tool      string            `json:"tool_name,omitempty"`
	Summary   string            `json:"summary,omitempty"`
	Detail    string            `json:"detail,omitempty"`
	Arguments map[string]string `json:"arguments,omitempty"`

	Question    string   `json:"question,omitempty"`
	Context     string   `json:"context,omitempty"`
	Suggested   []string `json:"suggested_answers,omitempty"`
	ChoicesOnly bool     `json:"choices_only,omitempty"`
}

// plainList has no null: the published app drops an update with one.
type plainList struct {
	Badge          int    `json:"badge"`
	Approvals      []item `json:"approvals"`
	Clarifications []item `json:"clarifications"`
	Elicitations   []item `json:"elicitations"`
}

// newPlainItem converts a request's card to the plain text that a Skald app shows. If that exceeds maxPlain, it cuts the
// last block where the caller allows it. The result has err set if the request cannot be shown.
func newPlainItem(r *request, label string) *plainItem {
	c := r.whole
	if c.IsGuarded() {
		return &plainItem{err: errors.New("a Skald app can give only a plain yes")}
	}
	if c.HasPicture() {
		return &plainItem{err: errors.New("a Skald app cannot show pictures")}
	}
	if c.Source != "" {
		label += " · " + c.Source
	}
	// The expiry is set for each phone; this one is as long as any.
	p := &plainItem{RequestID: r.id, CreatedAt: r.created.UnixMilli(), ExpiresAt: r.created.UnixMilli(), Label: label}
	var parts []string
	detail := &p.Detail
	switch c.Type {
	case card.Approval:
		p.Tool = cmp.Or(c.Tool, "ask")
		p.Summary = shorten(c.Title, maxSummary)
		if p.Summary != c.Title {
			parts = append(parts, c.Title+"\n")
		}
	case card.Question:
		p.Question = c.Title
		p.Suggested = c.Choices
		p.ChoicesOnly = !c.FreeText
		detail = &p.Context
	default:
		return &plainItem{err: errors.New("the Skald protocol does not support this type of card")}
	}
	cuttable := 0
	for i, b := range c.Blocks {
		isCommand := b.Type == card.Code && b.Label == card.CommandLabel
		if c.Type == card.Approval && isCommand && p.Arguments == nil {
			p.Arguments = map[string]string{card.CommandLabel: b.Text}
			continue
		}
		parts = append(parts, plainBlock(b))
		if r.cutDetail && i == len(c.Blocks)-1 {
			cuttable = len(parts[len(parts)-1])
		}
	}
	text := strings.Join(parts, "\n")
	if len(parts) == 1 && p.Summary != "" && p.Summary != c.Title {
		text = c.Title
	}
	fits := func(text string) bool {
		*detail = text
		p.size = len(encode(p.item)) + 1
		return p.size <= maxPlain
	}
	if fits(text) {
		return p
	}
	tooLarge := fmt.Errorf("%w: the request is %d bytes, but this phone's app shows at most %d", ErrTooLarge, p.size, maxPlain)
	p.Cut = true
	p.cut = true
	keep := len(text) - cuttable
	// A search, because escapes make the size of a text in JSON up to six times its length.
	over := sort.Search(min(cuttable, maxPlain), func(n int) bool { return !fits(cutAt(text, keep+n)) })
	if over == 0 || !fits(cutAt(text, keep+over-1)) {
		return &plainItem{err: tooLarge}
	}
	return p
}

// plainBlock indents the lines below a label, so that none of them looks like another block.
func plainBlock(b card.Block) string {
	text := b.Content()
	switch {
	case b.Label == "":
		return text
	case !strings.Contains(text, "\n"):
		return b.Label + ": " + text
	}
	return b.Label + ":\n  " + strings.ReplaceAll(text, "\n", "\n  ")
}

// plainList builds the list of open requests for a phone, and records that the phone was sent them.
func (m *Machine) plainList(p *phone, live bool) plainList {
	list := plainList{Approvals: []item{}, Clarifications: []item{}, Elicitations: []item{}}
	for _, t := range m.listSent(p, live) {
		c := t.call
		it := c.request.plain.item
		// These phones hide a card by their own clock.
		it.ExpiresAt = 0
		if !c.deadline.IsZero() {
			it.ExpiresAt = c.deadline.UnixMilli()
			if p.clockOffset > plainClockSlack {
				it.ExpiresAt += p.clockOffset.Milliseconds()
			}
		}
		if c.request.card.Type == card.Approval {
			list.Approvals = append(list.Approvals, it)
		} else {
			list.Clarifications = append(list.Clarifications, it)
		}
		list.Badge++
		t.request.shownPlain = true
	}
	return list
}

type plainAck struct {
	RefID string `json:"ref_id"`
	// Accepted is absent if it is not known whether the answer decided.
	Accepted *bool `json:"accepted,omitempty"`
}

func plainAckOf(a *ack) plainAck {
	if a.outcome == Passed || a.outcome == Unknown {
		return plainAck{RefID: a.ref}
	}
	return plainAck{RefID: a.ref, Accepted: new(a.outcome == Taken)}
}

func readPlainResponse(in Payload) answer {
	var r struct {
		RequestID string `json:"request_id"`
		Decision  string `json:"decision"`
		Reason    string `json:"reason"`
		Answer    string `json:"answer"`
	}
	err := json.Unmarshal(in.Body, &r)
	a := answer{RequestID: r.RequestID, malformed: true}
	switch in.Kind {
	case kindApprovalResponse:
		a.plainFor = card.Approval
		a.Yes = r.Decision == "approved"
		a.Text = r.Reason
		a.malformed = err != nil || (!a.Yes && r.Decision != "rejected")
	case kindClarificationResponse:
		a.plainFor = card.Question
		a.Yes = true
		a.Text = r.Answer
		a.malformed = err != nil
	}
	return a
}
