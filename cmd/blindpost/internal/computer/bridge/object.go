package bridge

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/util/rawjson"
)

// textMembers are the members in which webhooks put their text, in the order of preference.
var textMembers = []string{"message", "text", "body", "content", "msg"}

// maxPath is the length of a path such as "disks.1.name" from which a nested value is shown as JSON.
const maxPath = 80

// object is a JSON object from which the members with a meaning are taken, so that the others can follow as lines.
type object struct {
	doc string
	// taken has the positions of the members that are shown elsewhere.
	taken map[int]bool
}

// newObject returns nil if a text is no JSON object.
func newObject(doc string) *object {
	if !strings.HasPrefix(doc, "{") || !json.Valid([]byte(doc)) {
		return nil
	}
	return &object{doc: doc, taken: map[int]bool{}}
}

// take returns the JSON of the first member that has a name and an acceptable value, or "".
func (o *object) take(wanted string, accepts func(value string) bool) string {
	position := 0
	for name, value := range rawjson.Members(o.doc) {
		if strings.EqualFold(name, wanted) && accepts(value) {
			o.taken[position] = true
			return value
		}
		position++
	}
	return ""
}

func isString(value string) bool { return strings.HasPrefix(value, `"`) }

// takeText returns the first of the textMembers that is not empty, and whether any of them is a string.
func (o *object) takeText() (text string, found bool) {
	for _, name := range textMembers {
		value := o.take(name, isString)
		found = found || value != ""
		if text := strings.TrimSpace(rawjson.Text(value)); text != "" {
			return text, true
		}
	}
	return "", found
}

// dropUptimeKumaDetails leaves out the two objects that Uptime Kuma sends beside its text. They hold all the settings
// of the monitor, and are null in a test or a warning about a certificate. A body whose text is not its msg is the user's
// own, and keeps them.
func (o *object) dropUptimeKumaDetails(text string) {
	if text == "" || text != strings.TrimSpace(textOf(o.doc, "msg")) {
		return
	}
	isDetail := func(value string) bool { return value == "null" || strings.HasPrefix(value, "{") }
	details := object{doc: o.doc, taken: map[int]bool{}}
	if details.take("heartbeat", isDetail) != "" && details.take("monitor", isDetail) != "" {
		maps.Copy(o.taken, details.taken)
	}
}

// rest returns a line for each value that was not taken.
func (o *object) rest() string {
	var lines strings.Builder
	position := 0
	for name, value := range rawjson.Members(o.doc) {
		if !o.taken[position] {
			writeLines(&lines, name, value)
		}
		position++
	}
	return lines.String()
}

// writeLines writes "path: value", or such a line for each member of a nested object. What a phone could not show whole
// stays JSON, because paths multiply its size.
func writeLines(lines *strings.Builder, path, value string) {
	start := lines.Len()
	isExpanded := len(path) < maxPath && start+len(value) < keptBytes && strings.Contains(value, "{")
	if isExpanded {
		for name, member := range rawjson.Members(value) {
			writeLines(lines, path+"."+name, member)
		}
		number := 0
		for element := range rawjson.Elements(value) {
			number++
			writeLines(lines, path+"."+strconv.Itoa(number), element)
		}
	}
	if lines.Len() == start {
		lines.WriteString(path + ": " + cmp.Or(jsonText(value), value) + "\n")
	}
}

// readWebhookBody looks for words in the text that was sent to a topic. Malformed JSON stays a text like any other.
func (m *message) readWebhookBody(r *http.Request, text, inParameter string) {
	o := newObject(text)
	if o == nil && isGotifyRoute(r) {
		o = m.gotifyForm(r.Header, text)
	}
	if o == nil {
		o = m.chatForm(r.Header, text)
	}
	if o != nil {
		m.showObject(o, inParameter, isGotifyRoute(r))
	}
}

// showObject sets m.shown to a readable form of a webhook's JSON, if that has any text. Members that are not used as
// the title or text follow as "name: value" lines. Parameters of ntfy in the headers or the query take precedence over
// members, and inParameter is the message from there.
func (m *message) showObject(o *object, inParameter string, isGotify bool) {
	inBody, found := o.takeText()
	text := plainWebhookText(inBody)
	if inParameter != "" {
		text = inParameter
		clear(o.taken)
	}
	if nested := o.takeChatText(); nested != "" {
		text += "\n" + nested
	} else if !found {
		return
	}
	o.dropUptimeKumaDetails(inBody)
	shown := *m
	if shown.Title == "" {
		shown.Title = clipText(strings.TrimSpace(rawjson.Text(o.take("title", isString))), " … ")
	}
	extras := ""
	if isGotify {
		extras = shown.takeGotifyMembers(o)
	}
	text = strings.TrimSpace(text + "\n\n" + o.rest() + extras)
	shown.Text = clipText(cmp.Or(text, emptyText), readable.CutMark)
	m.shown = &shown
}
