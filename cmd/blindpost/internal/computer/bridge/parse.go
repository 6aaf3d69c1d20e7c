package bridge

import (
	"cmp"
	"encoding/json"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
	"blindpost/internal/util/rawjson"
)

// spellings has a line for each parameter: its name, which also counts with "x-" before it, and its aliases.
const spellings = `message m
title t
priority prio p
tags tag ta
click
sequence-id sid
attach a
filename file f
delay x-at at x-in in
actions action
email x-e-mail e-mail mail e
call
icon
markdown md
template tpl
cache
unifiedpush up
poll-id`

// maxName bounds a topic and a sequence id.
const maxName = 64

// parameters are the values of a request by their names in spellings.
type parameters map[string]string

// parse reads a request to publish. What the bridge cannot do is refused if the message depends on it, and
// otherwise left out.
func parse(t target, header http.Header, query url.Values, body *body) (*message, *refusal) {
	m := &message{charset: charsetOf(header)}
	p := m.readParameters(header, query)
	p["topic"] = t.topic
	idInParameter := p["sequence-id"]
	p["sequence-id"] = cmp.Or(t.sequenceID, idInParameter)
	p["message"] = strings.ReplaceAll(p["message"], `\n`, "\n") // a header has no line breaks
	// Alertmanager's own JSON would be no text for an alarm, and its last call is no sign of life.
	if p.isCheckIn() && p["template"] == "" && strings.HasPrefix(header.Get("User-Agent"), "Alertmanager/") {
		p["template"] = "alertmanager"
	}
	inParameter := p["message"]
	if refused := m.readContent(p, body); refused != nil {
		return nil, refused
	}
	if t.sequenceID != "" && !p.isCheckIn() && m.hasGotifyContent(body.request, query, p["message"]) {
		p["sequence-id"] = idInParameter // or each of Gotify's messages would replace the one before
	}
	if refused := p.check(); refused != nil {
		return nil, refused
	}
	priority, refused := readPriority(p["priority"])
	if refused != nil {
		return nil, refused
	}
	if p.isCheckIn() {
		m.delay, refused = readDelay(p["delay"], time.Now())
		if refused != nil {
			return nil, refused
		}
	}
	m.Priority = priority
	m.Topic = clipText(p["topic"], "")
	m.SequenceID = clipText(p["sequence-id"], "")
	m.Text = p["message"]
	m.markdown = p.on("markdown") || strings.HasPrefix(header.Get("Content-Type"), "text/markdown")
	for tag := range strings.SplitSeq(clipText(p["tags"], ",…,"), ",") {
		tag = strings.TrimSpace(tag)
		if tag != "" {
			m.Tags = append(m.Tags, tag)
		}
	}
	m.readLink(p)
	if refused := m.readAttachment(p); refused != nil {
		return nil, refused
	}
	m.leaveOutExtras(p)
	if m.missing == "" && m.delay == 0 && m.picture.IsZero() {
		m.Text = cmp.Or(m.Text, emptyText)
	}
	m.Title = clipText(p["title"], " … ")
	m.Text = clipText(m.Text, readable.CutMark)
	if m.isFromBody && m.delay == 0 {
		m.readAlertGroup(m.Topic, p["message"]) // the sender may have named no template
	}
	if m.isFromBody {
		m.readWebhookBody(body.request, p["message"], inParameter)
	}
	return m, nil
}

// keptBytes is more than a notification holds, so that the text is cut again, and the receipt says so.
const keptBytes = inbox.MaxNotification + 2000

// clipText returns as much of a text as a phone could show. It is a copy, so that a message which waits for the relay does
// not hold on to a large body.
func clipText(text, mark string) string {
	if len(text) > keptBytes {
		text = readable.Cut(readable.Screen(text), keptBytes, mark)
	}
	return strings.Clone(text)
}

// readContent reads the body in the form that the request's path and template call for.
func (m *message) readContent(p parameters, body *body) *refusal {
	isAlert := slices.Contains(alertTemplates, strings.ToLower(p["template"]))
	if p["topic"] != "" && !isAlert {
		return m.readBody(p, body)
	}
	data, refused := body.readJSON()
	if refused != nil {
		return refused
	}
	doc := m.decodeBody(data)
	if refused := checkJSON(doc); refused != nil {
		return refused
	}
	doc = strings.TrimSpace(doc)
	if !isAlert {
		return p.readJSON(doc)
	}
	p["template"] = ""
	if p.isCheckIn() {
		return m.readWatchdog(p, doc)
	}
	m.readAlertGroup(p["topic"], doc)
	return p.readAlerts(doc)
}

// readLink takes the link of a click, or else that of the first view action.
func (m *message) readLink(p parameters) {
	link := p["click"]
	linksToView := false
	count := 0
	for a := range readActions(p["actions"]) {
		count++
		if link == "" && !linksToView && strings.EqualFold(a.Action, "view") {
			linksToView = true
			m.Text = cmp.Or(m.Text, a.Label)
			if a.isCut {
				m.leftOut = append(m.leftOut, "its link (in Actions, put quotes around a URL or label that has a comma or semicolon)")
				continue
			}
			link = a.URL
		}
	}
	if p.on("actions") && (!linksToView || count > 1) {
		m.leftOut = append(m.leftOut, "its actions")
	}
	if link == "" {
		return
	}
	var err error
	if m.Click, err = readable.Link(link); err != nil {
		m.leftOut = append(m.leftOut, "its link ("+err.Error()+")")
	}
}

// readAttachment makes the URL of an attachment the link, unless there is another.
func (m *message) readAttachment(p parameters) *refusal {
	if p["attach"] == "" {
		return nil
	}
	hasWords := p["message"] != "" || p["title"] != ""
	link, err := readable.Link(p["attach"])
	switch {
	case err == nil && m.Click == "":
		m.Click = link
		m.Text = cmp.Or(m.Text, p["filename"], "An attachment")
	case !hasWords:
		return refuse(codeAttachment, "the bridge shows attachments only as the one link of a message, and this request has no text")
	case link != m.Click || err != nil:
		m.missing = "(An attachment was left out.)"
		m.leftOut = append(m.leftOut, "its attachment")
	}
	return nil
}

func (m *message) leaveOutExtras(p parameters) {
	for _, extra := range []struct {
		wanted bool
		name   string
	}{
		{p.on("email"), "the e-mail"},
		{p.on("call"), "the phone call"},
		{p["icon"] != "", "its icon"},
		{p["cache"] != "" && !p.on("cache"), "the option Cache: no"},
	} {
		if extra.wanted {
			m.leftOut = append(m.leftOut, extra.name)
		}
	}
}

func (m *message) noteEncoding(reason string) { m.encodingReason = cmp.Or(m.encodingReason, reason) }

func (m *message) decode(data []byte) string { return strings.TrimSpace(m.decodeBody(data)) }

// decodeBody keeps the space around a text, which counts for the place of an error.
func (m *message) decodeBody(data []byte) string {
	text, reason := m.charset.Decode(data)
	m.noteEncoding(reason)
	return text
}

func charsetOf(header http.Header) readable.Charset {
	_, parameters, _ := mime.ParseMediaType(header.Get("Content-Type")) // a wrong one declares nothing
	return readable.Charset(parameters["charset"])
}

// readParameters takes each parameter from the first header that has it, and otherwise from the query.
func (m *message) readParameters(header http.Header, query url.Values) parameters {
	p := parameters{}
	for line := range strings.Lines(spellings) {
		names := strings.Fields(line)
		var inHeader, inQuery string
		for _, name := range append([]string{"x-" + names[0]}, names...) {
			inHeader = cmp.Or(inHeader, headerValue(header, name))
			inQuery = cmp.Or(inQuery, query.Get(name))
		}
		p[names[0]] = m.decode([]byte(cmp.Or(inHeader, inQuery)))
	}
	return p
}

func headerValue(header http.Header, name string) string {
	value := header.Get(name)
	if name == "priority" && (strings.HasPrefix(value, "u=") || value == "i") {
		return "" // the header of RFC 9218, which browsers and proxies add
	}
	return readable.DecodeWords(value)
}

// readJSON lets the members of a JSON body replace the parameters. Programs differ in the types that they send, so
// a number or a string counts for either.
func (p parameters) readJSON(body string) *refusal {
	isObject := strings.HasPrefix(body, "{") || body == "null"
	if !isObject || !json.Valid([]byte(body)) {
		return refuse(codeJSON, "a request to / must have a JSON object as its body; send plain text to /TOPIC")
	}
	members := map[string]string{}
	for member, value := range rawjson.Members(body) {
		name := strings.ReplaceAll(strings.ToLower(member), "_", "-")
		if _, known := p[name]; known {
			members[name] = value
		}
	}
	for name, value := range members {
		p[name] = cmp.Or(strings.TrimSpace(readable.Screen(jsonText(value))), p[name])
	}
	return nil
}

// jsonText returns a string as it is, an array as its elements with commas between them, and an object as JSON.
func jsonText(value string) string {
	if value[0] == '"' {
		return rawjson.Text(value)
	}
	var text strings.Builder
	text.Grow(len(value))
	openObjects := 0
	for token := range rawjson.Tokens(value) {
		switch {
		case token == "{":
			openObjects++
		case token == "}":
			openObjects--
		case openObjects > 0 && strings.Contains(token, `\u`):
			plain, _ := json.Marshal(rawjson.Text(token)) // Python escapes every letter that is not ASCII
			token = string(plain)
		case openObjects > 0:
		case token == "[" || token == "]" || token == "null":
			continue
		case token[0] == '"':
			token = rawjson.Text(token)
		}
		text.WriteString(token)
	}
	return text.String()
}

// on reports whether a parameter is set, to anything but a way to say no.
func (p parameters) on(name string) bool {
	return !slices.Contains([]string{"", "0", "no", "false", "[]"}, strings.ToLower(p[name]))
}

func (p parameters) check() *refusal {
	hasNoWords := p["message"] == "" && p["title"] == ""
	switch {
	case p["topic"] == "" || !isName(p["topic"]):
		return refuse(codeTopic, "topic invalid: it must have 1 to 64 letters, digits, - and _")
	case !isName(p["sequence-id"]):
		return refuse(codeSequenceID, "sequence ID invalid: it must have 1 to 64 letters, digits, - and _")
	case p.on("delay") && !p.isCheckIn():
		return refuse(codeDelay, "the bridge does not support delays without a sequence ID; with one, a delay sets an alarm")
	case p.on("template"):
		return unsupported("templates other than alertmanager and grafana: send the finished text")
	case p.on("unifiedpush") || p["poll-id"] != "":
		return unsupported("UnifiedPush and poll requests")
	case hasNoWords && p.on("actions"):
		return unsupported("actions, and this request has no text")
	}
	return nil
}

func isName(s string) bool {
	return len(s) <= maxName && strings.Trim(s, "-_0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz") == ""
}

// readPriority returns 1 to 5, and 0 if none is given.
func readPriority(text string) (int, *refusal) {
	names := []string{"", "min", "low", "default", "high", "max"}
	text = strings.Replace(strings.ToLower(text), "urgent", "max", 1)
	for i, name := range names {
		if text == name || text == strconv.Itoa(i) {
			return i, nil
		}
	}
	return 0, refuse(codePriority, "invalid priority: it must be 1 to 5, min, low, default, high, max or urgent")
}
