package invoke_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/lambda/types"
	"github.com/coder/websocket"

	"blindpost/shared/gateway"
	"blindpost/shared/proof/gatewaytest"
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
