package main

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"
	"github.com/aws/smithy-go"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/lambda/wiring"
)

func TestDemo(t *testing.T) {
	out := wantDemo(t)
	if !strings.Contains(out, "A table in memory") {
		t.Errorf("the demo printed\n%swant a table in memory", out)
	}
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	excerpt := regexp.MustCompile("(?s)make demo-lambda.*?```text\n(.*?)```").FindSubmatch(readme)
	if excerpt == nil {
		t.Fatal("README.md has no excerpt of the trace")
	}
	// Invocations run concurrently, so the order of their rows is not compared.
	for row := range strings.Lines(unwrap(string(excerpt[1]))) {
		if !strings.Contains(unwrap(out), row) {
			t.Errorf("the demo printed\n%swant the row %q of README.md", out, row)
		}
	}
}

// unwrap joins the lines of each row's last column.
func unwrap(trace string) string {
	return regexp.MustCompile(`\n.{26} {14}`).ReplaceAllString(trace, " ")
}

// wantDemo runs the demo, checks its trace, and returns what it has printed.
func wantDemo(t *testing.T, environ ...string) string {
	t.Helper()
	var stdout, stderr transcript.Log
	err := run(t.Context(), options{demo: true, environ: environ, stdout: &stdout, stderr: &stderr})
	out := stdout.String()
	if err != nil {
		t.Fatalf("run() = %v, want nil; it printed\n%s%s", err, out, stderr.String())
	}
	if found := regexp.MustCompile(`.{81}|job skald\.timeout`).FindString(out); found != "" {
		t.Errorf("the demo printed %q, want at most 80 columns and no idle timer", found)
	}
	unwrapped := unwrap(out)
	for _, want := range []string{
		`\$connect +connect +wrote connection`,
		`\$default auth.* message +wrote .*namespace.*sent auth_ok`,
		`\$default message.* message +wrote .*message.*queued job push`,
		`job push.* message .*pushed by SNS`,
		`deleted message`,
		`\$default authorize.*deleted .*member.*closed connection`,
	} {
		if !regexp.MustCompile(want).MatchString(unwrapped) {
			t.Errorf("the demo printed no match for %s:\n%s", want, out)
		}
	}
	// Keys, ids and ciphertext would show as long words.
	unwanted := regexp.MustCompile(demoDevice + "|" + demoText + "|" + inprocess.UnknownKind + `|[A-Za-z0-9+/=]{20}`)
	if found := unwanted.FindString(out); found != "" {
		t.Errorf("the demo printed %q, want only names of known types", found)
	}
	return out + stderr.String()
}

func TestCloseIsShownIfThePeerHasHungUp(t *testing.T) {
	for _, c := range []struct {
		input any
		err   error
		want  string
	}{
		{&api.DeleteConnectionInput{}, &smithy.GenericAPIError{Code: "GoneException"}, "closed connection (already gone)"},
		{&api.DeleteConnectionInput{}, &types.LimitExceededException{}, ""},
		{&api.PostToConnectionInput{}, &types.GoneException{}, ""},
	} {
		trace := newTrace(nil, nil)
		err := trace.onCall(t.Context(), inprocess.Call{Input: c.input}, func() error { return c.err })
		got := strings.Join(trace.take(nil).describe(), "; ")
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%T with %v shows %q and returns %v, want %q and that error", c.input, c.err, got, err, c.want)
		}
	}
}

func TestIdleSchedulePrintsNothing(t *testing.T) {
	var out transcript.Log
	s, err := newServer(t.Context(), options{environ: []string{"BLINDPOST_TRY_LISTEN=" + anyPort}, stdout: &out, stderr: &out})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	for range 3 {
		s.ahead.Add(int64(time.Minute))
		if err := s.stack.Tick(); err != nil || out.String() != "" {
			t.Fatalf("Tick() = %v and printed %q, want nil and nothing", err, out.String())
		}
	}
}

func TestRowOf(t *testing.T) {
	timer := events.SQSMessage{MessageId: "timer", Body: `{"kind":"skald.timeout","at":1}`}
	push := events.SQSMessage{MessageId: "push", Body: `{"kind":"push"}`}
	const leftTimer = `{"batchItemFailures":[{"itemIdentifier":"timer"}]}`
	for _, c := range []struct {
		batch     []events.SQSMessage
		done      effects
		out, want string
	}{
		{[]events.SQSMessage{timer}, nil, leftTimer, ""},
		{[]events.SQSMessage{timer}, nil, `{}`, ""},
		{[]events.SQSMessage{timer}, nil, ``, "job skald.timeout           message     failed\n"},
		{[]events.SQSMessage{timer, push}, nil, leftTimer, "job push                    message     changed nothing\n"},
		{[]events.SQSMessage{push}, nil, `{"batchItemFailures":[{"itemIdentifier":"push"}]}`, "job push                    message     left 1 in the queue for later\n"},
		{[]events.SQSMessage{push, timer}, effects{"closed": {"connection"}}, `{}`, "job push,                   message     closed connection\njob skald.timeout\n"},
	} {
		i := &inprocess.Invocation{Function: wiring.Message, Trigger: inprocess.Queue, Batch: c.batch}
		if got := rowOf(i, c.done, []byte(c.out), nil); got != c.want {
			t.Errorf("rowOf(%s, %v, %s) = %q, want %q", describeTrigger(i.Trigger, c.batch), c.done, c.out, got, c.want)
		}
	}
}

func TestEachTypeOfFrameFitsItsColumn(t *testing.T) {
	fields := new(skaldpb.RelayFrame).ProtoReflect().Descriptor().Fields()
	for n := range fields.Len() {
		trigger := "$default " + string(fields.Get(n).Name())
		if row := formatRow(trigger, "message", "sent results"); strings.Count(row, "\n") != 1 {
			t.Errorf("formatRow(%q) = %q, want one line", trigger, row)
		}
	}
}

func TestWaysToTheApp(t *testing.T) {
	s, err := newServer(t.Context(), options{environ: []string{"BLINDPOST_TRY_LISTEN=" + anyPort}, stdout: io.Discard, stderr: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	for url, want := range map[string]string{
		s.endpoint.origin + "/":          `href="/app/"`,
		s.endpoint.origin + "/prod/app/": `href="/app/"`,
		s.appURL():                       "<title>",
		"http://localhost:1/app/":        "use the same port",
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, url, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("GET %s = %d %.200q, want %q", url, w.Code, w.Body.String(), want)
		}
	}
}
