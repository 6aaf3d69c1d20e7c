package bridge

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"blindpost/internal/util/rawjson"
)

// This file reads the webhooks of Slack and Discord, which nest their text in a description of its layout.

var (
	// chatContainers are the top-level members that hold such text.
	chatContainers = []string{"blocks", "attachments", "embeds"}
	// chatTexts are the nested members whose values are shown without a label.
	chatTexts = []string{"pretext", "title", "text", "description", "fallback", "footer"}
	// chatLayout are the nested members that are left out, because they only affect the appearance.
	chatLayout = []string{
		"type", "color", "style", "short", "inline", "emoji", "verbatim", "mrkdwn_in", "block_id", "action_id",
		"icon_url", "author_icon", "footer_icon",
	}
)

// maxChatDepth bounds the recursion. Deeper values are shown as JSON.
const maxChatDepth = 12

// chatLines collects the lines of one of the chatContainers.
type chatLines struct {
	lines []string
	// hasText tells a chat message from other JSON that happens to have a member such as "blocks".
	hasText bool
}

// takeChatText returns the nested text of a chat message, or "".
func (o *object) takeChatText() string {
	var lines []string
	for _, name := range chatContainers {
		o.take(name, func(value string) bool {
			var chat chatLines
			if len(value) < keptBytes { // as in writeLines
				chat.add(name, value, 0)
			}
			if !chat.hasText {
				return false
			}
			for _, line := range chat.lines {
				if isFromSlack := name != "embeds"; isFromSlack {
					line = plainSlackText(line)
				}
				lines = append(lines, line)
			}
			return true
		})
	}
	return strings.Join(lines, "\n")
}

func (c *chatLines) add(name, value string, depth int) {
	switch {
	case slices.Contains(chatLayout, name), value == "null", value == `""`:
	case value[0] == '[' && depth < maxChatDepth:
		for element := range rawjson.Elements(value) {
			c.add(name, element, depth+1)
		}
	case value[0] == '{' && depth < maxChatDepth:
		c.addObject(name, value, depth+1)
	case slices.Contains(chatTexts, name):
		c.addText(jsonText(value))
	default:
		c.lines = append(c.lines, name+": "+jsonText(value))
	}
}

func (c *chatLines) addText(text string) {
	c.lines = append(c.lines, text)
	c.hasText = true
}

func (c *chatLines) addObject(parent, doc string, depth int) {
	members := maps.Collect(rawjson.Members(doc))
	var shown []string
	label := "title" // of a field in Slack
	if members[label] == "" {
		label = "name" // in Discord
	}
	if parent == "fields" && members[label] != "" && members["value"] != "" {
		c.addText(strings.TrimPrefix(jsonText(members[label])+": "+jsonText(members["value"]), ": "))
		shown = append(shown, label, "value")
	}
	if fallback := members["fallback"]; fallback == members["text"] || fallback == members["title"] {
		shown = append(shown, "fallback")
	}
	for name, value := range rawjson.Members(doc) {
		if !slices.Contains(shown, name) {
			c.add(name, value, depth)
		}
	}
}

// chatForm returns the JSON in the field "payload" of Slack's form or "payload_json" of Discord's, followed by the
// other fields as members. It returns nil for any other body.
func (m *message) chatForm(header http.Header, text string) *object {
	if !strings.Contains(text, "payload") {
		return nil
	}
	fields, ok := readForm(header, text)
	i := slices.IndexFunc(fields, func(f formField) bool { return f.name == "payload" || f.name == "payload_json" })
	if !ok || i < 0 {
		return nil
	}
	payload := newObject(m.decode([]byte(fields[i].value)))
	if payload == nil {
		// Scripts pass JSON to curl -d without encoding it, so an ampersand may be part of its text.
		return newObject(strings.TrimPrefix(text, "payload="))
	}
	if len(fields) == 1 {
		return payload
	}
	others := m.objectOf(slices.Delete(fields, i, i+1))
	return newObject(strings.TrimSuffix(payload.doc, "}") + "," + strings.TrimPrefix(others.doc, "{"))
}
