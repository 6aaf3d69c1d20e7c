package agents

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// maxNotice keeps a notice within a notification even if each character takes an escape.
const maxNotice = 8000

// origin describes the session of a coding agent from which a hook event comes. Its methods build the event's keys and
// the messages for the phone.
type origin struct {
	agent, session string
	// dir is the working directory. project is the same for a whole session, and paths are shown relative to it.
	dir, project string
	// subagent is the subagent's id, or empty for the main agent.
	subagent string
}

func newOrigin(agent, session, dir string) origin {
	return origin{agent: agent, session: session, dir: dir, project: projectOf(dir)}
}

// projectOf returns the root of the Git checkout that holds dir, or else dir.
func projectOf(dir string) string {
	start := dir
	if len(dir) > maxPath { // nothing deeper can be looked at
		start = filepath.Dir(dir[:maxPath])
	}
	for at := start; filepath.IsAbs(at) && at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Lstat(filepath.Join(at, ".git")); err == nil {
			return at
		}
	}
	return dir
}

// source returns the sender's label on the phone: the coding agent, the project and the end of the session id, whose
// beginning may be a timestamp. The app groups messages by this label, so a subagent shares its session's.
func (o origin) source() string {
	parts := []string{o.agent}
	if o.project != "" {
		parts = append(parts, shorten(filepath.Base(o.project), 40))
	}
	if id := []rune(o.session); len(id) > 0 {
		parts = append(parts, string(id[max(len(id)-4, 0):]))
	}
	return strings.Join(parts, " · ")
}

// key names a call of this agent or subagent, and all of its calls if call is empty.
func (o origin) key(call string) Key {
	return Key{Session: o.agent + " " + o.session, Agent: "agent " + o.subagent, Call: call}
}

// sessionKey names something that outlasts calls and turns, and the whole session if topic is empty.
func (o origin) sessionKey(topic string) Key {
	return Key{Session: o.key("").Session, Agent: topic}
}

func (o origin) turnKey() Key { return o.key("turn") }

// relative shortens a path within the project. One with ".." stays as it is, since it may lead through a link.
func (o origin) relative(path string) string {
	rest, hasPrefix := strings.CutPrefix(path, o.project)
	rest, hasSeparator := strings.CutPrefix(rest, separator)
	inProject := hasPrefix && hasSeparator
	if inProject && o.project != "" && filepath.Clean(path) == path {
		return rest
	}
	return path
}

// notice returns a prompt without a card.
func (o origin) notice(call, what string) *Prompt {
	title := "Waiting at the terminal"
	if o.subagent != "" {
		title = "A subagent is waiting at the terminal"
	}
	return &Prompt{Key: o.key(call), Notice: inbox.Notification{Title: title, Body: shorten(what, maxNotice), Source: o.source()}}
}

// finished returns the end of a turn with the model's last message. If reply is not nil, the phone may answer with
// the next instruction.
func (o origin) finished(title, message string, reply func(text string) Output) Event {
	if strings.TrimSpace(message) == "" {
		message = "There is no message."
	}
	event := o.endOfTurn(title, message)
	event.Prompt.Notice.Format = inbox.FormatMarkdown
	if reply == nil {
		return event
	}
	event.Prompt.Card = o.replyCard(title, message)
	event.Prompt.Answer = func(r card.Response) Output {
		if !r.Yes {
			return Output{}
		}
		return reply(r.Answers[0][0])
	}
	return event
}

// failed returns the end of a turn with an error, which is plain text.
func (o origin) failed(cause string) Event {
	if strings.TrimSpace(cause) == "" {
		cause = "There is no message."
	}
	return o.endOfTurn("Failed", cause)
}

func (o origin) endOfTurn(title, body string) Event {
	notice := inbox.Notification{Title: title, Body: shorten(body, maxNotice), Source: o.source()}
	return Event{Ends: []Key{o.key("")}, Prompt: &Prompt{Key: o.turnKey(), EndOfTurn: true, Notice: notice}}
}

// markdownMarks matches the marks of headings, quotes, lists, tables, code and emphasis.
var markdownMarks = regexp.MustCompile("^(#+|>|[-*+]|[0-9]+[.)]) |\\*+|`+|~~|\\|")

// replyCard has the message's first line in its title, as plain text. It repeats that line below only if the title
// differs from it.
func (o origin) replyCard(title, message string) *card.Card {
	firstLine, rest, _ := strings.Cut(strings.TrimSpace(message), "\n")
	plain := strings.Join(strings.Fields(markdownMarks.ReplaceAllString(firstLine, "")), " ")
	subject := shorten(plain, maxSubject)
	c := &card.Card{
		Type: card.Form, Title: strings.TrimSuffix(title+": "+subject, ": "), Source: o.source(), No: "Dismiss",
		Questions: []card.Field{{Text: "Next instruction", FreeText: true}},
	}
	if subject != firstLine {
		rest = message
	}
	rest = strings.TrimLeft(rest, "\n")
	if rest != "" {
		c.Blocks = []card.Block{{Type: card.Markdown, Text: shorten(rest, card.MaxSize/8)}}
	}
	return c
}

// shorten cuts a text to limit characters, the last of which is then an ellipsis.
func shorten(text string, limit int) string {
	count, last := 0, 0
	for i := range text {
		count++
		if count > limit {
			return text[:last] + "…"
		}
		last = i
	}
	return text
}
