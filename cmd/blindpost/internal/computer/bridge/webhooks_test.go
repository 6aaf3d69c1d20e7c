package bridge

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"blindpost/internal/app/inbox"
)

// wantSent checks that a request is accepted and what the phone gets, and returns the answer.
func (b *bench) wantSent(t *testing.T, request string, want inbox.Notification) string {
	t.Helper()
	b.sent = nil
	w := b.do(request)
	if w.Code != http.StatusOK || len(b.sent) != 1 || b.sent[0] != want {
		t.Errorf("%.300q: sent %+v, answered %s, want status 200 and %+v", request, b.sent, w.Body, want)
	}
	return w.Body.String()
}

func TestJSONToATopic(t *testing.T) {
	type n = inbox.Notification
	for _, tt := range []struct {
		headers, body string
		want          n
	}{
		{"", `{"title":"Pool","message":"tank is degraded"}`, n{Title: "Pool", Body: "tank is degraded"}},
		{"", `{"Text":"gr\u00fcn\nb"}`, n{Body: "grün\nb"}},
		{"", `{"body":"b","message":{"a":1},"priority":5,"delay":"1h","title":7}`, n{Body: "b\n\nmessage.a: 1\npriority: 5\ndelay: 1h\ntitle: 7"}},
		{"", `{"text":"a","text":"b","disks":["sda","sdb"],"x":null,"y":{}}`, n{Body: "a\n\ntext: b\ndisks: sda,sdb\nx: null\ny: {}"}},
		{"", `{"content":"","embeds":[{"title":"Down"}]}`, n{Body: "Down"}},
		{"", `{"text":"","disks":[{"name":"sda"}]}`, n{Body: "disks.1.name: sda"}},
		{"", `{"attachments":[{"title":"Disk","text":"tank l\u00e4uft voll"}]}`, n{Body: "Disk\ntank läuft voll"}},
		{"", `{"text":"a","attachments":[{"fallback":"b","text":"b","fields":[{"title":"Used","value":95,"short":true}]}]}`, n{Body: "a\nb\nUsed: 95"}},
		{"", `{"blocks":[{"type":"section","text":{"type":"mrkdwn","text":"a"},"fields":[{"text":"b"}]},{"type":"divider"}]}`, n{Body: "a\nb"}},
		{"", `{"username":"u","embeds":[{"color":1,"url":"http://a/","fields":[{"name":"Pool","value":"tank"}]}]}`, n{Body: "url: http://a/\nPool: tank\n\nusername: u"}},
		{"", `{"attachments":[{"text":"R&amp;D &gt; 9"}],"embeds":[{"title":"&amp;"}]}`, n{Body: "R&D > 9\n&amp;"}},
		{"", `{"text":"R&amp;D <http://a/>","attachments":[{"text":"<http://b/|b>"}]}`, n{Body: "R&amp;D <http://a/>\nb (http://b/)"}},
		{"", `{"heartbeat":null,"monitor":null,"msg":"<http://a/|shop> is down"}`, n{Body: "shop (http://a/) is down"}},
		{"", `<http://a/|a> &amp;`, n{Body: "<http://a/|a> &amp;"}},
		{"", `{"heartbeat": {"status": 0}, "monitor": {"name": "shop"}, "msg": "shop is down"}`, n{Body: "shop is down"}},
		{"", `{"heartbeat":null,"monitor":null,"msg":"Testing"}`, n{Body: "Testing"}},
		{"", `{"heartbeat":"late","monitor":{"name":"shop"},"msg":"down"}`, n{Body: "down\n\nheartbeat: late\nmonitor.name: shop"}},
		{"", `{"text":"a","heartbeat":{"ping":9},"monitor":{"name":"shop"},"msg":"b"}`, n{Body: "a\n\nheartbeat.ping: 9\nmonitor.name: shop\nmsg: b"}},
		{"", `{"msg":"a","text":"b"}`, n{Body: "b\n\nmsg: a"}},
		{"", `{"blocks":[{"id":1}]}`, n{Body: `{"blocks":[{"id":1}]}`}},
		{"", `payload=%7B%22text%22%3A%22tank+l%C3%A4uft%22%7D`, n{Body: "tank läuft"}},
		{"", `channel=ops&payload={"attachments":[{"text":"a"}]}`, n{Body: "a\n\nchannel: ops"}},
		{"", `payload={"text":"R&D is 95% full"}`, n{Body: "R&D is 95% full"}},
		{"", `payload=5%20kg`, n{Body: "payload=5%20kg"}},
		{"\nContent-Type: multipart/form-data; boundary=b", "--b\nContent-Disposition: form-data; name=payload_json\n\n{\"content\":\"a\"}\n--b--", n{Body: "a"}},
		{"\nTitle: T\nPriority: 5", `{"title":"Pool","text":"a"}`, n{Title: "T", Body: "a\n\ntitle: Pool", Priority: "high"}},
		{"\nMessage: M", `{"text":"a"}`, n{Body: "M\n\ntext: a"}},
		{"\nFilename: a.json", `{"text":"a"}`, n{Body: `{"text":"a"}`}},
		{"", `{"title":"Pool","message":5}`, n{Body: `{"title":"Pool","message":5}`}},
		{"", `{"text":"a",}`, n{Body: `{"text":"a",}`}},
	} {
		tt.want.Source = "nas"
		var answer message
		err := json.Unmarshal([]byte(newBench(1).wantSent(t, "POST /nas"+tt.headers+"\n\n"+tt.body, tt.want)), &answer)
		if err != nil || answer.Text != tt.body || answer.Title == "Pool" {
			t.Errorf("the answer to %s is %+v, want the body echoed as it was posted", tt.body, answer)
		}
	}
}

func TestSlackLinks(t *testing.T) {
	for text, want := range map[string]string{
		"Pipeline <https://ci.example/runs/812|number 812> has failed": "Pipeline number 812 (https://ci.example/runs/812) has failed",

		"<https://ci.example|CI>, <HTTP://b/|a|b>.":          "CI (https://ci.example), a|b (HTTP://b/).",
		"<http://a/?x=1&amp;y=2|R&amp;D &gt; 9>":             "R&D > 9 (http://a/?x=1&y=2)",
		"<http://a/|&amp;lt;> &lt;http://b/|c&gt;":           "&lt; (http://a/) <http://b/|c>",
		"*<http://a/|$1>* _<http://b/|b>_":                   "*$1 (http://a/)* _b (http://b/) _",
		"<http://a/|org>/<http://b/|repo>":                   "org (http://a/) /repo (http://b/)",
		"<http://a/|> <http://b/|http://b/>":                 "<http://a/> <http://b/>",
		"<http://a/?x=1&amp;y=2>":                            "<http://a/?x=1&y=2>",
		"<http://a/|cut <http://b/|b>":                       "<http://a/|cut b (http://b/)",
		"<http://a/?q=a|b&x=1> <http://a/?q=up{job=~'a|b'}>": "<http://a/?q=a|b&x=1> <http://a/?q=up{job=~'a|b'}>",
		"<http://a/?run=812|812> <http://a/?q=f(x)|R&D>":     "812 (http://a/?run=812) R&D (http://a/?q=f(x))",
		"<http://a/> http://b/?q=a|b <@U1|ann> <a|b>":        "<http://a/> http://b/?q=a|b <@U1|ann> <a|b>",
	} {
		for _, body := range []string{
			`{"text":"TEXT"}`,
			`{"message":"TEXT"}`,
			`{"blocks":[{"type":"section","text":{"type":"mrkdwn","text":"TEXT"}}]}`,
			`{"blocks":[{"type":"section","fields":[{"type":"mrkdwn","text":"TEXT"}]}]}`,
			`{"attachments":[{"fallback":"TEXT","text":"TEXT"}]}`,
			`{"attachments":[{"fields":[{"title":"","value":"TEXT"}]}]}`,
		} {
			body = strings.ReplaceAll(body, "TEXT", text)
			newBench(1).wantSent(t, "POST /nas\n\n"+body, inbox.Notification{Source: "nas", Body: want})
			newBench(1).wantSent(t, "POST /nas"+asForm+"payload="+url.QueryEscape(body), inbox.Notification{Source: "nas", Body: want})
		}
	}
}

// The annotations of an alert are often written for a receiver in Slack too.
func TestSlackLinksInAlerts(t *testing.T) {
	for _, body := range []string{
		`{"alerts":[{"annotations":{"summary":"See <http://a/|the runbook>"}}]}`,
		`{"message":"See <http://a/|the runbook>"}`,
	} {
		want := inbox.Notification{Source: "nas", Title: "Disk", Body: "See the runbook (http://a/)"}
		newBench(1).wantSent(t, "POST /nas?template=grafana&title=Disk\n\n"+body, want)
	}
}

const (
	gotifyKey  = "\nX-Gotify-Key: " + testToken
	onlyGotify = gotifyKey + "\nAuthorization:"
	asForm     = "\nContent-Type: application/x-www-form-urlencoded\n\n"
)

func TestGotifyWithEachCredential(t *testing.T) {
	type n = inbox.Notification
	const (
		extras = "\n\n" + `{"message":"m","extras":`
		part   = "--b\r\nContent-Disposition: form-data; name="
	)
	requests := map[string]n{
		"\n\n" + `{"title":"backup failed","message":"guest-101 err","priority":9}`: {Title: "backup failed", Body: "guest-101 err", Priority: "high"},

		extras + `{"client::display":{"contentType":"text/markdown"},"home::lamp":{"on":true}}}`:     {Body: "m\n\nhome::lamp.on: true", Format: inbox.FormatMarkdown},
		extras + `{"client::notification":{"click":{"url":"http://a/"},"bigImageUrl":"http://b/"}}}`: {Body: "m\n\nPicture: http://b/", URL: "http://a/"},
		extras + `{"client::notification":{"click":{"url":"tel:1"}}}}`:                               {Body: "m\n\nLink: tel:1"},

		asForm + "title=T%C3%BCr+1&message=95% full&priority=2": {Title: "Tür 1", Body: "95% full", Priority: "low"},

		"\nContent-Type: multipart/form-data; boundary=b\n\n" + part + "message\r\n\r\na\nb\r\n" + part + "priority\r\n\r\n8\r\n--b--\r\n": {Body: "a\nb", Priority: "high"},
	}
	for priority, want := range map[string]string{"-1": "", "0": "", "null": "", "1": "low", `"3"`: "low", "4": "", "7": "", "8": "high", "10.0": "high"} {
		requests["\n\n"+`{"message":"m","priority":`+priority+"}"] = n{Body: "m", Priority: want}
	}
	for credential, member := range map[string]string{
		onlyGotify: `"appid":1`,
		"?token=" + testToken + "\nAuthorization:": `"appid":1`,
		gotifyKey: `"event":"message"`, // with Bearer, as Proxmox sends it
		"":        `"event":"message"`,
	} {
		// A double slash comes from a base address that ends in one.
		for path, source := range map[string]string{"/message": "message", "//message": "message", "/series/message": "series", "/series//message": "series"} {
			for request, want := range requests {
				want.Source = source
				if answer := newBench(1).wantSent(t, "POST "+path+credential+request, want); !strings.Contains(answer, member) {
					t.Errorf("with %q the answer to %s is %s, want it to contain %s", credential, path, answer, member)
				}
			}
		}
	}
}

func TestMessageIsASequenceIDUnlessGotifySendsIt(t *testing.T) {
	const object = "\n\n" + `{"message":"m"}`
	for request, key := range map[string]string{
		"POST /series/message" + object:          "",
		"POST /series/message/" + object:         "",
		"POST /series/message?message=m":         "",
		"POST /series/message?sid=copy" + object: "series/copy",
		"POST /series/message\n\nm":              "series/message",
		"POST /series/message" + asForm + "m":    "series/message",
		"PUT /series/message" + object:           "series/message",
	} {
		newBench(1).wantSent(t, request, inbox.Notification{Source: "series", Body: "m", Replace: key})
	}
}

func TestMessageIsStillATopic(t *testing.T) {
	for _, text := range []string{"plain", "message", "message=a&b=c", "title=a", `{"message":`} {
		newBench(1).wantSent(t, "POST /message"+asForm+text, inbox.Notification{Source: "message", Body: text})
	}
}

func TestGotifysAnswers(t *testing.T) {
	const badRequest = `^{"error":"Bad Request","errorCode":400,"errorDescription":".*`
	for _, tt := range []struct{ request, want string }{
		{"POST /message?message=m&title=t&priority=5" + onlyGotify, `^{"id":1,"appid":1,"message":"m","title":"t","priority":5,"date":"20.*"}`},
		{"POST /message" + onlyGotify + "\n\n" + `{"message":"m","extras":{"a::b":1}}`, `"appid".*"extras":{"a::b":1}`},
		{"POST /message" + onlyGotify + "\n\n" + `{"title":"t"}`, badRequest + "message must"},
		{"POST /message" + onlyGotify + "\n\n" + `{"message":"m",}`, badRequest + "column 15"},
		{"POST /message" + onlyGotify + asForm + "message=m&priority=high", badRequest + "priority must"},
		{"POST /my.app/message?message=m" + onlyGotify, badRequest + "topic invalid"},
		{"POST /a/b/message?message=m" + onlyGotify, `"errorCode":404`},
		{"POST /v1/message?message=m" + onlyGotify, `"errorCode":404`},
		{"POST /series/message?token=wrong&message=m\nAuthorization:", `"errorCode":401`},
		{"PUT /series/message?message=m" + onlyGotify, `"code":40101`},
		{"POST /message?token=wrong&message=m\nAuthorization:", `"errorCode":401`},
		{"POST /message?token=\nAuthorization:", `"code":40101`},
		{"POST /nas?token=" + testToken + onlyGotify, `"code":40101`},
		{"POST /message/id" + onlyGotify, `"code":40101`},
		{"GET /message" + onlyGotify, `"code":40101`},
		{"POST /v1/account/token" + onlyGotify, `"code":40101`},
	} {
		b := newBench(1)
		answer := b.do(tt.request).Body.String()
		if !regexp.MustCompile(tt.want).MatchString(answer) || len(b.sent) != strings.Count(tt.want, "appid") {
			t.Errorf("%q: sent %d, answered %s, want a match for %s", tt.request, len(b.sent), answer, tt.want)
		}
	}
}

func TestADeclaredEncoding(t *testing.T) {
	const disk, declared = "\xc4\xe8\xf1\xea", "\nContent-Type: text/plain; charset=windows-1251\n\n"
	for _, request := range []string{
		"POST /message\nTitle: " + disk + declared + disk,
		"POST /message\nTitle: =?koi8-r?B?5MnTyw==?=" + declared + "Диск",
		"POST /message\nTitle: Диск\nContent-Type: text/plain; charset=UTF-16LE\n\n\x14\x04\x38\x04\x41\x04\x3a\x04\n\x00",
		"POST /" + declared + `{"topic":"message","title":"` + disk + `","message":"` + disk + `"}`,
		"POST /message" + onlyGotify + declared + "title=%C4%E8%F1%EA&message=" + disk,
	} {
		b := newBench(1)
		b.wantSent(t, request, inbox.Notification{Source: "message", Title: "Диск", Body: "Диск"})
		if b.log.Len() > 0 {
			t.Errorf("%q: the log has %s, want it empty", request, &b.log)
		}
	}
}

func TestMalformedJSONIsRefusedWithItsPlace(t *testing.T) {
	for body, want := range map[string]string{
		`{"topic":"t","message":"m",}`: "line 1, column 27: a comma",
		"\n{\r\n\"é\":[1,\r\n]}":       "line 3, column 7: a comma",
		"{\"m\":\"a\nb\"}":             "line 1, column 8: a line break",
		`{"m":"C:\data"}`:              "line 1, column 10: a backslash",
		`{"m":"C:\users\ada"}`:         "line 1, column 11: this character",
		`{“m”:1}`:                      "line 1, column 2: this character",
		`{"m":"C:\Übung"}`:             "line 1, column 10: a backslash",
		`{"m":"\u1"}`:                  "line 1, column 10: this character",
		`{"m":"\\users\u00e9",}`:       "line 1, column 21: a comma",
		`{"m":"a`:                      "line 1, column 8: it ends",
		`'{topic:t}'`:                  "line 1, column 1: this character",
	} {
		for _, path := range []string{"/", "/alerts?template=grafana"} {
			w := newBench(1).do("POST " + path + "\n\n" + body)
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%q to %s: %s, want status 400 and %q", body, path, w.Body, want)
			}
		}
	}
}
