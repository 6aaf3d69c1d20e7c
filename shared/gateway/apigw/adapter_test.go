package apigw_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"

	"blindpost/shared/gateway"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/queue"
)

// handler is a mock that records its events and returns preset results.
type handler struct {
	gateway.Handler
	result  gateway.ConnectResult
	err     error
	connect gateway.ConnectEvent
	frames  []gateway.FrameEvent
	ends    []gateway.DisconnectEvent
}

func (h *handler) Connect(_ context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	h.connect = e
	return h.result, h.err
}

func (h *handler) Frame(_ context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	h.frames = append(h.frames, e)
	return gateway.FrameResult{}, h.err
}

func (h *handler) Disconnect(_ context.Context, e gateway.DisconnectEvent) error {
	h.ends = append(h.ends, e)
	return h.err
}

// jobs is a queue that records jobs without running them.
type jobs struct {
	taken []queue.Job
	err   error
}

func (q *jobs) Send(_ context.Context, j queue.Job) error {
	if q.err == nil {
		q.taken = append(q.taken, j)
	}
	return q.err
}

func connectEvent() events.APIGatewayWebsocketProxyRequest {
	var e events.APIGatewayWebsocketProxyRequest
	e.RequestContext.RouteKey = "$connect"
	e.RequestContext.EventType = "CONNECT"
	e.RequestContext.ConnectionID = connID
	e.RequestContext.Stage = "prod"
	e.RequestContext.DomainName = "abc123.execute-api.eu-central-1.amazonaws.com"
	e.RequestContext.ConnectedAt = 1705751697419
	e.RequestContext.RequestTimeEpoch = 1705751697420
	e.RequestContext.Identity.SourceIP = "198.51.100.7"
	return e
}

// Connect extracts the path, query, headers and client address from an event. It trusts
// X-Forwarded-For only if the request carries the secret of CloudFront ("the edge").
func TestConnectEvent(t *testing.T) {
	const secret = "s3cret of the edge"
	type want struct {
		ip, path string
		query    string
		header   http.Header
	}
	plain := want{ip: "198.51.100.7", path: "/v1/ws", header: http.Header{}}
	for _, tt := range []struct {
		name   string
		change func(*events.APIGatewayWebsocketProxyRequest)
		want   func(*want)
	}{
		{"bare", func(*events.APIGatewayWebsocketProxyRequest) {}, func(*want) {}},
		{"lower case headers", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"authorization": {"Bearer x"}, "x-Two": {"1", "2"}}
			e.Headers = map[string]string{"AUTHORIZATION": "Bearer x", "Only-Single": "y"}
		}, func(w *want) {
			w.header = http.Header{"Authorization": {"Bearer x"}, "X-Two": {"1", "2"}, "Only-Single": {"y"}}
		}},
		{"query", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueQueryStringParameters = map[string][]string{"q": {"1", "2"}}
			e.QueryStringParameters = map[string]string{"q": "2", "r": ""}
		}, func(w *want) { w.query = "q=1&q=2&r=" }},
		{"path", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.QueryStringParameters = map[string]string{"p": "/v2/other", "q": "1"}
		}, func(w *want) {
			w.path = "/v2/other"
			w.query = "q=1"
		}},
		{"the last path is the edge's", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueQueryStringParameters = map[string][]string{"p": {"/mine", "/v1/ws"}}
		}, func(*want) {}},
		{"forwarded by anyone", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Forwarded-For": {"203.0.113.9"}}
		}, func(w *want) { w.header = http.Header{"X-Forwarded-For": {"203.0.113.9"}} }},
		{"forwarded by someone who guesses", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"x-origin-secret": {"guess"}}
			e.Headers = map[string]string{"X-Forwarded-For": "203.0.113.9"}
		}, func(w *want) { w.header = http.Header{"X-Forwarded-For": {"203.0.113.9"}} }},
		{"forwarded by the edge, and one who sends the header twice", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {"x", secret}, "X-Forwarded-For": {"203.0.113.9"}}
		}, func(w *want) { w.header = http.Header{"X-Forwarded-For": {"203.0.113.9"}} }},
		{"forwarded by the edge", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {secret}, "X-Forwarded-For": {"10.0.0.1, 203.0.113.9, 198.51.100.7"}}
		}, func(w *want) {
			w.ip = "203.0.113.9"
			w.header = http.Header{"X-Forwarded-For": {"10.0.0.1, 203.0.113.9, 198.51.100.7"}}
		}},
		{"through CloudFront and a load balancer to our own front", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {secret}, "X-Forwarded-For": {"10.0.0.1, 203.0.113.9, 198.51.100.7, 198.51.100.7"}}
		}, func(w *want) {
			w.ip = "203.0.113.9"
			w.header = http.Header{"X-Forwarded-For": {"10.0.0.1, 203.0.113.9, 198.51.100.7, 198.51.100.7"}}
		}},
		{"forwarded by the edge, whose own address is not in the list", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {secret}, "X-Forwarded-For": {"10.0.0.1", "2001:db8::1"}}
		}, func(w *want) {
			w.ip = "2001:db8::1"
			w.header = http.Header{"X-Forwarded-For": {"10.0.0.1", "2001:db8::1"}}
		}},
		{"forwarded by the edge, unreadable", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {secret}, "X-Forwarded-For": {"10.0.0.1, unknown"}}
		}, func(w *want) { w.header = http.Header{"X-Forwarded-For": {"10.0.0.1, unknown"}} }},
		{"by the edge, not forwarded", func(e *events.APIGatewayWebsocketProxyRequest) {
			e.MultiValueHeaders = map[string][]string{"X-Origin-Secret": {secret}}
		}, func(*want) {}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := &handler{}
			var log bytes.Buffer
			a := apigw.New(apigw.Options{
				Handler: h, OriginHeader: "x-origin-secret", Log: slog.New(slog.NewTextHandler(&log, nil)),
				Origin: func(_ context.Context, v string) (bool, error) {
					if v == "guess" {
						return false, errors.New("cannot be found out")
					}
					return v == secret, nil
				},
			})
			e := connectEvent()
			w := plain
			tt.change(&e)
			tt.want(&w)
			res, err := a.Connect(t.Context(), e)
			if err != nil || res.StatusCode != 200 {
				t.Fatalf("Connect: got %v, %v; want status 200", res, err)
			}
			got := h.connect
			if got.Conn != someConn || !got.At.Equal(time.UnixMilli(1705751697419)) {
				t.Errorf("Connect event: got %s at %v; want %s at the event's ConnectedAt", got.Conn, got.At, someConn)
			}
			if got.RemoteIP.String() != w.ip || got.Path != w.path || got.Query.Encode() != w.query {
				t.Errorf("got %v, %s?%s, want %+v", got.RemoteIP, got.Path, got.Query.Encode(), w)
			}
			if !reflect.DeepEqual(got.Header, w.header) {
				t.Errorf("header is %v, want %v", got.Header, w.header)
			}
			if strings.Contains(log.String(), "guess") || strings.Contains(log.String(), secret) {
				t.Errorf("logged: %s; want no secret in the log", log.String())
			}
		})
	}
}

func TestConnectAnswers(t *testing.T) {
	failure := errors.New("failed on purpose")
	for _, tt := range []struct {
		name   string
		result gateway.ConnectResult
		err    error
		queue  error
		offer  string
		want   events.APIGatewayProxyResponse
		fails  bool
	}{
		{name: "accepted", want: events.APIGatewayProxyResponse{StatusCode: 200}},
		{name: "accepted with 101", result: gateway.ConnectResult{Status: 101}, want: events.APIGatewayProxyResponse{StatusCode: 200}},
		{name: "accepted with a protocol", offer: " , one,two",
			want: events.APIGatewayProxyResponse{StatusCode: 200, Headers: map[string]string{"Sec-WebSocket-Protocol": "one"}}},
		{name: "refused", offer: "one",
			result: gateway.ConnectResult{Status: 429, Header: http.Header{"Retry-After": {"17"}, "None": {}}, Body: []byte("too fast")},
			want:   events.APIGatewayProxyResponse{StatusCode: 429, Headers: map[string]string{"Retry-After": "17"}, Body: "too fast"}},
		{name: "failed", err: failure, fails: true},
		{name: "first messages", result: gateway.ConnectResult{First: []gateway.Message{{Data: []byte("hi")}}},
			want: events.APIGatewayProxyResponse{StatusCode: 200}},
		{name: "first messages that cannot be sent", result: gateway.ConnectResult{First: []gateway.Message{{Data: []byte("hi")}}},
			queue: failure, fails: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			q := &jobs{err: tt.queue}
			a := apigw.New(apigw.Options{Handler: &handler{result: tt.result, err: tt.err}, Queue: q})
			e := connectEvent()
			if tt.offer != "" {
				e.Headers = map[string]string{"sec-websocket-protocol": tt.offer}
			}
			got, err := a.Connect(t.Context(), e)
			if (err != nil) != tt.fails || !reflect.DeepEqual(got, tt.want) {
				t.Errorf("Connect: got %+v, %v; want %+v, an error: %t", got, err, tt.want, tt.fails)
			}
			if tt.fails && !errors.Is(err, failure) {
				t.Errorf("Connect: error is %v; want %v", err, failure)
			}
			if (len(q.taken) == 1) != (len(tt.result.First) > 0 && !tt.fails) {
				t.Errorf("jobs: %v; want one only if there are first messages", q.taken)
			}
			for _, j := range q.taken {
				if j.Kind != apigw.JobFirst || j.Group != string(someConn) || !j.At.IsZero() {
					t.Errorf("job is %+v; want an immediate JobFirst in the connection's group", j)
				}
			}
		})
	}
}

func TestBadConnectEvents(t *testing.T) {
	for name, change := range map[string]func(*events.APIGatewayWebsocketProxyRequest){
		"no id":          func(e *events.APIGatewayWebsocketProxyRequest) { e.RequestContext.ConnectionID = "" },
		"id with at":     func(e *events.APIGatewayWebsocketProxyRequest) { e.RequestContext.ConnectionID = "a@b" },
		"no domain":      func(e *events.APIGatewayWebsocketProxyRequest) { e.RequestContext.DomainName = "" },
		"no stage":       func(e *events.APIGatewayWebsocketProxyRequest) { e.RequestContext.Stage = "" },
		"domain of path": func(e *events.APIGatewayWebsocketProxyRequest) { e.RequestContext.DomainName = "a/b" },
	} {
		h := &handler{}
		e := connectEvent()
		change(&e)
		if res, err := apigw.New(apigw.Options{Handler: h}).Connect(t.Context(), e); err == nil || h.connect.Conn != "" {
			t.Errorf("Connect: %s: got %v, %v; want an error and no event", name, res, h.connect)
		}
	}
}

func TestCallbackSetting(t *testing.T) {
	h := &handler{}
	a := apigw.New(apigw.Options{Handler: h, Callback: "http://127.0.0.1:3002"})
	e := connectEvent()
	e.RequestContext.DomainName = "ws.example.org"
	e.RequestContext.Stage = ""
	if _, err := a.Connect(t.Context(), e); err != nil || h.connect.Conn != connID+"@http://127.0.0.1:3002" {
		t.Errorf("Connect: got %s, %v; want a Conn with the configured callback", h.connect.Conn, err)
	}
}

// messageEvent is a $default event with all that it has.
func messageEvent(body string) events.APIGatewayWebsocketProxyRequest {
	e := connectEvent()
	e.RequestContext.RouteKey = "$default"
	e.RequestContext.EventType = "MESSAGE"
	e.RequestContext.MessageID = "R1knPc2ntjMCFIA="
	e.RequestContext.RequestID = "R1knPH17NjMFftw="
	e.Body = body
	return e
}

// Text that is strict base64 reaches the handler as a binary frame, and other text unchanged. A frame
// over MaxFrame is reported without its data, and closes the connection.
func TestFrames(t *testing.T) {
	long := strings.Repeat("AAAA", 8) // 24 bytes
	for _, tt := range []struct {
		name, body string
		binary     bool
		want       gateway.FrameEvent
		bad        bool
	}{
		{name: "base64", body: "AAH/", want: gateway.FrameEvent{Data: []byte{0, 1, 0xff}}},
		{name: "base64 with padding", body: "AA==", want: gateway.FrameEvent{Data: []byte{0}}},
		{name: "base64 by API Gateway", body: "AA==", binary: true, want: gateway.FrameEvent{Data: []byte{0}}},
		{name: "no base64 by API Gateway", body: "A", binary: true, bad: true},
		{name: "without its padding", body: "AA", want: gateway.FrameEvent{Data: []byte("AA"), Text: true}},
		{name: "with bits to spare", body: "AB==", want: gateway.FrameEvent{Data: []byte("AB=="), Text: true}},
		{name: "other alphabet", body: "AAH_", want: gateway.FrameEvent{Data: []byte("AAH_"), Text: true}},
		{name: "lines", body: "AAAA\nAAAA", want: gateway.FrameEvent{Data: []byte("AAAA\nAAAA"), Text: true}},
		{name: "text", body: `{"a":"'ä"}`, want: gateway.FrameEvent{Data: []byte(`{"a":"'ä"}`), Text: true}},
		{name: "nothing", body: "", want: gateway.FrameEvent{Data: []byte{}}},
		{name: "as large as allowed", body: long[:28], want: gateway.FrameEvent{Data: make([]byte, 21)}},
		{name: "too large", body: long, want: gateway.FrameEvent{Oversize: true, Size: 24}},
		{name: "too large text", body: strings.Repeat("-", 22), want: gateway.FrameEvent{Oversize: true, Size: 22, Text: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := &handler{}
			s := &script{}
			a := apigw.New(apigw.Options{Handler: h, Front: frontOver(s, nil), MaxFrame: 21})
			e := messageEvent(tt.body)
			e.IsBase64Encoded = tt.binary
			r, err := apigw.RecordOf(e)
			if err != nil {
				t.Fatal(err)
			}
			err = a.Handle(t.Context(), r, "")
			if tt.bad {
				if err == nil || len(h.frames) != 0 {
					t.Errorf("Handle: got %v, %v; want no frame and an error", h.frames, err)
				}
				return
			}
			if err != nil || len(h.frames) != 1 {
				t.Fatalf("Handle: got %v, %v; want one frame", h.frames, err)
			}
			want := tt.want
			want.Conn = someConn
			want.ID = "R1knPc2ntjMCFIA="
			want.At = time.UnixMilli(1705751697420)
			if !reflect.DeepEqual(h.frames[0], want) {
				t.Errorf("got %+v\nwant %+v", h.frames[0], want)
			}
			if closed := len(s.ids) == 1; closed != want.Oversize {
				t.Errorf("closed: %v; want %t", closed, want.Oversize)
			}
		})
	}
}

func TestFrameIDs(t *testing.T) {
	h := &handler{}
	a := apigw.New(apigw.Options{Handler: h})
	e := messageEvent("AAAA")
	e.RequestContext.MessageID = nil // its type is loose
	r, err := apigw.RecordOf(e)
	if err != nil || a.Handle(t.Context(), r, "queue's") != nil {
		t.Fatal(err)
	}
	r.MessageID = ""
	if err := a.Handle(t.Context(), r, "queue's"); err != nil {
		t.Fatal(err)
	}
	if h.frames[0].ID != "R1knPH17NjMFftw=" || h.frames[1].ID != "queue's" {
		t.Errorf("ids are %q and %q; want the request's id and the queue's", h.frames[0].ID, h.frames[1].ID)
	}
}

func TestFailedFrame(t *testing.T) {
	failure := errors.New("failed on purpose")
	h := &handler{err: failure}
	s := &script{answers: []error{nil, answer(410, &types.GoneException{})}}
	a := apigw.New(apigw.Options{Handler: h, Front: frontOver(s, nil)})
	r, err := apigw.RecordOf(messageEvent("AAAA"))
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Handle(t.Context(), r, ""); !errors.Is(err, failure) {
		t.Errorf("Handle: error is %v; want %v", err, failure)
	}
	if len(s.ids) != 0 {
		t.Error("the first failure closed the connection")
	}
	for range 2 { // open, then gone
		if err := a.GiveUp(t.Context(), r, r.ConnectionID); err != nil {
			t.Error(err)
		}
	}
	if len(s.ids) != 2 {
		t.Errorf("GiveUp twice: %d closes; want 2", len(s.ids))
	}
}

// For an unreadable record, GiveUp closes the connection that the message group names, at the API's
// address. It must not do that for a connection of our own front, which has another address.
func TestGiveUpByGroup(t *testing.T) {
	for name, tt := range map[string]struct {
		record   *record.Record
		callback string
		ends     bool
	}{
		"no record":            {nil, "https://d.example/prod", true},
		"no connection in it":  {&record.Record{Event: "MESSAGE"}, "https://d.example/prod", true},
		"no address":           {nil, "", false},
		"a front of our own":   {&record.Record{Event: "MESSAGE", ConnectionID: "c", Callback: "https://f.example"}, "https://d.example/prod", false},
		"the end is not given": {&record.Record{Event: "DISCONNECT"}, "https://d.example/prod", false},
	} {
		s := &script{}
		a := apigw.New(apigw.Options{Handler: &handler{}, Front: frontOver(s, nil), Callback: tt.callback})
		err := a.GiveUp(t.Context(), tt.record, "Cgroup=")
		if ended := slices.Equal(s.ids, []string{"Cgroup="}); ended != tt.ends || (len(s.ids) != 0 && !ended) {
			t.Errorf("GiveUp: %s: ended %q, %v; want the group's connection closed: %t", name, s.ids, err, tt.ends)
		}
		if quiet := tt.ends || (tt.record != nil && tt.record.Event == "DISCONNECT"); (err == nil) != quiet {
			t.Errorf("GiveUp: %s: %v; want success: %t", name, err, quiet)
		}
	}
}

func TestDisconnect(t *testing.T) {
	reason := "Going away"
	for _, tt := range []struct {
		code   int64
		reason *string
		want   gateway.DisconnectEvent
	}{
		{1001, &reason, gateway.DisconnectEvent{Code: 1001, Reason: reason}},
		{4321, nil, gateway.DisconnectEvent{Code: 4321}},
		{0, nil, gateway.DisconnectEvent{Code: gateway.CloseAbnormal}},
		{-1, nil, gateway.DisconnectEvent{Code: gateway.CloseAbnormal}},
		{70000, nil, gateway.DisconnectEvent{Code: gateway.CloseAbnormal}},
	} {
		h := &handler{}
		s := &script{}
		a := apigw.New(apigw.Options{Handler: h, Front: frontOver(s, nil)})
		e := connectEvent()
		e.RequestContext.EventType = "DISCONNECT"
		e.RequestContext.DisconnectStatusCode = tt.code
		e.RequestContext.DisconnectReason = tt.reason
		r, err := apigw.RecordOf(e)
		if err != nil {
			t.Fatal(err)
		}
		if err := a.Handle(t.Context(), r, ""); err != nil {
			t.Fatal(err)
		}
		tt.want.Conn = someConn
		tt.want.At = time.UnixMilli(1705751697420)
		if len(h.ends) != 1 || h.ends[0] != tt.want {
			t.Errorf("got %+v, want %+v", h.ends, tt.want)
		}
		if err := a.GiveUp(t.Context(), r, r.ConnectionID); err != nil || len(s.ids) != 0 {
			t.Errorf("giving up a disconnect: %v, %d calls; want no error and no call", err, len(s.ids))
		}
	}
}

func TestRecordOfRefuses(t *testing.T) {
	e := connectEvent()
	if r, err := apigw.RecordOf(e); err == nil {
		t.Errorf("RecordOf($connect) = %v, want an error", r)
	}
	e.RequestContext.EventType = "MESSAGE"
	e.RequestContext.ConnectionID = ""
	if r, err := apigw.RecordOf(e); err == nil {
		t.Errorf("RecordOf(event without a connection) = %v, want an error", r)
	}
	a := apigw.New(apigw.Options{Handler: &handler{}})
	for _, r := range []record.Record{
		{}, {Event: "MESSAGE"}, {Event: "MESSAGE", ConnectionID: "c", DomainName: "d", Stage: "s", Body: "!"},
		{Event: "OTHER", ConnectionID: "c", DomainName: "d", Stage: "s"},
	} {
		if err := a.Handle(t.Context(), &r, ""); err == nil {
			t.Errorf("Handle(%+v) = nil, want an error", r)
		}
	}
}

// firstJob is the job that a Connect with two first messages sends.
func firstJob(t *testing.T, at time.Time) queue.Job {
	t.Helper()
	q := &jobs{}
	a := apigw.New(apigw.Options{Queue: q, Handler: &handler{result: gateway.ConnectResult{
		First: []gateway.Message{{Data: []byte{0xff, 0}}, {Data: []byte("hi"), Text: true}},
	}}})
	e := connectEvent()
	e.RequestContext.ConnectedAt = at.UnixMilli()
	if _, err := a.Connect(t.Context(), e); err != nil || len(q.taken) != 1 {
		t.Fatalf("Connect: got %v, %v; want one job", q.taken, err)
	}
	return q.taken[0]
}

// JobFirst posts a connection's opening messages. API Gateway reports a connection that is not open
// yet as gone, so the job retries briefly while the connection is young. want lists every attempted
// post, and "/wA=" is the first message in base64.
func TestFirstWords(t *testing.T) {
	gone := answer(410, &types.GoneException{})
	busy := answer(403, &types.ForbiddenException{})
	many := func(n int) (es []error) {
		for range n {
			es = append(es, gone)
		}
		return es
	}
	for _, tt := range []struct {
		name    string
		answers []error
		age     time.Duration
		attempt int
		want    []string
		fails   bool
		unasked bool // FirstWanted says no
		fifo    bool
	}{
		{name: "open already", want: []string{"/wA=", "hi"}},
		{name: "opens soon", answers: many(3), want: []string{"/wA=", "/wA=", "/wA=", "/wA=", "hi"}},
		{name: "does not open soon", answers: many(100), want: strings.Split(strings.Repeat("/wA= ", 7), " ")[:7], fails: true},
		{name: "holds no call up a second time", answers: many(100), attempt: 2, want: []string{"/wA="}, fails: true},
		{name: "opens late", answers: many(1), age: 25 * time.Second, want: []string{"/wA=", "/wA=", "hi"}},
		{name: "does not open, and the clock is set back", answers: many(100), age: -time.Hour, want: []string{"/wA="}},
		{name: "does not open", answers: many(100), age: 40 * time.Second, want: []string{"/wA="}},
		{name: "closes in between", answers: append([]error{nil}, many(100)...), age: 40 * time.Second, want: []string{"/wA=", "hi"}},
		{name: "cannot be posted to", answers: []error{busy}, want: []string{"/wA="}, fails: true},
		{name: "not wanted any more", unasked: true},
		{name: "the only job does not ask", unasked: true, fifo: true, attempt: 1, want: []string{"/wA=", "hi"}},
		{name: "its retry asks", unasked: true, fifo: true, attempt: 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := firstJob(t, time.Now().Add(-tt.age))
				j.Attempt = tt.attempt
				s := &script{answers: tt.answers}
				a := apigw.New(apigw.Options{Front: frontOver(s, nil), QueueDeduplicates: tt.fifo, FirstWanted: func(_ context.Context, c gateway.Conn) (bool, error) {
					return !tt.unasked && c == someConn, nil
				}})
				next := errors.New("it went to the next handler")
				run := a.Job(func(context.Context, queue.Job) error { return next })
				start := time.Now()
				err := run(t.Context(), j)
				if (err != nil) != tt.fails || errors.Is(err, next) {
					t.Errorf("JobFirst: error is %v; want an error of its own: %t", err, tt.fails)
				}
				if d := time.Since(start); d > time.Second {
					t.Errorf("it held up the queue for %v; want at most 1s", d)
				}
				var got []string
				for _, d := range s.data {
					got = append(got, string(d))
				}
				if !reflect.DeepEqual(got, tt.want) {
					t.Errorf("posted %q, want %q", got, tt.want)
				}
				if err := run(t.Context(), queue.Job{Kind: "push"}); !errors.Is(err, next) {
					t.Errorf("another job: %v; want %v", err, next)
				}
			})
		})
	}
}

func TestFirstWordsThatCannotBeRead(t *testing.T) {
	a := apigw.New(apigw.Options{Front: frontOver(&script{}, nil)})
	run := a.Job(nil)
	for _, body := range []string{"", "{", `{"m":[{"d":"?"}]}`} {
		if err := run(t.Context(), queue.Job{Kind: apigw.JobFirst, Body: []byte(body)}); err == nil {
			t.Errorf("JobFirst with the body %q = nil, want an error", body)
		}
	}
	// A malformed connection counts as gone, and the job is too old to be retried.
	b, _ := json.Marshal(map[string]any{"c": "nobody", "m": []any{map[string]any{"d": "AA=="}}})
	if err := run(t.Context(), queue.Job{Kind: apigw.JobFirst, Body: b}); err != nil {
		t.Error(err)
	}
	failure := errors.New("failed on purpose")
	a = apigw.New(apigw.Options{FirstWanted: func(context.Context, gateway.Conn) (bool, error) { return true, failure }})
	if err := a.Job(nil)(t.Context(), firstJob(t, time.Now())); !errors.Is(err, failure) {
		t.Errorf("JobFirst: error is %v; want %v", err, failure)
	}
}
