package apigwtest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/coder/websocket"
)

// The emulator's id formats, statuses and error types match those recorded from a real AWS account.
func TestConnectionsAnswersAsAWSDoes(t *testing.T) {
	frames := make(chan events.APIGatewayWebsocketProxyRequestContext, 1)
	e := Start(t, Config{
		Dispatch: Dispatch{Refuse: -1},
		Connect:  func(context.Context, []byte) ([]byte, error) { return []byte(`{"statusCode":200}`), nil },
		Default: func(_ context.Context, payload []byte) ([]byte, error) {
			var ev events.APIGatewayWebsocketProxyRequest
			err := json.Unmarshal(payload, &ev)
			frames <- ev.RequestContext
			return nil, err
		},
	})
	ws, _, err := websocket.Dial(t.Context(), e.URL()+"/"+Stage, &websocket.DialOptions{HTTPClient: e.Client()})
	if err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	if err := ws.Write(t.Context(), websocket.MessageText, []byte("x")); err != nil {
		t.Fatal(err)
	}
	frame := <-frames
	id := frame.ConnectionID
	if len(id) != 20 || !strings.HasSuffix(id, "==") || len(frame.MessageID.(string)) != 20 || len(frame.RequestID) != 16 {
		t.Errorf("the ids are %s, %s and %s, want 20 characters ending in ==, 20 characters and 16", id, frame.MessageID, frame.RequestID)
	}

	calls := []struct {
		method, id, body, signature string
		status                      int
		errorType                   string
	}{
		{"POST", id, "a\xffb", "signed", 200, ""},
		{"POST", id, strings.Repeat("x", 131_073), "signed", 413, ""},
		{"POST", id, "x", "", 403, "AccessDeniedException"},
		{"POST", "invented", "x", "signed", 400, "BadRequestException"},
		{"DELETE", id, "", "signed", 204, ""},
		{"POST", id, "x", "signed", 410, "GoneException"},
	}
	for _, c := range calls {
		req, _ := http.NewRequestWithContext(t.Context(), c.method, e.Callback()+"/@connections/"+c.id, strings.NewReader(c.body))
		req.Header.Set("Authorization", c.signature)
		res, err := e.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		errorType := res.Header.Get("X-Amzn-Errortype")
		if res.StatusCode != c.status || errorType != c.errorType || (errorType == "") != (len(body) == 0) {
			t.Errorf("got %d %q with the body %q, want %d %q", res.StatusCode, errorType, body, c.status, c.errorType)
		}
	}
	if _, text, err := ws.Read(t.Context()); string(text) != "a\uFFFDb" {
		t.Errorf("the peer got %q, %v, want the invalid byte replaced by U+FFFD", text, err)
	}
	if _, _, err := ws.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		t.Errorf("closed with %v, want the code 1000", err)
	}
	if got := e.Traffic().Calls; got != int64(len(calls)) {
		t.Errorf("%d calls were counted, want %d", got, len(calls))
	}
}
