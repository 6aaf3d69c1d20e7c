package apigwtest

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/coder/websocket"

	"blindpost/internal/wire/textframes"
)

// One limit applies to each frame, and another to the whole message.
func TestLongestFrameAndMessage(t *testing.T) {
	const header = 8 // of a masked frame of this size
	for name, c := range map[string]struct {
		size  int
		parts bool
		want  websocket.StatusCode // 0: it arrives
	}{
		"the longest frame":                   {size: maxFrame - header},
		"one byte more":                       {size: maxFrame - header + 1, want: websocket.StatusMessageTooBig},
		"a frame of 64 KB":                    {size: 64 << 10, want: websocket.StatusMessageTooBig},
		"the longest message, in frames":      {size: maxMessage, parts: true},
		"a longer one, in frames":             {size: maxMessage + 1, parts: true, want: websocket.StatusMessageTooBig},
		"a message that is one frame of ours": {size: textframes.Max, parts: true},
	} {
		t.Run(name, func(t *testing.T) {
			got := make(chan int, 1)
			ended := make(chan int64, 1)
			e := Start(t, Config{
				Dispatch: Dispatch{Refuse: -1},
				Connect:  func(context.Context, []byte) ([]byte, error) { return []byte(`{"statusCode":200}`), nil },
				Default: func(_ context.Context, payload []byte) ([]byte, error) {
					var ev events.APIGatewayWebsocketProxyRequest
					err := json.Unmarshal(payload, &ev)
					got <- len(ev.Body)
					return nil, err
				},
				Disconnect: func(_ context.Context, payload []byte) ([]byte, error) {
					var ev events.APIGatewayWebsocketProxyRequest
					err := json.Unmarshal(payload, &ev)
					ended <- ev.RequestContext.DisconnectStatusCode
					return nil, err
				},
			})
			ws, _, err := websocket.Dial(t.Context(), e.URL()+"/"+Stage, &websocket.DialOptions{HTTPClient: e.Client()})
			if err != nil {
				t.Fatal(err)
			}
			defer ws.CloseNow()
			text := []byte(strings.Repeat("x", c.size))
			if c.parts {
				err = textframes.Write(t.Context(), ws, text)
			} else {
				err = ws.Write(t.Context(), websocket.MessageText, text)
			}
			if c.want == 0 {
				if n := <-got; err != nil || n != c.size {
					t.Errorf("%d bytes arrived, %v, want %d", n, err, c.size)
				}
				return
			}
			if _, _, err := ws.Read(t.Context()); websocket.CloseStatus(err) != c.want {
				t.Errorf("closed with %v, want %v", err, c.want)
			}
			if code := <-ended; code != int64(c.want) || len(got) > 0 {
				t.Errorf("$disconnect has %d, and %d messages arrived, want %d and none", code, len(got), c.want)
			}
		})
	}
}
