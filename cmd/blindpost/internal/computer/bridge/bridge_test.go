package bridge

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

const testToken = "tk_a?a>a?a>a?a>a?a>a" // its base64 differs between the alphabets

// bench is a handler whose notifications and log are kept.
type bench struct {
	*handler
	sent []inbox.Notification
	kept keptAlarms
	log  strings.Builder
}

func newBench(perMinute int) *bench {
	b := new(bench)
	b.handler = newHandler(testToken, perMinute, func(_ context.Context, n inbox.Notification, o daemon.Options) (daemon.Receipt, error) {
		n, receipt, err := daemon.Prepare(n, o.Warn)
		b.sent = append(b.sent, n)
		return receipt, err
	}, func(format string, args ...any) { fmt.Fprintf(&b.log, format+"\n", args...) })
	b.kept = keptAlarms{}
	b.alarms = b.kept
	return b
}

// do sends "METHOD TARGET", then a line for each header, then an empty line and the body.
func (b *bench) do(request string) *httptest.ResponseRecorder {
	head, body, _ := strings.Cut(request, "\n\n")
	lines := strings.Split(head, "\n")
	method, target, _ := strings.Cut(lines[0], " ")
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	w := httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+testToken)
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ":")
		r.Header.Set(name, strings.TrimSpace(value))
	}
	b.ServeHTTP(w, r)
	return w
}

func TestEverySpelling(t *testing.T) {
	type n = inbox.Notification
	for names, tt := range map[string]struct {
		value string
		want  n
	}{
		"X-Message Message m":           {`one\ntwo`, n{Body: "one\ntwo"}},
		"X-Title Title t":               {"Disk", n{Title: "Disk", Body: "triggered"}},
		"X-Priority Priority prio p":    {"URGENT", n{Priority: "high", Body: "triggered"}},
		"X-Tags Tags Tag ta":            {"warning,db1,", n{Body: "⚠️ triggered\n\nTags: db1"}},
		"X-Click Click":                 {"HTTPS://example.org/a;b", n{URL: "https://example.org/a;b", Body: "triggered"}},
		"X-Sequence-ID Sequence-ID SID": {"copy", n{Replace: "home/copy", Body: "triggered"}},
	} {
		tt.want.Source = "home"
		for name := range strings.FieldsSeq(names) {
			header := "\n" + name + ": " + tt.value
			query := "?" + strings.ToLower(name) + "=" + tt.value
			for _, request := range []string{
				"POST /home" + header, "PUT /home" + query, "GET /home/publish" + query, "GET /home/send" + header, "GET /home/trigger" + query,
			} {
				if b := newBench(1); b.do(request).Code != http.StatusOK || b.sent[0] != tt.want {
					t.Errorf("%q: sent %+v and logged %q, want %+v", request, b.sent, &b.log, tt.want)
				}
			}
		}
	}
	for value, want := range map[string]string{
		"1": "low", "min": "low", "2": "low", "low": "low", "3": "", "default": "", "4": "high", "high": "high", "5": "high", "max": "high", "u=1, i": "",
	} {
		if b := newBench(1); b.do("POST /home\nPriority: "+value).Code != http.StatusOK || b.sent[0].Priority != want {
			t.Errorf("priority %s: sent %+v, want the priority %q", value, b.sent, want)
		}
	}
}

func TestWhatIsSent(t *testing.T) {
	type n = inbox.Notification
	for _, tt := range []struct {
		request string
		want    n
		log     string
	}{
		{"POST /home?t=query\nTitle: header\nMessage: header\n\n\x1b[1mC:\\new\x1b[m\r\n", n{Title: "header", Body: `C:\new`}, ""},
		{"POST /home/copy\nTitle: =?UTF-8?B?8J+SviBmdWxs?=\nTags: skull\n\ntext", n{Title: "💀 💾 full", Body: "text", Replace: "home/copy"}, ""},
		{
			`POST /` + "\nX-Title: header\n\n" + `{"topic":"home","message":"a\\nb","priority":2,"tags":["a","b"],"click":"http://nas/","delay":null,"actions":[],"markdown":false}`,
			n{Title: "header", Body: `a\nb` + "\n\nTags: a, b", Priority: "low", URL: "http://nas/"}, "",
		},
		{"PUT /\n\n" + `{"topic":"home","message":21.50,"priority":"4","sequence_id":"s"}`, n{Body: "21.50", Priority: "high", Replace: "home/s"}, ""},
		{"PUT /home?filename=report.txt\n\ntext", n{Body: "text"}, ""},
		{"POST /home\n\nt\xe9xt", n{Body: "t\ufffdxt"}, "charset="},
		{"PUT /home?f=cat.png&m=text\n\n\x89PNG\x00", n{Body: "text\n\n(A file was left out.)"}, "without its file"},
		{"POST /home\nAttach: https://example.org/a\nActions: http, Open, https://example.org\n\ntext", n{Body: "text", URL: "https://example.org/a"}, "without its actions\n"},
		{"POST /home?a=https://example.org/a&f=gate.jpg", n{Body: "gate.jpg", URL: "https://example.org/a"}, ""},
		{"POST /home?a=https://example.org/a&click=http://nas/\n\ntext", n{Body: "text\n\n(An attachment was left out.)", URL: "http://nas/"}, "its attachment"},
		{"POST /home?a=ftp://example.org/a\n\ntext", n{Body: "text\n\n(An attachment was left out.)"}, "its attachment"},
		{"POST /home\nEmail: a@example.org\nCall: yes\nIcon: https://example.org/i\nCache: no\n\ntext", n{Body: "text"}, "the e-mail, the phone call, its icon, the option"},
		{"POST /home\nClick: javascript:alert(1)\n\ntext", n{Body: "text"}, "without its link"},
		{"POST /home\nClick: https://bank.example@other.example\n\ntext", n{Body: "text"}, "without its link"},
	} {
		b := newBench(1)
		tt.want.Source = "home"
		if w := b.do(tt.request); w.Code != http.StatusOK || b.sent[0] != tt.want {
			t.Errorf("%q: sent %+v, answered %s, want status 200 and %+v", tt.request, b.sent, w.Body, tt.want)
		}
		if log := b.log.String(); !strings.Contains(log, tt.log) || (log == "") != (tt.log == "") || strings.Contains(log, "example") || strings.Contains(log, "home") {
			t.Errorf("%q: the log has %q, want %q and nothing from the request", tt.request, log, tt.log)
		}
	}

	b := newBench(2)
	answer := b.do("POST /home?t=Disk&p=high&ta=a&click=http://nas\n\nfull").Body.String()
	if !regexp.MustCompile(`^{"id":"\w{12}","time":\d+,"event":"message","topic":"home","title":"Disk","message":"full","priority":4,"tags":\["a"\],"click":"http://nas"}\n$`).MatchString(answer) {
		t.Errorf("the answer is %s, want the message echoed in ntfy's format", answer)
	}
	b.do("POST /home\n\nfirst" + strings.Repeat(".", 200_000) + "last")
	if got := b.sent[1].Body; !strings.HasPrefix(got, "first") || !strings.HasSuffix(got, "last") || !strings.Contains(got, readable.CutMark) {
		t.Errorf("a long text has become %d bytes, want both ends with a cut mark between them", len(got))
	}
}

func TestWhatIsRefused(t *testing.T) {
	for _, tt := range []struct {
		request string
		code    int
		text    string
	}{
		{"POST /home\nIn: 30m\n\ntext", codeDelay, "delays"},
		{"POST /\n\n" + `{"topic":"home","delay":"9am"}`, codeDelay, "delays"},
		{"PUT /home\n\n\x89PNG\x00", codeAttachment, "files"},
		{"POST /home?a=ftp://example.org/a", codeAttachment, "attachments"},
		{"POST /home\nActions: view, Open, https://example.org", 40000, "actions"},
		{"POST /home?template=yes\n\n{}", 40000, "templates"},
		{"POST /home?template=grafana\n\n{}", codeJSON, "webhook"},
		{"POST /home?up=1\n\ntext", 40000, "UnifiedPush"},
		{"GET /home/json", 40000, "subscribing"},
		{"GET /home,work/ws", 40000, "subscribing"},
		{"DELETE /home/copy", 40000, "deleting"},
		{"PUT /home/copy/clear", 40000, "clearing"},
		{"GET /home/send?m=100%", 40000, "percent"},
		{"POST /home?p=6", codePriority, "1 to 5"},
		{"POST /a.b", codeTopic, "topic"},
		{"POST /" + strings.Repeat("a", 65), codeTopic, "topic"},
		{"POST /\n\n{}", codeTopic, "topic"},
		{"POST /home?sid=a+b", codeSequenceID, "sequence"},
		{"POST /\n\ntext", codeJSON, "JSON"},
		{"POST /\n\n" + `{"topic":"home"}{"topic":"work"}`, codeJSON, "JSON"},
		{"POST /\n\n" + strings.Repeat("x", maxJSONBytes+1), codeTooLarge, "8 MiB"},
		{"GET /home", codeNotFound, "/TOPIC/publish"},
		{"HEAD /home/publish", codeNotFound, "not found"},
		{"POST /v1/account", codeNotFound, "not found"},
	} {
		b := newBench(1)
		w := b.do(tt.request)
		var got refusal
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.Code != tt.code || got.HTTP != w.Code || !strings.Contains(got.Text, tt.text) || len(b.sent) > 0 {
			t.Errorf("%.80q: %d %s, sent %d, want the code %v, %q and nothing sent", tt.request, w.Code, w.Body, len(b.sent), tt.code, tt.text)
		}
	}
}

func TestEveryRequestNeedsTheToken(t *testing.T) {
	basic := func(pair string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(pair)) }
	for token, want := range map[string]int{testToken: 200, "": 401, testToken[:len(testToken)-1]: 401, testToken + "a": 401} {
		b := newBench(100)
		for _, request := range []string{
			"POST /home\nAuthorization: bearer " + token,
			"POST /home\nAuthorization: " + basic("anybody:"+token),
			"POST /home\nAuthorization: " + basic(token+":"),
			"GET /home/send?auth=" + token + "\nAuthorization:",
			"GET /home/send?auth=" + base64.RawURLEncoding.EncodeToString([]byte("Bearer "+token)) + "\nAuthorization:",
			"GET /home/send?auth=" + base64.StdEncoding.EncodeToString([]byte("Bearer "+token)) + "\nAuthorization:",
			"GET /home/send?auth=" + base64.RawStdEncoding.EncodeToString([]byte(basic(":"+token))) + "\nAuthorization:",
			"GET /v1/health\nAuthorization: Bearer " + token,
		} {
			if w := b.do(request); w.Code != want {
				t.Errorf("%q: %d %s, want status %d", request, w.Code, w.Body, want)
			}
		}
		if want != http.StatusOK && (len(b.sent) > 0 || strings.Contains(b.log.String(), "tk_")) {
			t.Errorf("a refused request sent %v and logged %s, want nothing sent and no token logged", b.sent, &b.log)
		}
	}
}

func TestTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(6)
		b.do("POST /home\nAuthorization: Bearer other") // neither counts
		b.do("POST /a.b")
		for range 6 {
			b.do("POST /home")
		}
		if w := b.do("POST /home"); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") != "10" || len(b.sent) != 6 {
			t.Fatalf("POST = %d %v after %d messages, want 429 with Retry-After 10 after 6", w.Code, w.Header(), len(b.sent))
		}
		time.Sleep(10 * time.Second)
		if w := b.do("POST /home"); w.Code != http.StatusOK {
			t.Errorf("after Retry-After: %s, want status 200", w.Body)
		}
	})
}

func TestNoSuccessWithoutTheRelay(t *testing.T) {
	for _, tt := range []struct {
		after  time.Duration
		err    error
		status int
		text   string
	}{
		{0, ipc.ErrNotPaired, 503, "blindpost pair"},
		{connectTime, errors.New("the relay cannot be reached"), 503, "cannot be reached"},
		{sendTime, errors.New("not sent in time"), 429, "limit reached"},
		{sendTime, fmt.Errorf("no confirmation; %w", ipc.ErrUnknown), 504, "may still arrive"},
		{sendTime, inbox.MarkUnknown(daemon.ErrUnresponsive), 503, "does not answer"}, // it hangs after it has taken the call
		{sendTime, &ipc.Failure{Text: "it has ended", Again: true, Unknown: true}, 503, "has ended"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(1)
			b.send = func(_ context.Context, _ inbox.Notification, o daemon.Options) (daemon.Receipt, error) {
				o.Warn(ipc.Warning{Problem: inbox.Delayed})
				time.Sleep(tt.after)
				return daemon.Receipt{}, tt.err
			}
			w := b.do("POST /home")
			if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.text) || (w.Header().Get("Retry-After") == "") != (tt.status == 504) {
				t.Errorf("with the error %v, POST = %d %v %s, want %d and %q, with Retry-After unless it is 504", tt.err, w.Code, w.Header(), w.Body, tt.status, tt.text)
			}
		})
	}
}

func TestTheTokenFile(t *testing.T) {
	dir := t.TempDir()
	token := func(args ...string) (status int, output string) {
		var out strings.Builder
		status = Run(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, append(args, "--print-token", "--state", filepath.Join(dir, "new", "ask.json")))
		return status, out.String()
	}
	_, first := token()
	if _, again := token(); !regexp.MustCompile(`^tk_[a-z0-9]{29}\n$`).MatchString(first) || again != first {
		t.Errorf("the token is %q, and then %q, want the same valid token twice", first, again)
	}
	if info, err := os.Stat(filepath.Join(dir, "new", "bridge.token")); err != nil || (info.Mode().Perm()&0o077 != 0 && os.PathSeparator == '/') {
		t.Errorf("the file is %v: %v, want a token file that only its owner can access", info, err)
	}
	own := filepath.Join(dir, "own")
	if status, out := token("--token-file", own); status != 1 || !strings.Contains(out, own) {
		t.Errorf("a missing file: %d %s, want status 1 and the file's name", status, out)
	}
	for content, want := range map[string]string{"\ufeff\"0123456789abcdef\"\r\n": "0123456789abcdef\n", "": "at least 16", "short": "at least 16", "0123456789abcdef\nsecond": "one token"} {
		if err := os.WriteFile(own, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if status, out := token("--token-file", own); (status == 0) != (out == want) || !strings.Contains(out, want) {
			t.Errorf("a token file with %q gives status %d and %q, want %q", content, status, out, want)
		}
	}
}
