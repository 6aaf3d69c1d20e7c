package webpush

import (
	"cmp"
	"encoding/json"
	"net/url"

	"blindpost/shared/push"
)

const (
	// declarativeMarker is the value of "web_push" that makes a push declarative.
	declarativeMarker = 8030
	// maxNavigate bounds the app's address in bytes, so that it leaves room for a message.
	maxNavigate = 256
	// defaultTitle stands in for an empty title, which WebKit refuses.
	defaultTitle = "Blindpost"
)

// declarativePush is a Declarative Web Push. The browser shows its text if the service worker fails, and does not
// count that failure towards ending the subscription.
type declarativePush struct {
	WebPush int `json:"web_push"`
	// Mutable lets the service worker replace the text. The Push API has it here, and iOS 18.4 in the notification.
	Mutable      bool                    `json:"mutable"`
	Notification declarativeNotification `json:"notification"`
}

type declarativeNotification struct {
	Title    string                     `json:"title"`
	Body     string                     `json:"body"`
	Navigate string                     `json:"navigate"`
	Mutable  bool                       `json:"mutable"`
	Data     map[string]json.RawMessage `json:"data"`
}

// navigateOf returns the "navigate" member of a subscription if it is a URL that a push can carry,
// and "" otherwise.
func navigateOf(member any) string {
	address, _ := member.(string)
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Host == "" || len(address) > maxNavigate {
		return ""
	}
	return address
}

// plaintext returns a payload in the form that the subscription has asked for. A payload that would then be too
// large stays as it is, because its message is worth more than the fallback.
func (s *subscription) plaintext(payload []byte) []byte {
	if s.navigate == "" {
		return payload
	}
	var text push.Text
	var data map[string]json.RawMessage
	if json.Unmarshal(payload, &text) != nil || json.Unmarshal(payload, &data) != nil {
		return payload
	}
	delete(data, "title")
	delete(data, "body")
	wrapped, err := json.Marshal(declarativePush{
		WebPush: declarativeMarker,
		Mutable: true,
		Notification: declarativeNotification{
			Title:    cmp.Or(text.Title, defaultTitle),
			Body:     text.Body,
			Navigate: s.navigate,
			Mutable:  true,
			Data:     data,
		},
	})
	if err != nil || len(wrapped) > push.MaxWebPayload {
		return payload
	}
	return wrapped
}
