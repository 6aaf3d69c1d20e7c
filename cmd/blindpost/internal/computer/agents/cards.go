package agents

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"blindpost/internal/app/card"
	"blindpost/internal/util/rawjson"
)

// A coding agent's prompt reaches the phone as a card, which the user can answer, or as a notice, which is a plain
// notification. This file builds the parts of cards that all adapters share.

// withCard sets a prompt's card. If the input cannot be shown exactly, it appends the reason to the notice instead.
func (o origin) withCard(p *Prompt, in Input, build func() (card.Card, error)) *Prompt {
	c, err := o.buildCard(in, build)
	if err != nil {
		p.Why = err
		p.Notice.Body += "\n\nIt cannot be answered here: " + err.Error() + "."
		return p
	}
	p.Card = &c
	return p
}

func (o origin) buildCard(in Input, build func() (card.Card, error)) (card.Card, error) {
	if err := in.check(); err != nil {
		return card.Card{}, err
	}
	c, err := build()
	if err != nil {
		return card.Card{}, err
	}
	c.Source = o.source()
	if o.subagent != "" {
		c.Blocks = append(c.Blocks, card.Block{Type: card.Text, Text: "A subagent is asking."})
	}
	if c.Size() > card.MaxSize {
		return card.Card{}, errTooLarge
	}
	return c, nil
}

// allowAlways is the option that stores a rule. terms says what the rule allows, and where it is stored.
func allowAlways(terms string) []card.Option {
	return []card.Option{{ID: "always", Label: "Allow always", Detail: terms}}
}

func memberBlocks(members Object) (blocks []card.Block) {
	for _, m := range members {
		blocks = append(blocks, card.Block{Type: card.Code, Label: m.label(), Text: m.text()})
	}
	return blocks
}

// label quotes a name that could pass for one of our own labels.
func (m Member) label() string {
	if m.Name == "" || strings.ContainsFunc(m.Name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return strconv.Quote(m.Name)
	}
	return m.Name
}

// text returns a string as it is, and any other value as JSON.
func (m Member) text() string {
	if text, ok := asString(m.Value); ok {
		return text
	}
	var b bytes.Buffer
	if len(m.Value) > card.MaxSize || indentation(m.Value) > maxIndentation*len(m.Value) || json.Indent(&b, m.Value, "", "  ") != nil {
		return string(m.Value)
	}
	return b.String()
}

// maxIndentation is how many times its size a value may grow by being indented. Only one that is nested far deeper
// than a phone is wide grows more.
const maxIndentation = 10

// indentation returns about how many spaces [json.Indent] adds.
func indentation(value json.RawMessage) (spaces int) {
	depth := 0
	for token := range rawjson.Tokens(string(value)) {
		switch token {
		case "[", "{":
			depth++
		case "]", "}":
			depth--
		case ",":
		default:
			continue
		}
		spaces += 2 * depth
	}
	return spaces
}

// questionsText lists the questions of an input, for a notice.
func questionsText(input Object) string {
	lines := []string{"It has a question."}
	questions, _ := input.objects("questions")
	for _, q := range questions {
		lines = append(lines, cmp.Or(q.Text("question"), q.Text("title")))
	}
	return strings.Join(lines, "\n")
}

// formCard shows the member "questions", which Claude Code and OpenCode write nearly alike.
func formCard(input Object) (card.Card, error) {
	questions, ok := input.objects("questions")
	if !ok || len(questions) == 0 {
		return card.Card{}, errors.New("the questions cannot be read")
	}
	c := card.Card{Type: card.Form, Blocks: memberBlocks(input.Without("questions"))}
	for _, q := range questions {
		field, err := formField(q)
		if err != nil {
			return card.Card{}, err
		}
		c.Questions = append(c.Questions, field)
	}
	c.Title = c.Questions[0].Text
	if len(questions) > 1 {
		c.Title = strconv.Itoa(len(questions)) + " questions"
	}
	return c, nil
}

func formField(q Object) (card.Field, error) {
	options, ok := q.objects("options")
	malformedOptions := !ok && q.hasAny("options")
	if malformedOptions || strings.TrimSpace(q.Text("question")) == "" {
		return card.Field{}, errors.New("a question cannot be read")
	}
	others := q.Without("question", "header", "options", "multiSelect", "multiple", "custom")
	field := card.Field{
		Header:   q.Text("header"),
		Text:     withMembers(q.Text("question"), others),
		Multiple: q.isTrue("multiSelect") || q.isTrue("multiple"),
		FreeText: string(q.Get("custom")) != "false" || len(options) == 0,
	}
	for _, option := range options {
		detail := withMembers(option.Text("description"), option.Without("label", "description"))
		field.Options = append(field.Options, card.Option{Label: option.Text("label"), Detail: detail})
	}
	return field, nil
}

// withMembers appends to a text the members that have no place of their own.
func withMembers(text string, members Object) string {
	var b strings.Builder
	b.WriteString(text)
	for _, m := range members {
		b.WriteString("\n" + m.label() + ": " + m.text())
	}
	return strings.TrimPrefix(b.String(), "\n")
}

// rejection tells the model about a no.
func rejection(r card.Response) string {
	if r.Text == "" {
		return "The user has rejected this on their phone"
	}
	return "The user has rejected this on their phone: " + r.Text
}
