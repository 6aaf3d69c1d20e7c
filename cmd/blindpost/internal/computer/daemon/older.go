package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"blindpost/internal/card"
	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

// After an upgrade, a command may find a background process of an older release. This file rewrites calls for the older
// versions of the protocol on that process's socket.

// firstProtocol has plain requests and notifications, and no warnings.
const firstProtocol = 1

// secondProtocol adds cards, warnings and the choice of phones.
const secondProtocol = 2

// secondCall lists every member that a process of the second protocol understands. Such a process silently ignores any
// other, so calls are checked against this type. Never add a member to it.
type secondCall struct {
	Protocol, Build, Op, Deadline, Network       any
	Phones, ConnectTimeout, RequirePush, Confirm any
	Name, Replacing                              any

	Request      struct{ Text, Detail, Whole, Tool, Command, Choices, FreeText any }
	Notification struct{ Title, Body, Source, Priority, URL, Replace any }
	Card         struct {
		Type, Title, Source, Tool, Blocks, Cut, Yes, No, Options, Choices, Questions any

		FreeText any `json:"free_text"`
	}
	Settings struct {
		Relay, CA, Insecure, Computer any

		PublicURL any `json:"public_url"`
		AppURL    any `json:"app_url"`
	}
}

// neverCutText is the length of a text that fits into a request of the first protocol even if all of it is escaped.
const neverCutText = skald.MaxRequestSize / 8

// inOlderProtocol returns a call that means the same to an older process, or [ErrOlderProcess] if there is none.
// It leaves the given call as it is, because a new process may yet take that.
func inOlderProtocol(call wireCall, protocol int) (wireCall, error) {
	line, err := json.Marshal(call)
	if err != nil {
		return nil, err
	}
	older := newCall(call.op())
	if err := json.Unmarshal(line, older); err != nil {
		return nil, err
	}
	older.header().Protocol = protocol
	older.header().OutboxDir = "" // it matters only with Queue
	switch older := older.(type) {
	case *askCall:
		if older.hasPicture() { // the process would keep the block, and drop its content
			return nil, ErrOlderProcess
		}
		older.NoteID = ""
	case *notifyCall:
		older.Notification.Format = "" // Markdown can be read as it is
		older.NoteID = ""              // the caller is warned if a notification may arrive twice
	}
	if !fitsSecondProtocol(older) {
		return nil, ErrOlderProcess
	}
	if protocol != firstProtocol {
		return older, nil
	}
	switch older := older.(type) {
	case *askCall:
		return older, older.toFirstProtocol()
	case *notifyCall:
		return older, older.toFirstProtocol()
	case *checkCall:
		return nil, ErrOlderProcess
	}
	return older, nil
}

func fitsSecondProtocol(call wireCall) bool {
	line, err := json.Marshal(call)
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	return err == nil && decoder.Decode(new(secondCall)) == nil
}

func (d delivery) fitsFirstProtocol() bool { return len(d.Phones) == 0 && !d.RequirePush }

// toFirstProtocol rewrites a call that fits the second protocol.
func (call *askCall) toFirstProtocol() error {
	if !call.delivery.fitsFirstProtocol() {
		return ErrOlderProcess
	}
	if call.Card != nil {
		request, ok := plainRequest(*call.Card)
		if !ok {
			return ErrOlderProcess
		}
		call.Request = request
		call.Card = nil
	}
	call.Confirm = false
	call.Request.Whole = call.Request.Whole || len(call.Request.Text) > neverCutText
	return nil
}

// toFirstProtocol rewrites a call that fits the second protocol.
func (call *notifyCall) toFirstProtocol() error {
	n := call.Notification
	if !call.delivery.fitsFirstProtocol() || n.Priority != "" || n.Replace != "" {
		return ErrOlderProcess
	}
	call.Notification = inbox.Notification{Title: n.Title, Body: paragraphs(n.Source, n.Body, n.URL)}
	return nil
}

// plainRequest shows all of a card as text. The further ways to say yes are not offered.
func plainRequest(c card.Card) (_ inbox.PlainRequest, ok bool) {
	r := inbox.PlainRequest{Text: c.Title, Detail: c.Source, Tool: c.Tool, Choices: c.Choices, FreeText: c.FreeText, Whole: true}
	for _, b := range c.Blocks {
		switch {
		case b.Label == card.CommandLabel && c.Type == card.Approval && r.Command == "":
			r.Command = b.Content()
		case b.Label != "":
			r.Detail = paragraphs(r.Detail, b.Label+":\n"+b.Content())
		default:
			r.Detail = paragraphs(r.Detail, b.Content())
		}
	}
	needsCard := c.Cut || c.Yes != "" || c.No != ""
	plainType := card.Approval
	if r.IsQuestion() {
		plainType = card.Question
	}
	return r, !needsCard && c.Type == plainType
}

// firstAnswer is the part of an answer that every release reads.
func firstAnswer(shown card.Card, a inbox.Answer) *skald.Answer {
	return &skald.Answer{Approved: a.Yes && shown.Type == card.Approval, Text: a.Text, From: a.From, Cut: a.Cut}
}

func paragraphs(texts ...string) (joined string) {
	for _, text := range texts {
		if joined != "" && text != "" {
			joined += "\n\n"
		}
		joined += text
	}
	return joined
}

// noticeInstead tells the phones of a card that an older process cannot show, and returns the call's error.
func (c Client) noticeInstead(ctx context.Context, call *askCall) error {
	if call.Card == nil {
		return ErrOlderProcess
	}
	what := "A request could not be shown here, and has failed: "
	if call.Confirm {
		what = "A request is waiting at the computer, and cannot be shown here: "
	}
	title := strings.ToValidUTF8(call.Card.Title[:min(len(call.Card.Title), 500)], "")
	notice := inbox.Notification{Source: call.Card.Source, Body: what + title}
	if _, err := c.attempt(ctx, &notifyCall{callHeader: within(startTimeout), delivery: delivery{Phones: call.Phones}, Notification: notice}); err != nil {
		return ErrOlderProcess
	}
	return &Failure{Text: ErrOlderProcess.Error(), CannotShow: true}
}
