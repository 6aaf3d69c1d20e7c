package bridge

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

func wantSent(t *testing.T, cases map[string]inbox.Notification) {
	t.Helper()
	for request, want := range cases {
		b := newBench(1)
		want.Source = "home"
		if w := b.do(request); w.Code != http.StatusOK || b.sent[0] != want {
			t.Errorf("%.200q: sent %.300q, answered %.200s, want status 200 and %.300q", request, fmt.Sprint(b.sent), w.Body, fmt.Sprint(want))
		}
	}
}

// A request's title and message must reach the phone even if it also has a part that the bridge cannot forward, such as
// a file or an action button.
func TestAnExtraPartNeverCostsTheWords(t *testing.T) {
	picture := "\xff\xd8\xff\xe0\x00" + strings.Repeat("\x00\x01", 1<<20)
	log := "first\n" + strings.Repeat("a line of the log\n", 180_000) + "last"
	const link = "https://example.org/gate?a=1"
	wantSent(t, map[string]inbox.Notification{
		"PUT /home\nMessage: Motion at the gate\n\n" + picture:                                  {Body: "Motion at the gate\n\n(A picture was left out.)"},
		"PUT /home\nTitle: Gate\nFilename: gate.jpg\n\n" + picture:                              {Title: "Gate", Body: "(A picture was left out.)"},
		"PUT /home\nMessage: Backup failed\nFilename: job.log\n\n" + log:                        {Body: "Backup failed\n\n(A file was left out.)"},
		"POST /home\nTitle: Gate\nActions: view, Look, " + link:                                 {Title: "Gate", Body: "Look", URL: link},
		"POST /home\nTitle: Gate\nActions: http, Open, " + link:                                 {Title: "Gate", Body: "triggered"},
		"POST /home?m=x\nActions: http, It's, http://a/; view, \"A; B\", " + link + ", clear=1": {Body: "x", URL: link},
		"POST /home?m=x\nActions: action='view', label='A, B', url='" + link + "'":              {Body: "x", URL: link},
		"POST /home?m=x&click=http://nas/\nActions: view, Look, " + link:                        {Body: "x", URL: "http://nas/"},
		"POST /\n\n" + `{"topic":"home","message":"*x*","markdown":true,"actions":[{"action":"broadcast"},{"action":"view","url":"` + link + `"}]}`: {
			Body: "*x*", URL: link, Format: inbox.FormatMarkdown,
		},
		"POST /home\nContent-Type: text/markdown\n\n# x": {Body: "# x", Format: inbox.FormatMarkdown},
	})
	for _, request := range []string{"POST /home\n\n" + log, fmt.Sprintf("POST /\n\n{\"topic\":\"home\",\"message\":%q}", log)} {
		b := newBench(1)
		if w := b.do(request); w.Code != http.StatusOK {
			t.Fatalf("posting a log of 3 MB gave status %d, want 200", w.Code)
		}
		if got := b.sent[0].Body; !strings.HasPrefix(got, "first\n") || !strings.HasSuffix(got, "\nlast") || !strings.Contains(got, readable.CutMark) {
			t.Errorf("a log of 3 MB has become %d bytes, want both ends with a cut mark between them", len(got))
		}
	}
}

func TestAlerts(t *testing.T) {
	const (
		disk = `{"status":"%s","labels":{"alertname":"DiskFull","instance":"nas:9100","severity":"critical"},` +
			`"annotations":{"summary":"The disk is full","description":"2 GB are left"},"generatorURL":"http://prometheus/graph"}`
		bare = `{"status":"firing","labels":{"alertname":"Down","job":"web"},"annotations":{}}`
		text = "The disk is full\n2 GB are left\nOn nas:9100"
		link = "http://prometheus/graph"
	)
	post := func(query, status, alerts string) string {
		return "POST /home?" + query + "\n\n" + `{"version":"4","status":"` + status + `","title":"[FIRING:1]","alerts":[` + alerts + `]}`
	}
	firing, over := fmt.Sprintf(disk, "firing"), fmt.Sprintf(disk, "resolved")
	wantSent(t, map[string]inbox.Notification{
		post("template=alertmanager", "firing", firing):        {Title: "Firing: DiskFull", Body: text, Priority: "high", URL: link},
		post("tpl=grafana", "resolved", over):                  {Title: "Resolved: DiskFull", Body: text, URL: link},
		post("template=grafana&t=Own&p=low", "firing", firing): {Title: "Own", Body: text, Priority: "low", URL: link},
		post("template=alertmanager", "firing", over+","+bare): {Title: "Firing: Down", Body: "Resolved: " + text + "\n\nalertname: Down\njob: web", URL: link},

		post("tpl=alertmanager", "firing", firing+","+over+","+firing): {
			Title: "Firing: DiskFull (2 alerts)", Body: text + "\n\nResolved: " + text + "\n\n" + text, Priority: "high", URL: link,
		},
		post("tpl=alertmanager", "resolved", over+","+over): {Title: "Resolved: DiskFull (2 alerts)", Body: text + "\n\n" + text, URL: link},

		"POST /home?template=grafana\n\n" + `{"title":"[Alerting] CPU","message":"It is hot","ruleUrl":"http://grafana/d"}`: {
			Title: "[Alerting] CPU", Body: "It is hot", URL: "http://grafana/d",
		},
	})
}

func TestARequestCountsAfterItsSenderHasHungUp(t *testing.T) {
	b := newBench(1)
	var stopped error
	b.send = func(ctx context.Context, n inbox.Notification, _ daemon.Options) (daemon.Receipt, error) {
		b.sent = append(b.sent, n)
		stopped = ctx.Err()
		return daemon.Receipt{}, nil
	}
	gone, hangUp := context.WithCancel(t.Context())
	hangUp()
	b.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(gone, "POST", "/home?auth="+testToken, strings.NewReader("leak")))
	if len(b.sent) != 1 || stopped != nil {
		t.Errorf("sent %+v: %v, want one notification whose context was not cancelled", b.sent, stopped)
	}
}

func TestReadyAndAccount(t *testing.T) {
	b := newBench(1)
	b.ready = func(context.Context) error { return errors.New("no phone is paired") }
	for request, want := range map[string]string{
		"GET /v1/health":         `200 {"healthy":true}`,
		"GET /v1/ready":          `503 {"code":50300,"http":503,"error":"no phone is paired"}`,
		"POST /v1/account/token": `200 {"token":"tk_a?a\u003ea?a\u003ea?a\u003ea?a\u003ea"}`,
		"GET /v1/account":        `"username":"blindpost"`,
		"GET /v1/account\nAuthorization: Bearer another": "401",
	} {
		if w := b.do(request); !strings.Contains(fmt.Sprint(w.Code, " ", w.Body), want) {
			t.Errorf("%q: %d %s, want %q", request, w.Code, w.Body, want)
		}
	}
}
