// Package card defines what a phone shows for a request, and which answers fit it. docs/spec/cards.md specifies the JSON.
//
// A new type of card is a row of the table types here, and a renderer in the web app.
package card

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// MaxSize is how many bytes of text and pictures a card may hold.
const MaxSize = 256 << 10

// Type is the kind of answer that a card asks for.
type Type string

// The types of cards.
const (
	Approval Type = "approval"
	Question Type = "question"
	Form     Type = "form"
	// Passkey asks the phone to make a passkey.
	Passkey Type = "passkey"
	// Introduction asks the phone to pair with other computers.
	Introduction Type = "introduction"
)

// Card is all that a phone shows of a request. An answer is bound to the hash of its JSON. Approvals and Verify are
// members of the card so that the hash covers them, and so that an app which is too old for them gets a notice instead of
// a card that it could approve.
type Card struct {
	Type  Type   `json:"type"`
	Title string `json:"title"`
	// Source names who asks, within the computer: an agent with its project and session, for example.
	Source string `json:"source,omitempty"`
	// Tool names what wants an approval.
	Tool   string  `json:"tool,omitempty"`
	Blocks []Block `json:"blocks,omitempty"`
	// Cut says that the end of the last block is missing.
	Cut bool `json:"cut,omitempty"`

	// Yes and No label the buttons of an approval or a form. Options are further ways to say yes to an approval.
	Yes     string   `json:"yes,omitempty"`
	No      string   `json:"no,omitempty"`
	Options []Option `json:"options,omitempty"`
	// Approvals is how many different phones must say yes to an approval. It is zero if one is enough.
	Approvals int `json:"approvals,omitempty"`
	// Verify says that a yes to an approval must be signed with the phone's passkey.
	Verify bool `json:"verify,omitempty"`

	// Choices are the answers to a question. With FreeText they are suggestions.
	Choices  []string `json:"choices,omitempty"`
	FreeText bool     `json:"free_text,omitempty"`

	// Questions are the parts of a form.
	Questions []Field `json:"questions,omitempty"`

	// Computers are those of an introduction.
	Computers []Computer `json:"computers,omitempty"`
}

// Option is one thing to choose. An approval's is named by its ID, a field's by its Label.
type Option struct {
	ID     string `json:"id,omitempty"`
	Label  string `json:"label"`
	Detail string `json:"detail,omitempty"`
}

// Field is one question of a form.
type Field struct {
	Header   string   `json:"header,omitempty"`
	Text     string   `json:"text"`
	Options  []Option `json:"options,omitempty"`
	Multiple bool     `json:"multiple,omitempty"`
	FreeText bool     `json:"free_text,omitempty"`
}

// Response is a phone's answer to a card. Its texts are as the phone has sent them: escape them for a terminal.
type Response struct {
	Yes bool `json:"yes"`
	// Text is the answer to a question, or the reason for a decision.
	Text string `json:"text,omitempty"`
	// Option is the ID of the chosen option of an approval.
	Option string `json:"option,omitempty"`
	// Answers has the chosen labels, or the free text, for each question of a form. See also [Response.PhoneKeys].
	Answers [][]string `json:"answers,omitempty"`
}

// types says for each type which responses fit.
var types = map[Type]func(Card, Response) bool{
	Approval: func(c Card, r Response) bool {
		if r.Option == "" {
			return true
		}
		return r.Yes && slices.ContainsFunc(c.Options, func(o Option) bool { return o.ID == r.Option })
	},
	Question: func(c Card, r Response) bool {
		return r.Yes && (c.FreeText || slices.Contains(c.Choices, r.Text))
	},
	Form: func(c Card, r Response) bool {
		return !r.Yes || slices.EqualFunc(c.Questions, r.Answers, Field.accepts)
	},
	Passkey:      func(_ Card, r Response) bool { return r.Option == "" },
	Introduction: acceptsIntroduction,
}

func (f Field) accepts(answers []string) bool {
	if len(answers) == 0 || (len(answers) > 1 && !f.Multiple) {
		return false
	}
	for _, answer := range answers {
		offered := slices.ContainsFunc(f.Options, func(o Option) bool { return o.Label == answer })
		if !offered && !f.FreeText {
			return false
		}
	}
	return true
}

// Accepts reports whether a response is one that the card offers.
func (c Card) Accepts(r Response) bool {
	fits := types[c.Type]
	return fits != nil && fits(c, r)
}

// Check returns why a card cannot be asked, apart from its size.
func (c Card) Check() error {
	switch {
	case types[c.Type] == nil:
		return fmt.Errorf("unknown card type %q", c.Type)
	case strings.TrimSpace(c.Title) == "":
		return errors.New("the request has no text")
	case c.Approvals < 0 || c.Approvals == 1:
		return errors.New("the number of approvals must be at least 2, or absent")
	case c.IsGuarded() && (c.Type != Approval || len(c.Options) > 0):
		return errors.New("only an approval without options can need more than a plain yes")
	}
	return nil
}

// IsGuarded reports whether the card needs more than a plain yes from one phone.
func (c Card) IsGuarded() bool { return c.Approvals > 0 || c.Verify }

// Needs returns the features that a phone must have named to be shown the card.
func (c Card) Needs() []string {
	needs := []string{"card." + string(c.Type)}
	for _, b := range c.Blocks {
		needs = append(needs, "block."+string(b.Type))
	}
	if c.Approvals > 0 {
		needs = append(needs, "approvals")
	}
	if c.Verify {
		needs = append(needs, "verify")
	}
	slices.Sort(needs)
	return slices.Compact(needs)
}

// Size is how many bytes of text and pictures the card holds; see [MaxSize]. Labels and the source do not count.
func (c Card) Size() int {
	size := len(c.Title)
	for _, b := range c.Blocks {
		size += len(b.Content()) + b.Picture.Size()
	}
	for _, choice := range c.Choices {
		size += len(choice)
	}
	for _, q := range c.Questions {
		size += len(q.Text)
		for _, o := range q.Options {
			size += len(o.Label) + len(o.Detail)
		}
	}
	for _, computer := range c.Computers {
		size += len(computer.Name) + len(computer.Key) + len(computer.Exchange)
	}
	return size
}
