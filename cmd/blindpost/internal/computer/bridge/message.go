package bridge

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// message is a published message, as ntfy's answer repeats it.
type message struct {
	ID         string   `json:"id"`
	SequenceID string   `json:"sequence_id,omitempty"`
	Time       int64    `json:"time"`
	Event      string   `json:"event"`
	Topic      string   `json:"topic"`
	Title      string   `json:"title,omitempty"`
	Text       string   `json:"message"`
	Priority   int      `json:"priority,omitempty"`
	Tags       []string `json:"tags,omitempty"`
	Click      string   `json:"click,omitempty"`

	// leftOut names the parts of the request that the phone does not get.
	leftOut []string
	// missing tells the phone what it does not get, as in "(A picture was left out.)".
	missing string
	picture card.Picture
	// shown, if it is set, is what the phone gets of a JSON body or a form. The answer still repeats the body.
	shown *message
	// gotify is the answer to a request that speaks only Gotify.
	gotify *gotifyMessage
	// charset is the encoding that the request declares.
	charset readable.Charset
	// encodingReason is why some characters may be wrong.
	encodingReason string
	markdown       bool
	// isFromBody says that the text is the body of a request to a topic, and no file with a name.
	isFromBody bool
	// delay is set for a check-in.
	delay time.Duration
	// alertGroup identifies the alerts of Alertmanager's or Grafana's webhook. isResolved says that they have stopped firing.
	alertGroup string
	isResolved bool
}

// emptyText is what ntfy shows for a message without a text.
const emptyText = "triggered"

// defaultPriority is the middle of ntfy's five.
const defaultPriority = 3

// notification shows the tags as ntfy's apps do: emoji before the title, and the others below the text.
func (m *message) notification() inbox.Notification {
	if m.shown != nil {
		return m.shown.notification()
	}
	n := inbox.Notification{Source: m.Topic, Title: readable.Screen(m.Title), Body: readable.Screen(m.Text), URL: m.Click}
	n.Picture = m.picture
	if m.SequenceID != "" {
		n.Replace = m.Topic + "/" + m.SequenceID
	}
	switch p := cmp.Or(m.Priority, defaultPriority); {
	case p < defaultPriority:
		n.Priority = inbox.PriorityLow
	case p > defaultPriority:
		n.Priority = inbox.PriorityHigh
	}
	var marks, words []string
	for _, tag := range m.Tags {
		if e := emojiOf()[tag]; e != "" {
			marks = append(marks, e)
		} else {
			words = append(words, tag)
		}
	}
	if n.Title != "" {
		n.Title = strings.Join(append(marks, n.Title), " ")
	} else {
		n.Body = strings.Join(append(marks, n.Body), " ")
	}
	if m.missing != "" {
		n.Body = strings.TrimSpace(n.Body + "\n\n" + m.missing)
	}
	if m.markdown {
		n.Format = inbox.FormatMarkdown
	}
	if len(words) > 0 {
		n.Body = strings.TrimPrefix(n.Body+"\n\nTags: "+strings.Join(words, ", "), "\n\n")
	}
	return n
}

// emojiTags has the short codes that monitoring tools commonly send, each with its emoji. Any other is shown by its
// name, which says the same.
const emojiTags = ` +1=👍 -1=👎 bell=🔔 cd=💿 computer=💻 exclamation=❗ facepalm=🤦 fire=🔥 floppy_disk=💾 green_circle=🟢
 heavy_check_mark=✔️ information_source=ℹ️ loudspeaker=📢 no_entry=⛔ no_entry_sign=🚫 orange_circle=🟠 partying_face=🥳
 red_circle=🔴 rocket=🚀 rotating_light=🚨 skull=💀 tada=🎉 test_tube=🧪 triangular_flag_on_post=🚩 warning=⚠️
 white_check_mark=✅ x=❌ yellow_circle=🟡`

var emojiOf = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for entry := range strings.FieldsSeq(emojiTags) {
		name, emoji, _ := strings.Cut(entry, "=")
		all[name] = emoji
	}
	return all
})
