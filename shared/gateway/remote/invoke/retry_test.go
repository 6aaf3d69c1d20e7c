package invoke_test

import (
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/lambda/types"
	"github.com/coder/websocket"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway"
)

func TestDisconnectIsRetried(t *testing.T) {
	rec := gatewaytest.NewRecorder()
	r := open(t, rec, false, nil)
	var failed atomic.Bool
	r.setInstead(func(name string, _ []byte) (*lambda.InvokeOutput, error) {
		if name == "d" && !failed.Swap(true) {
			return answerOf(nil, errors.New("the queue has refused it"))
		}
		return nil, nil
	})
	_ = mustDial(t, r.url, nil).Close(websocket.StatusNormalClosure, "")
	if e := rec.WaitDisconnect(t, rec.WaitConnects(t, 1)[0]); e.Code != gateway.CloseNormal {
		t.Errorf("the disconnect has code %d, want 1000", e.Code)
	}
}

// The functions must know of a repeat, or they would forward an Aelos command twice.
func TestRetriedFrameIsMarkedAsARepeat(t *testing.T) {
	r := open(t, gatewaytest.NewRecorder(), false, nil)
	attempts := make(chan string, 10)
	var runs atomic.Int64
	r.setInstead(func(name string, payload []byte) (*lambda.InvokeOutput, error) {
		if name == "m" {
			var e events.APIGatewayWebsocketProxyRequest
			if err := json.Unmarshal(payload, &e); err != nil {
				t.Error(err)
			}
			attempts <- e.Body + " " + e.StageVariables[frameretry.Variable]
			if runs.Add(1) == 1 {
				return answerOf(nil, errors.New("the queue has refused it"))
			}
		}
		return answer(`{"statusCode":200,"headers":{"Blindpost-Retry":"true"}}`)
	})
	ws := mustDial(t, r.url, nil)
	send(t, ws, websocket.MessageText, "a")
	send(t, ws, websocket.MessageText, "b")
	for _, want := range []string{"a first", "a repeat", "b first"} {
		select {
		case got := <-attempts:
			if got != want {
				t.Errorf("the message function got %q, want %q", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("the message function got nothing, want %q", want)
		}
	}
}

// The Lambda client has already retried a call that it reports as throttled.
func TestOnlyFunctionErrorsAreRetried(t *testing.T) {
	r := open(t, gatewaytest.NewRecorder(), false, nil)
	var throttled atomic.Bool
	r.setInstead(func(name string, _ []byte) (*lambda.InvokeOutput, error) {
		if name == "m" && !throttled.Swap(true) {
			return nil, &types.TooManyRequestsException{}
		}
		return answer(`{"statusCode":200,"headers":{"Blindpost-Retry":"true"}}`)
	})
	ws := mustDial(t, r.url, nil)
	send(t, ws, websocket.MessageText, "x")
	wantClose(t, ws, gateway.CloseInternal)
}
