package bridge

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"blindpost/internal/app/inbox"
)

var oddText = rapid.Custom(func(t *rapid.T) string {
	pieces := []string{"private", " ", "é", "\xff", "\x00", "\r", "\x1b[2K", "%", ";", ",", `"`, "{", "5", "yes", "https://example.org/", "=?UTF-8?B?"}
	return strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 6).Draw(t, "pieces"), "")
})

func TestARequestIsSentOnceOrRefusedWithAReason(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		query := url.Values{}
		for _, name := range rapid.SliceOfN(rapid.SampledFrom(strings.Fields(spellings)), 0, 3).Draw(t, "parameters") {
			query.Set(name, oddText.Draw(t, name))
		}
		path := rapid.SampledFrom([]string{"/topic", "/topic", "/topic/id", "/"}).Draw(t, "path")
		body := strings.Repeat(oddText.Draw(t, "body"), rapid.SampledFrom([]int{1, 1, 3000}).Draw(t, "times"))
		b := newBench(1)
		w := b.do("POST " + path + "?" + query.Encode() + "\n\n" + body)

		var answer struct{ Event, Error string }
		if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
			t.Fatalf("the answer is not JSON: %v", err)
		}
		if strings.Contains(b.log.String()+answer.Error, "private") {
			t.Fatalf("the request is quoted: %s %s", &b.log, answer.Error)
		}
		if w.Code != http.StatusOK {
			if w.Code/100 != 4 || answer.Error == "" || len(b.sent) > 0 {
				t.Fatalf("the response is %d %s with %d notifications, want a 4xx with a reason and no notification", w.Code, w.Body, len(b.sent))
			}
			return
		}
		if len(b.sent) != 1 || answer.Event != "message" {
			t.Fatalf("the response is %s with %d notifications, want a message event and one notification", w.Body, len(b.sent))
		}
		n := b.sent[0]
		if n.Size() > inbox.MaxNotification || !utf8.ValidString(n.Title+n.Body+n.URL) {
			t.Fatalf("the notification is too large or not UTF-8: %.200q", fmt.Sprint(n))
		}
	})
}

func TestEveryWayToPublishGivesTheSameText(t *testing.T) {
	words := rapid.StringMatching(`[a-zé語;&=+%"<]([a-zé語;&=+%"< ]{0,20}[a-z])?`)
	rapid.Check(t, func(t *rapid.T) {
		want := inbox.Notification{Source: "topic", Title: words.Draw(t, "title"), Body: words.Draw(t, "body")}
		asJSON, _ := json.Marshal(map[string]string{"topic": "topic", "title": want.Title, "message": want.Body})
		for _, request := range []string{
			"POST /topic\nTitle: " + want.Title + "\n\n" + want.Body,
			"PUT /topic\nX-Title: " + want.Title + "\nX-Message: " + want.Body,
			"GET /topic/publish?" + url.Values{"t": {want.Title}, "m": {want.Body}}.Encode(),
			"POST /\n\n" + string(asJSON),
		} {
			b := newBench(1)
			if w := b.do(request); len(b.sent) != 1 || b.sent[0] != want {
				t.Fatalf("%q sends %+v: %s, want %+v", request, b.sent, w.Body, want)
			}
		}
	})
}
