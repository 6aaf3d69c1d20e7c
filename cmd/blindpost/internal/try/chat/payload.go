package chat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"blindpost/shared/client/skald"
)

// kindChat is a line that a client has typed. Skald has no kind for that: its
// clients answer, they do not chat. A real Skald agent ignores kinds that it
// does not know.
const kindChat skald.Kind = "chat"

// chatText is the body of kindChat.
type chatText struct {
	Text string `json:"text"`
}

// clientModel is the model in the hello of `blindpost client`.
const clientModel = "blindpost client"

// showsDigits reports whether a device is one of ours, which show the digits when they pair.
func showsDigits(d skald.DeviceInfo) bool { return d.Platform == "web" || d.Model == clientModel }

// unslash removes the first of two slashes, which marks a line that is not a command.
func unslash(text string) string {
	if strings.HasPrefix(text, "//") {
		return text[1:]
	}
	return text
}

// payloadText is the text to show for a payload: JSON if its kind is not known here.
func payloadText(p skald.Payload) string {
	switch p.Kind {
	case kindChat:
		var c chatText
		if p.Decode(&c) == nil && c.Text != "" {
			return c.Text
		}
	case skald.KindNotification:
		var n skald.Notification
		if p.Decode(&n) == nil && n.Body != "" {
			return n.Body
		}
	case skald.KindInboxUpdate:
		var u skald.InboxUpdate
		if p.Decode(&u) == nil {
			return listText(requestsOf(u))
		}
	}
	var body bytes.Buffer
	if json.Compact(&body, p.Body) != nil {
		return fmt.Sprintf("[%s]", p.Kind)
	}
	return fmt.Sprintf("[%s] %s", p.Kind, body.String())
}
