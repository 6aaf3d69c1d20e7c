package skald

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"
)

const (
	// MaxRequestSize bounds one request as JSON, in bytes. Two of this size leave room in the list for
	// dozens of ordinary ones.
	MaxRequestSize = 24_000
	// MaxSummary is how many characters of a request's text an approval has as its summary.
	MaxSummary = 120

	// maxListSize bounds the items of a list. The rest of a stored message is for the payload's other
	// members, the framing and the tag.
	maxListSize = MaxStoredCiphertext - 500
)

// Request is what [Inbox.Ask] puts to the phones: an approval, or with Choices or FreeText a question.
type Request struct {
	Text string
	// Detail is shown below Text. If the request is over [MaxRequestSize], its end is cut, with a mark.
	Detail string
	// Whole refuses with [ErrTooLarge] instead of cutting.
	Whole bool

	// Tool names what wants an approval; default "ask". Command is the shell line that it would run,
	// and is never cut.
	Tool    string
	Command string

	// Choices are the possible answers; with FreeText they are suggestions.
	Choices  []string
	FreeText bool
}

// IsQuestion reports whether the answer is a text, and not a yes or no.
func (r Request) IsQuestion() bool { return r.FreeText || len(r.Choices) > 0 }

// Answer is the response that has settled a request.
type Answer struct {
	// Approved is true for a yes to an approval, and never for a question.
	Approved bool
	// Text is the answer to a question, or the reason that came with a decision. It is as the phone has
	// sent it: escape it before it reaches a terminal.
	Text string
	From PublicKey
	// Cut says that the phone has not seen all of the request's Detail.
	Cut bool
}

// card is a request as the phones see it: one of the two is set.
type card struct {
	approval      *Approval
	clarification *Clarification
	size          int // in a list, with its comma
	cut           bool
}

func newCard(r Request, item InboxItem, label string) (card, error) {
	switch {
	case strings.TrimSpace(r.Text) == "":
		return card{}, errors.New("the request has no text")
	case r.IsQuestion() && r.Command != "":
		return card{}, errors.New("a question has no command")
	}
	summary, detail := r.Text, r.Detail
	if !r.IsQuestion() && utf8.RuneCountInString(r.Text) > MaxSummary {
		summary, detail = string([]rune(r.Text)[:MaxSummary-1])+"…", r.Text
		if r.Detail != "" {
			detail += "\n\n" + r.Detail
		}
	}
	c := r.card(item, label, summary, detail)
	if c.size <= MaxRequestSize {
		return c, nil
	}
	item.Cut = true
	cutAt := func(n int) card {
		for n > 0 && !utf8.RuneStart(detail[n]) {
			n--
		}
		return r.card(item, label, summary, fmt.Sprintf("%s\n[CUT: %d more bytes are not shown]", detail[:n], len(detail)-n))
	}
	// A search, because escapes make the size of a text in JSON up to six times its length.
	over := sort.Search(min(len(detail), MaxRequestSize), func(n int) bool { return cutAt(n).size > MaxRequestSize })
	if r.Whole || over == 0 {
		return card{}, fmt.Errorf("%w: the request takes %d bytes, at most %d", ErrTooLarge, c.size, MaxRequestSize)
	}
	return cutAt(over - 1), nil
}

func (r Request) card(item InboxItem, label, summary, detail string) card {
	c := card{cut: item.Cut}
	var doc []byte // encoding strings and numbers does not fail
	if r.IsQuestion() {
		c.clarification = &Clarification{InboxItem: item, Question: summary, AgentLabel: label, Context: detail,
			SuggestedAnswers: slices.Clone(r.Choices), ChoicesOnly: !r.FreeText}
		doc, _ = encodeJSON(c.clarification)
	} else {
		c.approval = &Approval{InboxItem: item, ToolName: cmp.Or(r.Tool, "ask"), AgentLabel: label, Summary: summary, Detail: detail}
		if r.Command != "" {
			c.approval.Arguments, _ = encodeJSON(map[string]string{"command": r.Command})
		}
		doc, _ = encodeJSON(c.approval)
	}
	c.size = len(doc) + 1
	return c
}

// answer reads a response to the card. ok is false for one of the wrong kind, or that the card does not allow.
func (c card) answer(p Payload) (a Answer, ok bool) {
	switch {
	case c.approval != nil && p.Kind == KindApprovalResponse:
		var r ApprovalResponse
		ok = p.Decode(&r) == nil && (r.Decision == DecisionApproved || r.Decision == DecisionRejected)
		return Answer{Approved: ok && r.Decision == DecisionApproved, Text: r.Reason, Cut: c.cut}, ok
	case c.clarification != nil && p.Kind == KindClarificationResponse:
		var r ClarificationResponse
		ok = p.Decode(&r) == nil && (!c.clarification.ChoicesOnly || slices.Contains(c.clarification.SuggestedAnswers, r.Answer))
		return Answer{Text: r.Answer, Cut: c.cut}, ok
	}
	return Answer{}, false
}
